package machine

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
	"github.com/ashlar/ashlar/cmd/backup"
	"github.com/ashlar/ashlar/cmd/inventory"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/metadamage"
	"github.com/ashlar/ashlar/internal/running"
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
	rebuiltFolder = metaFolder + ".rebuilt"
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
	m := s.machine()
	defer m.Close()
	if err := m.openStopped(); err != nil {
		return nil, err
	}
	moved, err := m.finishRebuild()
	if err != nil {
		return nil, err
	}
	x := m.examine(true)
	if x.obstacle != nil {
		return nil, x.obstacle
	}
	for _, r := range x.repairs {
		if err := m.applyRepair(r); err != nil {
			return nil, err
		}
	}
	x.repairs = nil
	for _, e := range x.missing {
		if f := inspect(e.Path); f.marker != nil && f.marker.Disk == e.ID {
			return nil, refuse("%s is not named, and may have newer metadata; add it, or its copy, with --data", describeDisks([]entry{e}))
		}
	}
	out := &Rebuilt{Repaired: m.repaired, Faults: x.describe().Faults, OldFolders: moved, IsDone: len(moved) > 0}
	switch {
	case x.needsRebuild():
		if err := m.rebuild(ctx, x, out, confirm); err != nil {
			return out, err
		}
		return out, m.giveUpReplaced(x.replaced)
	case x.isRecovering():
		return out, m.giveUpReplaced(x.replaced)
	case x.missesMetadata() && len(out.Repaired) == 0:
		return nil, protocol.Errorf(protocol.PreconditionFailed, "nothing was changed: metadata is missing with %s; mount it and name it, or run `ashlar doctor` if it is lost",
			describeDisks(x.missing))
	}
	return out, x.noteDamagedTables()
}

// giveUpReplaced lets the next start take the empty disks in the place of these, and move the metadata there.
func (m *Machine) giveUpReplaced(disks []entry) error {
	if len(disks) == 0 {
		return nil
	}
	r := m.snapshot()
	r.Revision++
	for _, e := range disks {
		r.giveUp(e.ID)
	}
	for _, d := range m.disks.all() {
		text, err := newMarker(r, d.id, d.key().ID()).encode()
		if err == nil {
			err = replaceAsOwner(d.path, d.file(markerFile), text)
		}
		if err != nil {
			return protocol.Errorf(protocol.Disk, "the rebuild is not finished; try again: %w", err)
		}
	}
	return nil
}

// refuseRebuildOfRunning keeps a copy from taking the blockservers of its original, and a member from leaving its group.
func (m *Machine) refuseRebuildOfRunning(ctx context.Context) error {
	_, saved := m.findLogin()
	err := running.Check(ctx, m.record.Cluster, saved.Servers.Admin)
	if errors.Is(err, running.ErrHasLeader) {
		return protocol.Errorf(protocol.PreconditionFailed,
			"cluster %s %w at one of %s, so metadata that is rebuilt here would split it. If these folders are a copy, stop the original, or use a network that cannot reach it",
			m.record.Cluster, running.ErrHasLeader, strings.Join(saved.Servers.Admin, ", "))
	}
	return err
}

func (m *Machine) rebuild(ctx context.Context, x *examined, out *Rebuilt, confirm func(*Rebuilt) error) error {
	if err := m.refuseRebuildOfRunning(ctx); err != nil {
		return err
	}
	target := m.chooseTarget(x)
	if target.folder != nil && m.cfg.Keys.Root == nil {
		return refuse("the new metadata of an encrypted disk needs the root key; add --root-key-file or --root-key-command. If that key is lost, run `ashlar disk unlock` first")
	}
	scratch, err := m.makeScratch(target)
	if err != nil {
		return protocol.Errorf(protocol.Disk, "a rebuild needs a writable disk with space for a copy of the metadata: %w", err)
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	if err := m.buildMetaFolder(ctx, x, target, scratch, out); err != nil {
		return err
	}
	built := filepath.Join(scratch, metaFolder)
	if len(out.Losses) == 0 {
		_ = metadamage.Record(built, metadamage.Repair{Time: time.Now(), Damage: strings.Join(out.Faults, "; ")}) // it is only displayed
	}
	if err := giveToOwner(target.path, scratch); err != nil {
		return protocol.Errorf(protocol.Disk, "the rebuilt metadata cannot be given to the owner of %s; run this as that user: %w", target.path, err)
	}
	if len(out.Losses) > 0 {
		out.Report = target.file(lossReport + plannedSuffix)
		err = durablefile.Rename(filepath.Join(scratch, lossReport), out.Report)
	} else {
		err = os.RemoveAll(target.file(lossReport + plannedSuffix))
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	if err := cmp.Or(confirm(out), ctx.Err()); err != nil {
		return err
	}
	if err := durablefile.Rename(built, target.file(rebuiltFolder)); err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	out.OldFolders, err = m.finishRebuild()
	out.IsDone, out.Report = err == nil, strings.TrimSuffix(out.Report, plannedSuffix)
	return err
}

// chooseTarget returns the disk for the new folder. It avoids read-only disks, unencrypted ones, and those with damage.
func (m *Machine) chooseTarget(x *examined) *disk {
	if len(x.metas) == 0 {
		return m.disks.all()[0]
	}
	flaws := func(c examinedMeta) (n int) {
		for _, has := range []bool{!c.disk.isWritable(), c.disk.folder == nil, !c.disk.metadataOnly, c.Damage != nil} {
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
func (m *Machine) makeScratch(d *disk) (string, error) {
	entries, _ := os.ReadDir(d.path)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), scratchPrefix) {
			_ = os.RemoveAll(d.file(e.Name()))
		}
	}
	scratch, err := os.MkdirTemp(d.path, scratchPrefix)
	if err != nil {
		return "", err
	}
	return scratch, durablefile.MakeDir(filepath.Join(scratch, metaFolder))
}

// buildMetaFolder builds the folder and the report in scratch, and describes them in out.
func (m *Machine) buildMetaFolder(ctx context.Context, x *examined, target *disk, scratch string, out *Rebuilt) (err error) {
	folder := metaserver.Folder{Dir: filepath.Join(scratch, metaFolder), Keys: m.roleKeys(target)}
	draft, err := folder.Rebuild(ctx, m.record.Cluster, m.listAllMetaFolders(), m.cfg.Keys)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, draft.Close()) }()
	blocks, unread := m.openBlocks()
	defer func() {
		for _, s := range blocks {
			_ = s.Close() // it was only read
			_ = giveToOwner(filepath.Dir(s.Name()), filepath.Join(s.Name(), blockKeysFolder, "ashlar-lock"))
		}
	}()
	search, err := backup.FindDespiteFailures(ctx, blocks, func(string, ...any) {})
	if err != nil {
		search = backup.Search{Usable: blocks, Failures: []string{err.Error()}}
	}
	ending := metaserver.Ending{Seen: x.seen, RaftAddress: net.JoinHostPort(m.formerHost, strconv.Itoa(m.formerBasePort()+raftPorts))}
	fetched, err := m.compareBackups(ctx, draft, search, scratch)
	if fetched != nil {
		defer fetched.Close()
		if secrets := fetched.Checked().Secrets; err == nil && secrets != nil && m.cfg.Keys.Recovery != nil {
			ending.Secrets, err = secrets.Open(sealed.KeyWith(m.cfg.Keys.Recovery))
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
	isBehind := chosen.Version.Less(ending.Seen) || m.isBehindWitness(chosen.Version, chosen.Index)
	ending.HasAllEntries = !isBehind && x.newest != nil && chosen.Term >= x.newest.Term && chosen.Index >= x.newest.Index
	var hasNewCA bool
	if out.Generation, hasNewCA, err = draft.Complete(ending); err != nil {
		return err
	}
	out.PausesGC = !ending.HasAllEntries
	if out.PausesGC {
		out.Losses = x.describeLoss(chosen, isBehind, append(unread, search.Failures...))
	}
	if hasNewCA {
		out.Losses = append(out.Losses, "the CA: each access key needs a new secret, and other machines and clients must join again. "+
			"To keep it, add --recovery-key-file, which opens the copy in the backup")
	}
	if len(out.Losses) == 0 {
		return nil
	}
	return lossreport.Write(filepath.Join(scratch, lossReport), out.Losses, func(tell backup.Teller) error {
		if x.hasOtherMachines {
			return nil // their blocks would all count as missing
		}
		loss, err := backup.FindLossesOf(ctx, draft.Table, scratch, search, tell)
		loss.Version, out.Blocks = chosen.Version, &loss
		return err
	})
}

// listAllMetaFolders returns the folders in use, and then those that were moved aside.
func (m *Machine) listAllMetaFolders() []string {
	var used, former []string
	for _, d := range m.disks.all() {
		dirs, _ := listMetaFolders(d.path)
		if slices.Contains(dirs, d.file(metaFolder)) {
			used = append(used, d.file(metaFolder))
		}
		slices.Reverse(dirs)
		former = append(former, dirs...)
	}
	return union(used, former)
}

func (m *Machine) openBlocks() (sources []inventory.Source, failures []string) {
	for _, d := range m.dataDisks() {
		if s, err := inventory.OpenReadOnly(d.file(blocksFolder), m.cfg.Keys); err != nil {
			failures = append(failures, err.Error())
		} else {
			sources = append(sources, s)
		}
	}
	return sources, failures
}

// compareBackups gives the draft the newest complete backup, if that can improve it. The result may be nil.
func (m *Machine) compareBackups(ctx context.Context, draft *metaserver.Draft, search backup.Search, scratch string) (fetched *backup.Fetched, err error) {
	for _, manifest := range search.Manifests {
		mayHelp := draft.Chosen == nil || draft.Chosen.Version.Less(manifest.Version) || draft.HasUnusedEntries() || m.cfg.Keys.Recovery != nil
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
		losses = append(losses, "any newer metadata on "+describeDisks(x.missing)+"; mount it and name it if you can")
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
func (m *Machine) finishRebuild() (moved []string, err error) {
	disks := m.disks.all()
	var target *disk
	for i, r := range readDisks(disks, func(d *disk) (bool, error) { return exists(d.file(rebuiltFolder)), nil }) {
		if r.Value {
			target = disks[i]
		}
	}
	if target == nil {
		return nil, nil
	}
	for _, d := range disks {
		if !exists(d.file(metaFolder)) {
			continue
		}
		aside, err := metadamage.MoveAside(d.file(metaFolder))
		if err != nil {
			return moved, protocol.Errorf(protocol.Disk, "the rebuild is not finished; make %s writable or leave it out, and try again: %w", d.path, err)
		}
		moved = append(moved, aside)
	}
	if planned := target.file(lossReport + plannedSuffix); exists(planned) {
		err = durablefile.Rename(planned, target.file(lossReport))
	}
	if err == nil {
		err = durablefile.Rename(target.file(rebuiltFolder), target.file(metaFolder))
	}
	if err != nil {
		return moved, protocol.Errorf(protocol.Disk, "the rebuild is not finished; try again: %w", err)
	}
	return moved, nil
}
