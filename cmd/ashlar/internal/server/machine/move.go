package machine

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/foreign"
	"github.com/ashlar/ashlar/internal/mount"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

// At startup, the folder of a metaserver on the wrong kind of disk is moved before the metaserver runs. It keeps its
// id, its ports and its vote, so the Raft group sees only a restart.
//
//  1. The markers of both disks record the move. From now on, startup requires both disks, unless one is declared lost.
//  2. The folder is copied and synced under another name.
//  3. The copy is renamed into place. This is the commit point.
//  4. The original is deleted, and the markers say where the metaserver is.
//
// After a crash, finishMove rolls the move forward or back. Until then no metaserver runs from the original folder or
// its copy, so no Raft vote is cast twice.

const (
	movingFolder = metaFolder + ".moving"
	// copyStep is how many bytes are copied between checks for cancellation.
	copyStep = 16 << 20
)

// move holds the ids of the source and destination disks of a metaserver folder that is being moved.
type move struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// moveMetaservers moves metaservers from the wrong kind of disk (data or metadata) to free disks of the right kind. The
// one with the lowest ports goes first, because clients' login files contain its address.
func (m *Machine) moveMetaservers(ctx context.Context) error {
	sources := slices.DeleteFunc(slices.Clone(m.disks.all()), func(d *disk) bool {
		return !m.isMisplaced(d) || !m.holdsMetaserver(d) || m.hasMetaserver(d)
	})
	slices.SortFunc(sources, func(a, b *disk) int { return m.entry(a).Meta.Number - m.entry(b).Meta.Number })
	for _, to := range m.disks.all() {
		if len(sources) == 0 || !m.takesMetaserver(to) || hasMetaFolder(to) || m.entry(to).Meta.ID != "" {
			continue
		}
		at := slices.IndexFunc(sources, func(d *disk) bool { return (d.folder == nil) == (to.folder == nil) })
		if at < 0 {
			m.log.Warn("metadata cannot be copied between an unencrypted and an encrypted folder. A single machine replicates it now; with several, it moves during `ashlar cluster encrypt`",
				"from", sources[0].path, "to", to.path)
			continue
		}
		from := sources[at]
		if err := m.moveMetaserver(ctx, from, to); err != nil {
			return protocol.Errorf(protocol.Disk,
				"the metadata could not be moved from %s to %s, and nothing is lost: %w. Fix that and start again. With --metadata-dir none, it stays on the data disks",
				from.path, to.path, err)
		}
		if sources = slices.Delete(sources, at, at+1); m.recovery.survivor == from {
			m.recovery.survivor = to
		}
	}
	return nil
}

func (m *Machine) moveMetaserver(ctx context.Context, from, to *disk) error {
	if isPoint, err := mount.IsPoint(from.file(metaFolder)); isPoint || err != nil {
		return cmp.Or(err, errors.New("its folder is a mount point"))
	}
	m.log.Warn("the metadata is copied to another disk; this machine serves when that is done", "from", from.path, "to", to.path)
	// An interrupted first start of a metaserver leaves a folder that has only keys.
	if err := errors.Join(os.RemoveAll(to.file(metaFolder)), os.RemoveAll(to.file(movingFolder))); err != nil {
		return err
	}
	if err := m.updateOn(func(r *record) { r.Move = move{from.id, to.id} }, from, to); err != nil {
		return err
	}
	err := (&copier{root: from.file(metaFolder), copies: map[string]copiedFile{}}).copyFolder(ctx, from.file(metaFolder), to.file(movingFolder))
	if err == nil {
		err = os.Rename(to.file(movingFolder), to.file(metaFolder))
	}
	return errors.Join(err, m.finishMove())
}

// finishMove completes the recorded move if the copy is complete, and otherwise rolls it back.
func (m *Machine) finishMove() error {
	r := m.snapshot()
	if r.Move == (move{}) {
		return nil
	}
	for _, id := range []string{r.Move.From, r.Move.To} {
		if m.findDisk(id) == nil && !slices.Contains(m.cfg.Lost, id) {
			return refuse("a move of the metadata was interrupted, and needs %s. Mount it and name it; or add --lost %s, if it is lost permanently",
				describeDisks([]entry{*find(r.Disks, id)}), id)
		}
	}
	from, to := m.findDisk(r.Move.From), m.findDisk(r.Move.To)
	hasMoved, err := keepOneFolder(from, to)
	// Sync both disks and check that they are mounted. Otherwise a metaserver folder that looks deleted could reappear
	// after a crash or a remount.
	for _, d := range []*disk{from, to} {
		if d != nil && err == nil {
			err = errors.Join(durablefile.SyncDir(d.path), d.check())
		}
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "a move of the metadata cannot be finished: %w", err)
	}
	return m.updateOn(func(r *record) {
		source, target := find(r.Disks, r.Move.From), find(r.Disks, r.Move.To)
		if hasMoved {
			source.Meta, target.Meta = metaEntry{}, source.Meta
		}
		// A disk in Config.Lost may still hold a duplicate of the metaserver's folder. Record it as lost now, so that
		// it is never used again, even if this startup fails later.
		if hasMoved && from == nil {
			r.giveUp(r.Move.From)
		} else if !hasMoved && to == nil {
			r.giveUp(r.Move.To)
		}
		r.Move = move{}
	}, from, to)
}

// keepOneFolder deletes the original metaserver folder if its copy is complete, and otherwise the partial copy. from or
// to is nil if that disk is lost.
func keepOneFolder(from, to *disk) (hasMoved bool, err error) {
	if to == nil {
		return from != nil && !hasMetaFolder(from), nil
	}
	switch _, err := os.Stat(to.file(metaFolder)); {
	case !hasMetaFolder(to): // another program may have made an empty one
		return false, os.RemoveAll(to.file(movingFolder))
	case err != nil:
		return false, err
	}
	// A file system that pools disks renames a folder one disk at a time, so each name may have a part of the copy.
	if _, err := os.Stat(to.file(movingFolder)); err == nil && from != nil && hasMetaFolder(from) {
		if err := errors.Join(os.RemoveAll(to.file(metaFolder)), durablefile.SyncDir(to.path)); err != nil {
			return false, err
		}
		return false, os.RemoveAll(to.file(movingFolder))
	}
	if err := errors.Join(to.check(), durablefile.SyncDir(to.path)); err != nil || from == nil {
		return true, err
	}
	return true, metaserver.Discard(from.file(metaFolder))
}

// refuseOldCopy refuses a disk on which the original of a moved folder has reappeared, as from a file system snapshot.
// It would vote in addition to the copy, or serve stale metadata in its place.
func (m *Machine) refuseOldCopy(d *disk) error {
	r := m.snapshot()
	if len(metadataDisks(r.Disks, nil)) == 0 || m.entry(d).Meta.ID != "" || !hasMetaFolder(d) {
		return nil
	}
	group, err := m.metaFolderOf(d).ReadGroup()
	if err != nil {
		return nil // the start of the metaserver says why
	}
	for _, e := range r.Disks {
		if e.Meta.ID != "" && e.Meta.ID == group.Self {
			return refuse("%s is a copy of the metaserver on %s, and may be out of date; move that folder away, and start again",
				d.file(metaFolder), describeDisks([]entry{e}))
		}
	}
	return nil
}

// updateOn changes the machine record like update, but fails unless the change is written to each of the given non-nil
// disks.
func (m *Machine) updateOn(change func(*record), disks ...*disk) error {
	err := m.update(change)
	m.saving.Lock()
	defer m.saving.Unlock()
	for _, d := range disks {
		if d != nil && err == nil {
			err = d.write(noTimeout, func() error { return d.writeMarker(m.snapshot()) })
		}
	}
	return err
}

// copier copies folders durably. Raft snapshots contain hard links to the database's table files, under the same names.
// It preserves these links; otherwise the copy would be several times as large.
type copier struct {
	root   string
	copies map[string]copiedFile
}

type copiedFile struct {
	original fs.FileInfo
	path     string
}

func (c *copier) copyFolder(ctx context.Context, from, to string) error {
	entries, err := foreign.ReadDirWithout(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		info, err := os.Stat(source)
		switch earlier, seen := c.copies[e.Name()]; {
		case err != nil:
		case info.IsDir():
			err = c.copyFolder(ctx, source, target)
		case e.Type()&fs.ModeSymlink != 0 && c.leadsOutside(source): // a secret that is to stay on another disk
			err = copyLink(source, target)
		case seen && os.SameFile(info, earlier.original) && os.Link(earlier.path, target) == nil:
		case info.Mode().IsRegular():
			c.copies[e.Name()] = copiedFile{info, target}
			err = copyFile(ctx, source, target)
		}
		if err != nil {
			return err
		}
	}
	return durablefile.SyncDir(to)
}

func (c *copier) leadsOutside(link string) bool {
	root, errRoot := filepath.EvalSymlinks(c.root)
	target, err := filepath.EvalSymlinks(link)
	return errRoot == nil && err == nil && !isWithin(target, root)
}

func copyLink(from, to string) error {
	target, err := os.Readlink(from)
	if err == nil && !filepath.IsAbs(target) {
		target, err = filepath.EvalSymlinks(from)
	}
	if err != nil {
		return err
	}
	return os.Symlink(target, to)
}

func copyFile(ctx context.Context, from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	for err == nil {
		if err = ctx.Err(); err == nil {
			_, err = io.CopyN(out, in, copyStep)
		}
	}
	if errors.Is(err, io.EOF) {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}
