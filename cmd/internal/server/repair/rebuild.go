package repair

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/cluster/livecluster"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
)

// A rebuild replaces all metaservers of a machine by one, which the others join again.
//
//  1. The new folder is built in a scratch folder on a disk. The old ones are only read.
//  2. It is renamed to rebuiltFolder. This is the commit point: each later start or rebuild does the rest first.
//  3. The old folders are moved aside, on all disks.
//  4. The new folder gets its name.
const (
	scratchPrefix = ".rebuild-"
	rebuiltFolder = disks.MetaFolder + ".rebuilt"
	// lossReport lists what the last rebuild has lost, and plannedReport what one that awaits consent would lose.
	lossReport    = "rebuild-report"
	plannedReport = lossReport + ".planned"
)

// Rebuilt describes a rebuild.
type Rebuilt struct {
	// Repaired describes the small files that were replaced, and Faults what is wrong with the metadata.
	Repaired []string `json:"repaired_files,omitempty"`
	Faults   []string `json:"faults,omitempty"`
	// Chosen is one of Sources; nil if the metadata needs no rebuild.
	Sources []*replica.Source `json:"sources,omitempty"`
	Chosen  *replica.Source   `json:"chosen,omitempty"`
	// Losses has a sentence for each thing that is or may be lost. It is empty only if provably nothing is.
	Losses []string `json:"losses,omitempty"`
	// Blocks compares the metadata with the block files, and the file Report has the names. Both need Losses.
	Blocks *backup.Loss `json:"blocks,omitempty"`
	Report string       `json:"report,omitempty"`
	// PausesGC means that nothing is deleted until `ashlar gc resume`.
	PausesGC   bool   `json:"pauses_gc"`
	Generation uint32 `json:"generation,omitempty"`
	// IsDone means that the metadata was replaced. OldFolders have what it was.
	IsDone     bool     `json:"done"`
	OldFolders []string `json:"old_folders,omitempty"`
}

// Rebuild repairs the folders of a stopped machine. Before it replaces the metadata, it calls confirm, and ends with its
// error. It deletes none of the machine's files, and can be repeated after a crash at any point.
func Rebuild(ctx context.Context, s Stopped, confirm func(*Rebuilt) error) (*Rebuilt, error) {
	rp := newRepairer(s.newSet(false))
	defer rp.disks.Close()
	err := rp.openStopped()
	if err != nil {
		return nil, err
	}
	moved, err := rp.finishRebuild()
	if err != nil {
		return nil, err
	}
	x := rp.examine(true)
	if x.obstacle != nil {
		return nil, x.obstacle
	}
	for _, r := range x.repairs {
		err = rp.applyRepair(r)
		if err != nil {
			return nil, err
		}
	}
	x.repairs = nil
	err = refuseUnnamed(x.missing)
	if err != nil {
		return nil, err
	}
	out := &Rebuilt{Repaired: rp.repaired, Faults: x.describe().Faults, OldFolders: moved, IsDone: len(moved) > 0}
	v := x.judge(verdict.Request{Purpose: verdict.ToRebuild})
	switch {
	case v.Action == verdict.DraftRebuild:
		err = rp.rebuild(ctx, x, out, confirm)
		if err != nil {
			return out, err
		}
		return out, rp.giveUpReplaced(x.replaced)
	case x.isRecovering():
		return out, rp.giveUpReplaced(x.replaced)
	case v.Action == verdict.Refuse && len(out.Repaired) == 0:
		return nil, protocol.Errorf(protocol.PreconditionFailed, "nothing was changed: metadata is missing with %s; mount it and name it, or run `ashlar doctor` if it is lost",
			disks.Describe(x.missing))
	}
	return out, x.noteDamagedTables()
}

// refuseUnnamed refuses to go on without a disk that is still in its last folder.
func refuseUnnamed(missing []disks.Entry) error {
	for _, e := range missing {
		f := disks.Inspect(e.Path)
		if f.Marker != nil && f.Marker.Disk == e.ID {
			return refuse("%s is not named, and may have newer metadata; add it, or its copy, with --data", disks.Describe([]disks.Entry{e}))
		}
	}
	return nil
}

// giveUpReplaced lets the next start take the empty disks in the place of these, and move the metadata there.
func (rp *repairer) giveUpReplaced(replaced []disks.Entry) error {
	if len(replaced) == 0 {
		return nil
	}
	r := rp.disks.Record()
	r.Revision++
	for _, e := range replaced {
		r.GiveUp(e.ID)
	}
	for _, d := range rp.disks.All() {
		text, err := disks.NewMarker(r, d.ID, d.Key().ID()).Encode()
		if err == nil {
			err = disks.ReplaceAsOwner(d.Path, d.File(disks.MarkerFile), text)
		}
		if err != nil {
			return protocol.Errorf(protocol.Disk, "the rebuild is not finished; try again: %w", err)
		}
	}
	return nil
}

// refuseRebuildOfRunning keeps a copy from taking the blockservers of its original, and a member from leaving its group.
func (rp *repairer) refuseRebuildOfRunning(ctx context.Context) error {
	_, saved := rp.disks.FindLogin()
	cluster := rp.disks.Record().Cluster
	err := livecluster.Check(ctx, cluster, saved.Servers.Admin)
	if errors.Is(err, livecluster.ErrHasLeader) {
		return protocol.Errorf(protocol.PreconditionFailed,
			"cluster %s %w at one of %s, so metadata that is rebuilt here would split it. If these folders are a copy, stop the original, or use a network that cannot reach it",
			cluster, livecluster.ErrHasLeader, strings.Join(saved.Servers.Admin, ", "))
	}
	return err
}

// rebuild takes all four steps, and describes them in out.
func (rp *repairer) rebuild(ctx context.Context, x *examined, out *Rebuilt, confirm func(*Rebuilt) error) error {
	err := rp.refuseRebuildOfRunning(ctx)
	if err != nil {
		return err
	}
	target := rp.chooseTarget(x)
	if target.IsEncrypted() && rp.keys.Root == nil {
		return refuse("the new metadata of an encrypted disk needs the root key; add --root-key-file or --root-key-command. If that key is lost, run `ashlar disk unlock` first")
	}
	scratch, err := makeScratch(target)
	if err != nil {
		return protocol.Errorf(protocol.Disk, "a rebuild needs a writable disk with space for a copy of the metadata: %w", err)
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	err = rp.buildMetaFolder(ctx, x, target, scratch, out)
	if err != nil {
		return err
	}
	err = prepareCommit(x, target, scratch, out)
	if err != nil {
		return err
	}
	err = confirm(out)
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err = durablefile.Rename(filepath.Join(scratch, disks.MetaFolder), target.File(rebuiltFolder)) // the commit point
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	if out.Report != "" {
		out.Report = target.File(lossReport)
	}
	out.OldFolders, err = rp.finishRebuild()
	out.IsDone = err == nil
	return err
}

// prepareCommit gives the files in scratch to their owner, and puts the report where the operator can read it before
// giving consent.
func prepareCommit(x *examined, target *disks.Disk, scratch string, out *Rebuilt) error {
	isLossless := len(out.Losses) == 0
	for _, c := range x.metas {
		if isLossless && c.Damage != nil {
			repair := metadamage.Repair{Time: time.Now(), Damage: protocol.AsError(c.Damage).Detail, Folder: c.disk.File(disks.MetaFolder)}
			_ = metadamage.Record(filepath.Join(scratch, disks.MetaFolder), repair) // it is only displayed
		}
	}
	err := disks.GiveToOwner(target.Path, scratch)
	if err != nil {
		return protocol.Errorf(protocol.Disk, "the rebuilt metadata cannot be given to the owner of %s; run this as that user: %w", target.Path, err)
	}
	if isLossless {
		err = os.RemoveAll(target.File(plannedReport))
	} else {
		out.Report = target.File(plannedReport)
		err = durablefile.Rename(filepath.Join(scratch, lossReport), out.Report)
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	return nil
}

// chooseTarget returns the disk for the new folder: that of the metaserver with the least serious flaws.
func (rp *repairer) chooseTarget(x *examined) *disks.Disk {
	if len(x.metas) == 0 {
		return rp.disks.All()[0]
	}
	return slices.MinFunc(x.metas, func(a, b examinedMeta) int { return weighFlaws(a) - weighFlaws(b) }).disk
}

// weighFlaws gives each flaw more weight than all later ones together.
func weighFlaws(c examinedMeta) (weight int) {
	if !c.disk.IsWritable() {
		weight += 8
	}
	if !c.disk.IsEncrypted() {
		weight += 4
	}
	if !c.disk.MetadataOnly {
		weight += 2
	}
	if c.Damage != nil {
		weight++
	}
	return weight
}

// makeScratch makes a scratch folder, and frees the space of interrupted rebuilds. Each folder has a new name, because
// one that root has left may have to stay.
func makeScratch(d *disks.Disk) (string, error) {
	entries, _ := os.ReadDir(d.Path)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), scratchPrefix) {
			_ = os.RemoveAll(d.File(e.Name()))
		}
	}
	scratch, err := os.MkdirTemp(d.Path, scratchPrefix)
	if err != nil {
		return "", err
	}
	return scratch, durablefile.MakeDir(filepath.Join(scratch, disks.MetaFolder))
}

// finishRebuild completes a rebuild that has passed its commit point, and returns the folders that it has moved aside.
func (rp *repairer) finishRebuild() (moved []string, err error) {
	all := rp.disks.All()
	hasRebuilt := disks.ReadEach(all, func(d *disks.Disk) (bool, error) { return disks.Exists(d.File(rebuiltFolder)), nil })
	var target *disks.Disk
	for i, d := range all {
		if hasRebuilt[i].Value {
			target = d
		}
	}
	if target == nil {
		return nil, nil
	}
	for _, d := range all {
		if !disks.Exists(d.File(disks.MetaFolder)) {
			continue
		}
		aside, err := metadamage.MoveAside(d.File(disks.MetaFolder))
		if err != nil {
			return moved, protocol.Errorf(protocol.Disk, "the rebuild is not finished; make %s writable or leave it out, and try again: %w", d.Path, err)
		}
		moved = append(moved, aside)
	}
	if disks.Exists(target.File(plannedReport)) {
		err = durablefile.Rename(target.File(plannedReport), target.File(lossReport))
	}
	if err == nil {
		err = durablefile.Rename(target.File(rebuiltFolder), target.File(disks.MetaFolder))
	}
	if err != nil {
		return moved, protocol.Errorf(protocol.Disk, "the rebuild is not finished; try again: %w", err)
	}
	return moved, nil
}
