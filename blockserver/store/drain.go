package store

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// A drain moves the blocks of a working disk to the node's other disks (move.go). Only the flag file is stored: after a
// restart, a new pass finds out what is left. A drained disk is removed by taking its id out of every marker. Its own
// marker comes first, and is the commit point: Open leaves out a disk whose marker does not list it.

const (
	nameDraining = dirData + "/ashlar-draining"
	textDraining = "the blocks of this disk move to the node's other disks\n"
	// movesAtOnce lets small blocks share the syncs of the journals.
	movesAtOnce = 4
)

var errDraining = errors.New("the disk is draining, and takes no new blocks")

// drain is the state of one drain. A drain that is canceled and begun again has a new one.
type drain struct {
	isDone  atomic.Bool
	problem atomic.Pointer[protocol.Error]
}

// DrainState describes the drain of a disk.
type DrainState struct {
	// IsDone means that the disk holds nothing that the node needs.
	IsDone bool
	// Problem says why the last pass has not finished the drain, or is empty.
	Problem string
}

// describe returns nil for nil.
func (dr *drain) describe() *DrainState {
	if dr == nil {
		return nil
	}
	state := &DrainState{IsDone: dr.isDone.Load()}
	if problem := dr.problem.Load(); problem != nil {
		state.Problem = problem.Detail
	}
	return state
}

// checkNotDraining returns Full for a disk that is draining or drained.
func (d *disk) checkNotDraining() error {
	if d.drain.Load() == nil {
		return nil
	}
	return protocol.Errorf(protocol.Full, "%s: %w", d.path, errDraining)
}

// loadDrain resumes a drain that an earlier process has begun.
func (d *disk) loadDrain() error {
	_, err := d.fs.Stat(nameDraining)
	if durable.IsAbsent(err) {
		return nil
	}
	if err != nil {
		return d.wrapError("stat "+nameDraining, err)
	}
	d.drain.Store(&drain{})
	return nil
}

// changeDisk calls change for a working disk. No other change of the node's disks runs meanwhile.
func (s *Store) changeDisk(ctx context.Context, id protocol.ID, change func(*disk) error) error {
	s.adopting.Lock()
	defer s.adopting.Unlock()
	if err := s.beginOperation(ctx); err != nil {
		return err
	}
	defer s.endOperation()
	at := slices.IndexFunc(s.disks, func(d *disk) bool { return d.id() == id })
	if at < 0 {
		return protocol.Errorf(protocol.PreconditionFailed, "this node has no open disk %s; `ashlar disk list` shows its disks", id)
	}
	if err := s.disks[at].checkUsable(); err != nil {
		return err
	}
	return change(s.disks[at])
}

// BeginDrain durably stops a disk from taking new blocks, and leaves the moves to Drain. It returns PreconditionFailed if
// the other disks lack the space.
func (s *Store) BeginDrain(ctx context.Context, id protocol.ID) error {
	return s.changeDisk(ctx, id, func(d *disk) error {
		if d.drain.Load() != nil {
			return nil
		}
		if err := s.checkSpaceForDrain(d); err != nil {
			return err
		}
		if err := d.replaceFile(nameDraining, d.newTmpName(), []byte(textDraining)); err != nil {
			return d.wrapCreateError("write "+nameDraining, err)
		}
		d.drain.Store(&drain{})
		return nil
	})
}

func (s *Store) checkSpaceForDrain(from *disk) error {
	targets, err := s.findTargets(from)
	if err != nil {
		return err
	}
	var needed, room uint64
	for _, d := range s.disks {
		if state := d.state(); d == from || state.Drain != nil {
			needed += state.Used
		} else if slices.Contains(targets, d) {
			room += state.Room
		}
	}
	if room < needed {
		return protocol.Errorf(protocol.PreconditionFailed,
			"to drain %s, %s must move, but the node's other disks take only %s; add a larger disk to --data first, or drain the whole node by its number",
			from.path, text.Size(needed), text.Size(room))
	}
	return nil
}

// findTargets returns the disks that may take the blocks of from. What is encrypted stays encrypted.
func (s *Store) findTargets(from *disk) ([]*disk, error) {
	targets := slices.DeleteFunc(slices.Clone(s.disks), func(d *disk) bool {
		isWeaker := from.key() != nil && d.key() == nil
		return d == from || isWeaker || d.checkUsable() != nil || d.drain.Load() != nil
	})
	if len(targets) == 0 {
		return nil, protocol.Errorf(protocol.PreconditionFailed,
			"no other disk of the node can take the blocks of %s: each has failed, is draining, or would store encrypted blocks unencrypted; add a new disk to --data first",
			from.path)
	}
	return targets, nil
}

// CancelDrain lets a disk take new blocks again. The blocks that have moved stay where they are.
func (s *Store) CancelDrain(ctx context.Context, id protocol.ID) error {
	return s.changeDisk(ctx, id, func(d *disk) error {
		if d.currentMarker().isRemoved() {
			return protocol.Errorf(protocol.PreconditionFailed, "%s is removed already; empty it to add it as a new disk", d.path)
		}
		if err := d.removeName(nameDraining); err != nil {
			return err
		}
		if err := d.syncDir(dirData); err != nil {
			return err
		}
		d.drain.Store(nil)
		return nil
	})
}

// Mover is what Drain needs from its caller. Both functions are called concurrently.
type Mover struct {
	// Admit is called before a file of size bytes is moved, and leave after that.
	Admit func(ctx context.Context, size int) (leave func(), err error)
	// Report is told of a block whose copy was bad, and is now in quarantine.
	Report func(context.Context, protocol.Hash)
}

// Drain makes one pass over each working disk that is draining, and returns nil if all are drained. After an error, it
// can be called again. Only one call may run at a time.
func (s *Store) Drain(ctx context.Context, m Mover) error {
	failed := s.cancelDrainsWithoutTarget(ctx)
	for _, d := range s.disks {
		dr := d.drain.Load()
		if dr == nil || dr.isDone.Load() || d.checkUsable() != nil {
			continue
		}
		dr.problem.Store(nil) // A pass can take days, and the last one's problem may be gone.
		err := s.moveAll(ctx, d, dr, m)
		if err == nil {
			err = s.changeDisk(ctx, d.id(), func(d *disk) error { return s.handOver(ctx, d) })
		}
		if err != nil {
			dr.problem.Store(protocol.AsError(err))
			failed = errors.Join(failed, err)
			continue
		}
		s.log.Info("the disk is drained", "path", d.path)
		dr.isDone.Store(true)
	}
	return failed
}

// cancelDrainsWithoutTarget keeps a node that has lost its new disk writable, so that the lost copies can be repaired.
func (s *Store) cancelDrainsWithoutTarget(ctx context.Context) (failed error) {
	var stranded []*disk
	for _, d := range s.disks {
		if d.drain.Load() == nil || d.checkUsable() != nil || d.currentMarker().isRemoved() {
			continue
		}
		if _, err := s.findTargets(d); err != nil {
			stranded = append(stranded, d)
		}
	}
	for _, d := range stranded {
		s.log.Warn("the drain of a disk is canceled, because no other disk of the node can take its blocks", "path", d.path)
		failed = errors.Join(failed, s.CancelDrain(ctx, d.id()))
	}
	return failed
}

// moveAll returns nil if no block file is left on the disk. A file that cannot be moved does not hold up the others.
func (s *Store) moveAll(ctx context.Context, from *disk, dr *drain, m Mover) (failed error) {
	if from.reserved.Load() > 0 {
		return protocol.Errorf(protocol.Unavailable, "writes to %s are still in progress", from.path)
	}
	at := slices.Index(s.disks, from)
	for top := range 256 {
		folders, err := s.ListFolders(at, byte(top))
		if err != nil {
			return err
		}
		for _, folder := range folders {
			if from.drain.Load() != dr || ctx.Err() != nil {
				return protocol.Errorf(protocol.Canceled, "the drain of %s was interrupted", from.path)
			}
			err := s.moveFolder(ctx, at, folder, m)
			if err == nil {
				continue
			}
			if from.checkUsable() != nil || !isAboutOneFile(err) {
				return err
			}
			failed = err
			dr.problem.Store(protocol.AsError(err))
		}
	}
	return failed
}

func isAboutOneFile(err error) bool {
	kind := protocol.KindOf(err)
	return kind == protocol.Disk || kind == protocol.Corrupt || kind == protocol.Unsupported
}

// moveFolder tries all blocks in one folder of the disk with the index at, and returns one of their errors.
func (s *Store) moveFolder(ctx context.Context, at, folder int, m Mover) error {
	hashes, err := s.ListFolderHashes(at, folder)
	if err != nil {
		return err
	}
	var moves errgroup.Group
	moves.SetLimit(movesAtOnce)
	for _, h := range hashes {
		moves.Go(func() error { return s.moveBlock(ctx, s.disks[at], h, m) })
	}
	return moves.Wait()
}

// handOver gives the other disks everything but blocks that may be only on from: the small files of the node, the
// versions of bad copies, and the highest version seen. The caller has begun an operation.
func (s *Store) handOver(ctx context.Context, from *disk) error {
	targets, err := s.findTargets(from)
	if err != nil {
		return err
	}
	from.mu.Lock()
	bad := slices.Collect(maps.Keys(from.quarantined))
	from.mu.Unlock()
	for _, h := range bad {
		if err := s.copyBadVersion(ctx, h, from, targets[0]); err != nil {
			return err
		}
	}
	for _, to := range targets {
		if err := s.writeNodeFiles(to); err != nil {
			return err
		}
		to.acks.raiseHighestSeen(from.highestSeen())
		if _, err := to.committer.submit(entry{}, false).wait(ctx); err != nil {
			return err
		}
	}
	return nil
}

// copyBadVersion records the version of h's bad copy on another disk. The bad file stays, for `ashlar heal`.
func (s *Store) copyBadVersion(ctx context.Context, h protocol.Hash, from, to *disk) error {
	unlock, err := s.locks.lock(ctx, h)
	if err != nil {
		return err
	}
	defer unlock()
	v, found := from.findQuarantined(h)
	if !found {
		return nil
	}
	if err := to.recordVersion(h, v); err != nil {
		return err
	}
	if _, err := to.fs.Stat(to.quarantineName(h, v)); err != nil { // recordVersion does nothing on a full disk
		return to.wrapError("record the version of a bad copy", err)
	}
	to.noteQuarantined(h, v, 0)
	return nil
}

// writeNodeFiles writes the files that every disk should have, and that a new one gets only when they change.
func (s *Store) writeNodeFiles(to *disk) error {
	s.manifests.Lock()
	defer s.manifests.Unlock()
	files := map[string][]byte{}
	for slot := range protocol.BackupSlots {
		if _, manifest, err := s.newestManifest(slot); err == nil {
			files[manifestName(slot)] = manifest
		}
	}
	if v := s.FirstLock(); !v.IsZero() {
		files[nameFirstLock] = []byte(v.String() + "\n")
	}
	if s.HasStripes() {
		files[nameStripes] = []byte(textStripes)
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := to.replaceFile(name, to.newTmpName(), files[name]); err != nil {
			return to.wrapCreateError("write "+name, err)
		}
	}
	return nil
}

// RemoveDisk takes a drained disk out of the node. It stays open until the store is closed, and the next Open lists it
// in RemovedDisks. The error is PreconditionFailed unless it is drained and all other disks work.
func (s *Store) RemoveDisk(ctx context.Context, id protocol.ID) error {
	return s.changeDisk(ctx, id, func(removed *disk) error {
		if dr := removed.drain.Load(); dr == nil || !dr.isDone.Load() {
			return protocol.Errorf(protocol.PreconditionFailed, "%s is not drained; run `ashlar node drain` with this folder and --wait first", removed.path)
		}
		hasFailedDisk := slices.ContainsFunc(s.disks, func(d *disk) bool { return d.checkUsable() != nil })
		if hasFailedDisk || len(s.MissingDisks()) > 0 {
			return protocol.Errorf(protocol.PreconditionFailed,
				"another disk of the node is missing or has failed; mount or forget it first, as `ashlar doctor` says")
		}
		if err := s.handOver(ctx, removed); err != nil {
			return err
		}
		if err := removed.unlistDisk(id); err != nil {
			return err
		}
		return s.unlistOnAllDisks(id)
	})
}

// RemovedDisks returns the folders that Open has left out because their disks were removed, by the ids of those.
func (s *Store) RemovedDisks() map[protocol.ID]string { return s.removed }

// leaveOutRemoved closes the disks that were removed, and completes a removal that a crash has interrupted.
func (s *Store) leaveOutRemoved(cfg *Config) error {
	s.removed = map[protocol.ID]string{}
	for _, d := range slices.Clone(s.disks) {
		if !d.marker.isRemoved() {
			continue
		}
		if !slices.ContainsFunc(s.disks, func(o *disk) bool { return o.isFormatted() && !o.marker.isRemoved() }) {
			return invalidArgument("the disk in %s was removed from its node; name the node's other disks in --data, or empty the folder for a new node", d.path)
		}
		s.log.Warn("a data folder is not used, because its disk was removed; take it out of --data", "path", d.path)
		s.removed[d.id()] = d.path
		cfg.Forget = append(slices.Clone(cfg.Forget), d.id())
		s.disks = slices.DeleteFunc(s.disks, func(o *disk) bool { return o == d })
		// Nothing depends on the disk any more.
		_ = d.closeFiles()
	}
	return nil
}
