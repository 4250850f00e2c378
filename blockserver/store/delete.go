package store

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/protocol"
)

// Deleted is the result of Delete, after which no file of the block has a version below the requested limit. If Kept is
// true, a file remains whose Version is at or above the limit. That does not yet acknowledge that the file is intact
// and durable; call Touch at Version for that.
type Deleted struct {
	Kept    bool
	Version protocol.Version
}

// Delete removes every copy of h whose version is lower than below, including quarantined ones, and returns when that
// is durable. Other copies stay. A copy whose version cannot be read is moved to quarantine. If a disk fails later, a
// deleted copy may reappear on it. That does no harm: it is an orphan, which the metadata does not count as a replica.
// Once a disk with a journal has failed, no delete is acknowledged.
//
// The errors are Disk, NotRegistered, Unsupported and Canceled. After an error, the delete
// is not acknowledged. Delete also returns an error while a disk is missing or retired, but
// it still removes the copies on the other disks.
func (s *Store) Delete(ctx context.Context, h protocol.Hash, below protocol.Version) (Deleted, error) {
	adm, err := s.beginAcknowledging(ctx)
	if err != nil {
		return Deleted{}, err
	}
	defer s.endAcknowledging(adm)
	unlock, err := s.locks.lock(ctx, h)
	if err != nil {
		return Deleted{}, err
	}
	defer unlock()
	for _, d := range s.disks {
		d.acks.raiseHighestSeen(below)
	}
	result, err := s.deleteCopies(h, below)
	if err != nil {
		return Deleted{}, err
	}
	for _, d := range s.disks {
		if d.retired.Load() {
			continue
		}
		if _, found := d.halfMoved.Load(h); found {
			return Deleted{}, d.checkUsable() // the file may have a higher version, and a crash may bring it back
		}
		if v, found := d.findQuarantined(h); found && v.Less(below) {
			if err := d.removeQuarantined(h); err != nil {
				return Deleted{}, err
			}
		}
		if err := d.checkUsable(); err != nil && d.journal != nil {
			return Deleted{}, err // the next start stores again what the journal has
		}
	}
	if err := s.CheckNoDiskMissing(); err != nil {
		return Deleted{}, err
	}
	return result, nil
}

func (s *Store) deleteCopies(h protocol.Hash, below protocol.Version) (result Deleted, err error) {
	for _, c := range s.findCopies(h) {
		switch {
		case protocol.KindOf(c.err) == protocol.Corrupt:
			_, err = s.quarantineCopy(c.disk, h)
		case c.err != nil:
			err = c.err
		case c.head.Version().Less(below):
			err = s.removeCopy(c, h, below)
		default:
			result.Kept, result.Version = true, result.Version.Max(c.head.Version())
			err = c.disk.checkUsable()
		}
		if err != nil {
			return Deleted{}, err
		}
	}
	return result, nil
}

// removeCopy durably removes the copy c, whose version is lower than the limit given in below.
func (s *Store) removeCopy(c copyOf, h protocol.Hash, below protocol.Version) error {
	s.sound.remove(h)
	d := c.disk
	change := entry{event: deleted, hash: h, version: below, length: c.head.FileSize()}
	remove := func() error {
		if err := d.fs.Remove(d.blockName(h)); err != nil && !durable.IsAbsent(err) {
			return d.wrapWriteError("remove", err)
		}
		d.refusedAt.Store(nil)
		d.tooLargeAt.Store(nil)
		if d.journal.makesDurable() {
			return nil
		}
		return d.syncDir(d.leafName(h))
	}
	if d.journal != nil {
		if !d.journal.mayLackSpace() {
			_, err := d.makeChange(change, false, remove)
			return err
		}
		// Only deletes free a full disk, so they bypass the journal, which then no longer completes the counts.
		d.miscounted.Add(1)
	}
	if err := remove(); err != nil {
		return err
	}
	d.countChange(&change)
	return nil
}

// RaiseHighestSeen records on every working disk that the node has seen metadata version v, unless the disk has a
// higher one. The record is durable, so HighestSeen does not decrease across a restart. The errors are Disk and
// NotRegistered, and UnknownOutcome or Canceled if ctx is done while a disk syncs.
func (s *Store) RaiseHighestSeen(ctx context.Context, v protocol.Version) error {
	adm, err := s.beginAcknowledging(ctx)
	if err != nil {
		return err
	}
	defer s.endAcknowledging(adm)
	var jobs []*job
	var failed error
	for _, d := range s.disks {
		d.acks.raiseHighestSeen(v)
		if d.checkUsable() == nil {
			j, err := d.committer.submitWithContext(ctx, true)
			if err != nil {
				failed = errors.Join(failed, err)
				continue
			}
			jobs = append(jobs, j)
		}
	}
	for _, j := range jobs {
		if _, err := j.wait(ctx); err != nil {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}
