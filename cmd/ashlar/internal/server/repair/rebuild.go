package repair

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/lossreport"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/verdict"
	"github.com/ashlar/ashlar/cmd/backup"
	"github.com/ashlar/ashlar/cmd/inventory"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/metadamage"
	"github.com/ashlar/ashlar/internal/running"
	"github.com/ashlar/ashlar/internal/union"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/metaserver/state"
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
	// lossReport lists what the last rebuild has lost. With plannedSuffix, it is that of a rebuild which awaits consent.
	lossReport, plannedSuffix = "rebuild-report", ".planned"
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
	if err := rp.openStopped(); err != nil {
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
		if err := rp.applyRepair(r); err != nil {
			return nil, err
		}
	}
	x.repairs = nil
	for _, e := range x.missing {
		if f := disks.Inspect(e.Path); f.Marker != nil && f.Marker.Disk == e.ID {
			return nil, refuse("%s is not named, and may have newer metadata; add it, or its copy, with --data", disks.Describe([]disks.Entry{e}))
		}
	}
	out := &Rebuilt{Repaired: rp.repaired, Faults: x.describe().Faults, OldFolders: moved, IsDone: len(moved) > 0}
	switch v := x.judge(verdict.Request{Purpose: verdict.ToRebuild}); {
	case v.Action == verdict.DraftRebuild:
		if err := rp.rebuild(ctx, x, out, confirm); err != nil {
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
	err := running.Check(ctx, rp.disks.Record().Cluster, saved.Servers.Admin)
	if errors.Is(err, running.ErrHasLeader) {
		return protocol.Errorf(protocol.PreconditionFailed,
			"cluster %s %w at one of %s, so metadata that is rebuilt here would split it. If these folders are a copy, stop the original, or use a network that cannot reach it",
			rp.disks.Record().Cluster, running.ErrHasLeader, strings.Join(saved.Servers.Admin, ", "))
	}
	return err
}

func (rp *repairer) rebuild(ctx context.Context, x *examined, out *Rebuilt, confirm func(*Rebuilt) error) error {
	if err := rp.refuseRebuildOfRunning(ctx); err != nil {
		return err
	}
	target := rp.chooseTarget(x)
	if target.IsEncrypted() && rp.keys.Root == nil {
		return refuse("the new metadata of an encrypted disk needs the root key; add --root-key-file or --root-key-command. If that key is lost, run `ashlar disk unlock` first")
	}
	scratch, err := rp.makeScratch(target)
	if err != nil {
		return protocol.Errorf(protocol.Disk, "a rebuild needs a writable disk with space for a copy of the metadata: %w", err)
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	if err := rp.buildMetaFolder(ctx, x, target, scratch, out); err != nil {
		return err
	}
	built := filepath.Join(scratch, disks.MetaFolder)
	if len(out.Losses) == 0 {
		_ = metadamage.Record(built, metadamage.Repair{Time: time.Now(), Damage: strings.Join(out.Faults, "; ")}) // it is only displayed
	}
	if err := disks.GiveToOwner(target.Path, scratch); err != nil {
		return protocol.Errorf(protocol.Disk, "the rebuilt metadata cannot be given to the owner of %s; run this as that user: %w", target.Path, err)
	}
	if len(out.Losses) > 0 {
		out.Report = target.File(lossReport + plannedSuffix)
		err = durablefile.Rename(filepath.Join(scratch, lossReport), out.Report)
	} else {
		err = os.RemoveAll(target.File(lossReport + plannedSuffix))
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	if err := cmp.Or(confirm(out), ctx.Err()); err != nil {
		return err
	}
	if err := durablefile.Rename(built, target.File(rebuiltFolder)); err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	out.OldFolders, err = rp.finishRebuild()
	out.IsDone, out.Report = err == nil, strings.TrimSuffix(out.Report, plannedSuffix)
	return err
}

// chooseTarget returns the disk for the new folder. It avoids read-only disks, unencrypted ones, and those with damage.
func (rp *repairer) chooseTarget(x *examined) *disks.Disk {
	if len(x.metas) == 0 {
		return rp.disks.All()[0]
	}
	flaws := func(c examinedMeta) (n int) {
		for _, has := range []bool{!c.disk.IsWritable(), !c.disk.IsEncrypted(), !c.disk.MetadataOnly, c.Damage != nil} {
			n *= 2
			if has {
				n++
			}
		}
		return n
	}
	return slices.MinFunc(x.metas, func(a, b examinedMeta) int { return flaws(a) - flaws(b) }).disk
}

// makeScratch also frees the space of interrupted rebuilds. Each has a new name, because that of root may have to stay.
func (rp *repairer) makeScratch(d *disks.Disk) (string, error) {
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

// buildMetaFolder builds the folder and the report in scratch, and describes them in out.
func (rp *repairer) buildMetaFolder(ctx context.Context, x *examined, target *disks.Disk, scratch string, out *Rebuilt) (err error) {
	folder := metaserver.Folder{Dir: filepath.Join(scratch, disks.MetaFolder), Keys: rp.disks.RoleKeys(target)}
	draft, err := folder.Rebuild(ctx, rp.disks.Record().Cluster, rp.listAllMetaFolders(), rp.keys)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, draft.Close()) }()
	blocks, unread := rp.openBlocks()
	defer func() {
		for _, s := range blocks {
			_ = s.Close() // it was only read
			_ = disks.GiveToOwner(filepath.Dir(s.Name()), filepath.Join(s.Name(), disks.BlockKeysFolder, "ashlar-lock"))
		}
	}()
	search, err := backup.FindDespiteFailures(ctx, blocks, func(string, ...any) {})
	if err != nil {
		search = backup.Search{Usable: blocks, Failures: []string{err.Error()}}
	}
	ending := metaserver.Ending{Seen: x.seen, RaftAddress: net.JoinHostPort(rp.disks.FormerHost(), strconv.Itoa(rp.formerBasePort()+ports.Raft))}
	fetched, err := rp.compareBackups(ctx, draft, search, scratch)
	if fetched != nil {
		defer fetched.Close()
		if secrets := fetched.Checked().Secrets; err == nil && secrets != nil && rp.keys.Recovery != nil {
			ending.Secrets, err = secrets.Open(sealed.KeyWith(rp.keys.Recovery))
		}
	}
	if err != nil {
		return err
	}
	out.Sources, out.Chosen = draft.Sources, draft.Chosen
	if draft.Chosen == nil {
		return protocol.Errorf(protocol.NotFound, "nothing was changed: these disks have no usable table, snapshot, log or backup. "+
			"Keep them, and restore a file of `ashlar cluster backup` or an export (docs/recover/restore.md)")
	}
	row, err := state.ClusterRow(draft.Table)
	if err != nil {
		return err
	}
	ending.Seen = ending.Seen.Max(state.VersionFromPB(row.GetMet()))
	if len(search.Manifests) > 0 {
		ending.Seen = ending.Seen.Max(search.Manifests[0].Version)
	}
	chosen := draft.Chosen
	built := verdict.Draft{
		Position: verdict.Position{Version: chosen.Version, Term: chosen.Term, Index: chosen.Index},
		Seen:     ending.Seen, IsBehindWitness: rp.isBehindWitness(chosen.Version, chosen.Index),
	}
	ending.HasAllEntries = !x.findRisks(built).Has(verdict.MayLoseChanges)
	var hasNewCA bool
	if out.Generation, hasNewCA, err = draft.Complete(ending); err != nil {
		return err
	}
	built.HasCA = !hasNewCA
	risks := x.findRisks(built)
	out.PausesGC = risks.Has(verdict.MayLoseChanges)
	if out.PausesGC {
		out.Losses = x.describeLoss(chosen, risks.Has(verdict.MayBeOlderCopy), append(unread, search.Failures...))
	}
	if risks.Has(verdict.LosesCA) {
		out.Losses = append(out.Losses, "the CA: each access key needs a new secret, and other machines and clients must join again. "+
			"To keep it, add --recovery-key-file, which opens the copy in the backup")
	}
	if len(out.Losses) == 0 {
		return nil
	}
	return lossreport.Write(filepath.Join(scratch, lossReport), out.Losses, func(tell backup.Teller) error {
		if x.facts.HasOtherMachines() {
			return nil // their blocks would all count as missing
		}
		loss, err := backup.FindLossesOf(ctx, draft.Table, scratch, search, tell)
		loss.Version, out.Blocks = chosen.Version, &loss
		return err
	})
}

// listAllMetaFolders returns the folders in use, and then those that were moved aside.
func (rp *repairer) listAllMetaFolders() []string {
	var used, former []string
	for _, d := range rp.disks.All() {
		dirs, _ := disks.ListMetaFolders(d.Path)
		if slices.Contains(dirs, d.File(disks.MetaFolder)) {
			used = append(used, d.File(disks.MetaFolder))
		}
		slices.Reverse(dirs)
		former = append(former, dirs...)
	}
	return union.Of(used, former)
}

func (rp *repairer) openBlocks() (sources []inventory.Source, failures []string) {
	for _, d := range rp.disks.DataDisks() {
		if s, err := inventory.OpenReadOnly(d.File(disks.BlocksFolder), rp.keys); err != nil {
			failures = append(failures, err.Error())
		} else {
			sources = append(sources, s)
		}
	}
	return sources, failures
}

// compareBackups gives the draft the newest complete backup, if that can improve it. The result may be nil.
func (rp *repairer) compareBackups(ctx context.Context, draft *metaserver.Draft, search backup.Search, scratch string) (fetched *backup.Fetched, err error) {
	for _, manifest := range search.Manifests {
		mayHelp := draft.Chosen == nil || draft.Chosen.Version.Less(manifest.Version) || draft.HasUnusedEntries() || rp.keys.Recovery != nil
		if fetched != nil || !mayHelp {
			draft.SkipBackup(manifest, nil)
			continue
		}
		fetched, err = backup.Fetch(ctx, search.Usable, manifest, filepath.Join(scratch, "backup"))
		if kind := protocol.KindOf(err); kind == protocol.NotFound || kind == protocol.Corrupt {
			draft.SkipBackup(manifest, err)
			continue
		}
		if err == nil {
			err = draft.AddBackup(ctx, fetched.Table(), manifest.Time)
		}
		if err != nil {
			return fetched, err
		}
	}
	return fetched, nil
}

func (x *examined) describeLoss(chosen *replica.Source, isBehind bool, unread []string) []string {
	changes := "all changes after version " + chosen.Version.String()
	if !chosen.Written.IsZero() {
		changes += " of " + chosen.Written.Local().Format(time.DateTime)
	}
	if !isBehind {
		changes += ", if there were any: the end of the log is not certain"
	}
	losses := []string{changes}
	if len(x.missing) > 0 {
		losses = append(losses, "any newer metadata on "+disks.Describe(x.missing)+"; mount it and name it if you can")
	}
	if len(x.others) > 0 {
		losses = append(losses, "any newer metadata of the metaservers at "+strings.Join(x.others, ", ")+"; run `ashlar doctor` there first")
	}
	for _, why := range unread {
		losses = append(losses, "any newer backup where none can be read: "+why)
	}
	return losses
}

// finishRebuild completes a rebuild that has passed its commit point, and returns the folders that it has moved aside.
func (rp *repairer) finishRebuild() (moved []string, err error) {
	all := rp.disks.All()
	var target *disks.Disk
	for i, r := range disks.ReadEach(all, func(d *disks.Disk) (bool, error) { return disks.Exists(d.File(rebuiltFolder)), nil }) {
		if r.Value {
			target = all[i]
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
	if planned := target.File(lossReport + plannedSuffix); disks.Exists(planned) {
		err = durablefile.Rename(planned, target.File(lossReport))
	}
	if err == nil {
		err = durablefile.Rename(target.File(rebuiltFolder), target.File(disks.MetaFolder))
	}
	if err != nil {
		return moved, protocol.Errorf(protocol.Disk, "the rebuild is not finished; try again: %w", err)
	}
	return moved, nil
}
