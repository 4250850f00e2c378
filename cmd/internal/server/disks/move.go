package disks

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/mount"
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

// movingFolder is the name of the copy until it is complete.
const movingFolder = MetaFolder + ".moving"

// Move holds the ids of the source and destination disks of a metaserver folder that is being moved.
type Move struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// MoveMetaserver moves the folder of a stopped metaserver to another disk. After an error, only one of the two folders
// is ever used again.
func (s *Set) MoveMetaserver(ctx context.Context, from, to *Disk) error {
	isPoint, err := mount.IsPoint(from.File(MetaFolder))
	if err != nil {
		return err
	}
	if isPoint {
		return errors.New("its folder is a mount point")
	}
	s.log.Warn("the metadata is copied to another disk; this machine serves when that is done", "from", from.Path, "to", to.Path)
	// An interrupted first start of a metaserver leaves a folder that has only keys.
	err = errors.Join(os.RemoveAll(to.File(MetaFolder)), os.RemoveAll(to.File(movingFolder)))
	if err != nil {
		return err
	}
	err = s.updateOn(func(r *Record) { r.Move = Move{From: from.ID, To: to.ID} }, from, to)
	if err != nil {
		return err
	}
	err = copyTree(ctx, from.File(MetaFolder), to.File(movingFolder))
	if err == nil {
		err = os.Rename(to.File(movingFolder), to.File(MetaFolder))
	}
	return errors.Join(err, s.finishMove())
}

// finishMove completes the recorded move if the copy is complete, and otherwise rolls it back.
func (s *Set) finishMove() error {
	r := s.Record()
	if r.Move == (Move{}) {
		return nil
	}
	for _, id := range []string{r.Move.From, r.Move.To} {
		if s.Find(id) == nil && !slices.Contains(s.cfg.Lost, id) {
			return refuse("a move of the metadata was interrupted, and needs %s. Mount it and name it; or add --lost %s, if it is lost permanently",
				Describe([]Entry{*FindEntry(r.Disks, id)}), id)
		}
	}
	from, to := s.Find(r.Move.From), s.Find(r.Move.To)
	hasMoved, err := keepOneFolder(from, to)
	if err == nil {
		err = syncMounted(from, to)
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "a move of the metadata cannot be finished: %w", err)
	}
	return s.updateOn(func(r *Record) {
		source, target := FindEntry(r.Disks, r.Move.From), FindEntry(r.Disks, r.Move.To)
		if hasMoved {
			source.Meta, target.Meta = MetaEntry{}, source.Meta
		}
		// A disk in Config.Lost may still hold a duplicate of the metaserver's folder. Record it as lost now, so that
		// it is never used again, even if this startup fails later.
		if hasMoved && from == nil {
			r.GiveUp(r.Move.From)
		} else if !hasMoved && to == nil {
			r.GiveUp(r.Move.To)
		}
		r.Move = Move{}
	}, from, to)
}

// syncMounted syncs the folders of the disks that are not nil, and checks that they are still mounted. Otherwise a
// metaserver's folder that looks deleted could reappear after a crash or a remount.
func syncMounted(disks ...*Disk) error {
	for _, d := range disks {
		if d == nil {
			continue
		}
		err := errors.Join(durablefile.SyncDir(d.Path), d.Check())
		if err != nil {
			return err
		}
	}
	return nil
}

// keepOneFolder deletes the original metaserver folder if its copy is complete, and otherwise the partial copy. from or
// to is nil if that disk is lost.
func keepOneFolder(from, to *Disk) (hasMoved bool, err error) {
	if to == nil {
		return from != nil && !from.HasMetaFolder(), nil
	}
	_, err = os.Stat(to.File(MetaFolder))
	if !to.HasMetaFolder() { // another program may have made an empty one
		return false, os.RemoveAll(to.File(movingFolder))
	}
	if err != nil {
		return false, err
	}
	// A file system that pools disks renames a folder one disk at a time, so each name may have a part of the copy.
	_, err = os.Stat(to.File(movingFolder))
	isHalfRenamed := err == nil
	if isHalfRenamed && from != nil && from.HasMetaFolder() {
		err = errors.Join(os.RemoveAll(to.File(MetaFolder)), durablefile.SyncDir(to.Path))
		if err != nil {
			return false, err
		}
		return false, os.RemoveAll(to.File(movingFolder))
	}
	err = errors.Join(to.Check(), durablefile.SyncDir(to.Path))
	if err != nil || from == nil {
		return true, err
	}
	return true, metaserver.Discard(from.File(MetaFolder))
}

// refuseOldCopy refuses a disk on which the original of a moved folder has reappeared, as from a file system snapshot.
// It would vote in addition to the copy, or serve stale metadata in its place.
func (s *Set) refuseOldCopy(d *Disk) error {
	r := s.Record()
	if len(ListMetadataDisks(r.Disks, nil)) == 0 || s.Entry(d).Meta.ID != "" || !d.HasMetaFolder() {
		return nil
	}
	group, err := s.MetaFolderOf(d).ReadGroup()
	if err != nil {
		return nil // the start of the metaserver says why
	}
	for _, e := range r.Disks {
		if e.Meta.ID != "" && e.Meta.ID == group.Self {
			return refuse("%s is a copy of the metaserver on %s, and may be out of date; move that folder away, and start again",
				d.File(MetaFolder), Describe([]Entry{e}))
		}
	}
	return nil
}
