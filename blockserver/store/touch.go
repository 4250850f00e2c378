package store

import (
	"context"

	"github.com/ashlar/ashlar/protocol"
)

// held is an intact copy that has just been stored or touched, and whose write acknowledgement still waits for the
// group commit.
type held struct {
	disk *disk
	info Info
	job  *job
	// form is the checksum of the stored encoding, if the acknowledgement includes it.
	form protocol.Form
}

// waitForClaim waits for the group commit that makes the write durable, and returns the write acknowledgement.
func (h *held) waitForClaim(ctx context.Context, adm *admission) (protocol.Claim, error) {
	ack, err := h.job.wait(ctx)
	if err != nil {
		return protocol.Claim{}, err
	}
	return protocol.Claim{
		Hash: h.info.Hash, Version: h.info.Version, Node: adm.node, Incarnation: adm.incarnation,
		Disk: h.disk.number.Load(), Ack: ack, PlainSize: h.info.PlainSize, StoredSize: h.info.StoredSize, Form: h.form,
	}, nil
}

// Touch acknowledges an existing copy as if it had just been written, and raises its version to at least v, which
// protects it from older delete orders. It verifies the copy's bytes, unless they were verified since the store was
// opened.
//
// The errors are NotFound if no disk has the block (only after ENOENT), Quarantined if the
// copy is or was bad, Disk, and NotRegistered. For Disk, MayBeOnMissingDisk reports whether
// a missing disk may have the block. UnknownOutcome means that ctx is done while the disk
// was syncing.
func (s *Store) Touch(ctx context.Context, h protocol.Hash, v protocol.Version) (protocol.Claim, error) {
	adm, err := s.beginAcknowledging(ctx)
	if err != nil {
		return protocol.Claim{}, err
	}
	defer s.endAcknowledging(adm)
	unlock, err := s.locks.lock(ctx, h)
	if err != nil {
		return protocol.Claim{}, err
	}
	held, err := s.touchLocked(ctx, adm, h, v)
	unlock()
	if err != nil {
		return protocol.Claim{}, err
	}
	return held.waitForClaim(ctx, adm)
}

func (s *Store) touchLocked(ctx context.Context, adm *admission, h protocol.Hash, v protocol.Version) (*held, error) {
	var unknown error
	for _, c := range s.findCopies(h) {
		held, err := s.touchCopy(ctx, adm, h, c, v)
		if err == nil {
			return held, nil
		}
		if protocol.KindOf(err) == protocol.Corrupt {
			_, err = s.quarantineCopy(c.disk, h)
		}
		if err != nil {
			unknown = err
		}
	}
	if unknown != nil {
		return nil, unknown
	}
	return nil, s.explainAbsence(h)
}

// explainAbsence returns why no disk has a usable copy of h: Quarantined or NotFound, or
// Disk if a missing disk may have it, or a crash may bring its file back.
func (s *Store) explainAbsence(h protocol.Hash) error {
	for _, d := range s.disks {
		if _, found := d.halfMoved.Load(h); found && !d.retired.Load() {
			return protocol.Errorf(protocol.Disk, "block %s was found corrupt and could not be quarantined: %w", h, d.checkUsable())
		}
	}
	for _, d := range s.disks {
		if d.isQuarantined(h) {
			return protocol.Errorf(protocol.Quarantined, "block %s was found corrupt and quarantined", h)
		}
		if _, isReadOnly := d.fs.(*replayedFS); isReadOnly {
			return protocol.Errorf(protocol.Disk, "block %s was not found, but a check of the file system may bring it back: %w", h, d.checkUsable())
		}
	}
	if err := s.CheckNoDiskMissing(); err != nil {
		return protocol.Errorf(protocol.Disk, "block %s is not on the disks that work: %w", h, err)
	}
	return protocol.Errorf(protocol.NotFound, "block %s is not here", h)
}

// touchCopy raises the version of a copy to at least v, and submits its acknowledgement to the group commit. The first
// touch after a restart rewrites the version in the header even if it is unchanged, because a write that the previous
// process could not sync may exist only in the page cache. Corrupt means that the file is bad and has not been
// quarantined yet.
func (s *Store) touchCopy(ctx context.Context, adm *admission, h protocol.Hash, c copyOf, v protocol.Version) (*held, error) {
	if c.err != nil {
		return nil, c.err
	}
	if err := c.disk.checkUsable(); err != nil {
		return nil, err
	}
	sound := s.sound.has(h, c.disk)
	if !sound {
		if err := s.verifyCopy(ctx, c.disk, h); err != nil {
			return nil, err
		}
	}
	if sound && !c.head.Version().Less(v) {
		return &held{disk: c.disk, info: c.info(h), job: c.disk.committer.submit(entry{}, true)}, nil
	}
	if c.head.Version().Less(v) {
		adm.noteWrite(v)
	}
	c.disk.acks.raiseHighestSeen(v)
	job, err := c.disk.raiseVersion(h, v)
	if err != nil {
		s.sound.remove(h)
		return nil, err
	}
	c.head.RaiseVersion(v)
	s.sound.add(h, c.disk)
	return &held{disk: c.disk, info: c.info(h), job: job}, nil
}

// raiseVersion rewrites the older of the two version slots in h's header. It returns when the version is durable, in
// the journal or in the file. Until then, nobody may write the other slot, because a crash could tear both. The
// returned commit job yields the acknowledgement.
func (d *disk) raiseVersion(h protocol.Hash, v protocol.Version) (*job, error) {
	file, head, err := d.openBlock(h, true)
	if err != nil {
		return nil, d.wrapVanishedError(err)
	}
	defer file.Close()
	off, slot := head.RaiseVersion(v)
	write := func() error {
		if _, err := file.WriteAt(slot[:], off); err != nil {
			return d.wrapWriteError("write a version", err)
		}
		if d.journal.makesDurable() {
			return nil
		}
		if err := file.Datasync(); err != nil {
			return d.markFailed("sync a version", err)
		}
		return nil
	}
	if d.journal != nil {
		return d.makeChange(entry{event: touched, hash: h, version: head.Version()}, true, write)
	}
	if err := write(); err != nil {
		return nil, err
	}
	return d.committer.submit(entry{}, true), nil
}

// wrapVanishedError handles the error of a file that existed a moment before, under the
// same lock. If the file is absent now, another program has removed it, and nothing is
// known about the disk.
func (d *disk) wrapVanishedError(err error) error {
	if protocol.KindOf(err) == protocol.Internal {
		return d.wrapError("open", err)
	}
	return err
}
