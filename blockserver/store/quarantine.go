package store

import (
	"context"
	"errors"
	"strings"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/protocol"
)

// Verify reads a copy and checks everything about it. A copy that is bad, or cannot be read
// although the disk works, is moved to quarantine durably. Then the error is Quarantined.
// The other errors are NotFound and Disk.
func (s *Store) Verify(ctx context.Context, h protocol.Hash) (Info, error) {
	if err := s.beginOperation(ctx); err != nil {
		return Info{}, err
	}
	defer s.endOperation()
	unlock, err := s.locks.lock(ctx, h)
	if err != nil {
		return Info{}, err
	}
	defer unlock()
	var good *copyOf
	var unknown error
	for _, c := range s.findCopies(h) {
		err := s.verifyCopy(ctx, c.disk, h)
		if isBadFile(err) && protocol.KindOf(err) != protocol.Corrupt {
			// A single read may fail transiently.
			err = s.verifyCopy(ctx, c.disk, h)
		}
		if isBadFile(err) && (protocol.KindOf(err) == protocol.Corrupt || c.disk.checkUsable() == nil) {
			s.log.Error("block file is bad", "path", c.disk.path, "hash", h.String(), "err", err)
			_, err = s.quarantineCopy(c.disk, h)
		} else if err == nil && good == nil {
			good = &c
		}
		if err != nil {
			unknown = c.disk.wrapVanishedError(err)
		}
	}
	switch {
	case unknown != nil:
		return Info{}, unknown
	case good == nil:
		return Info{}, s.explainAbsence(h)
	}
	return good.info(h), nil
}

// Quarantine moves every copy of h to quarantine durably, whatever its bytes are. If there
// is no copy, the error is NotFound, Disk, or Quarantined if that was done before.
func (s *Store) Quarantine(h protocol.Hash) error {
	if err := s.beginOperation(context.Background()); err != nil {
		return err
	}
	defer s.endOperation()
	unlock, err := s.locks.lock(context.Background(), h)
	if err != nil {
		return err
	}
	defer unlock()
	copies := s.findCopies(h)
	for _, c := range copies {
		if _, err := s.quarantineCopy(c.disk, h); err != nil {
			return err
		}
	}
	if len(copies) == 0 {
		return s.explainAbsence(h)
	}
	return nil
}

// quarantineCopy moves h's file on d to quarantine and returns its version. It returns when both directories are
// durable. The caller holds h's lock. The version is in the file's new name, so that a later store uses no lower one.
// If the version cannot be read, the highest one that the disk has seen is used.
func (s *Store) quarantineCopy(d *disk, h protocol.Hash) (protocol.Version, error) {
	unlock, err := s.moving.lock(context.Background(), h)
	if err != nil {
		return protocol.Version{}, err
	}
	defer unlock()
	s.sound.remove(h)
	v, size, err := d.readVersionAndSize(h)
	if err != nil {
		return protocol.Version{}, err
	}
	if err := d.recordVersion(h, v); err != nil {
		return protocol.Version{}, err
	}
	change := entry{event: setAside, hash: h, version: v, length: size}
	move := func() error { return d.moveToQuarantine(h, v) }
	if d.journal != nil {
		_, err = d.makeChange(change, false, move)
	} else if err = move(); err == nil {
		d.countChange(&change)
	}
	if err != nil {
		if d.checkUsable() != nil {
			d.halfMoved.Store(h, nil)
		} else {
			d.noteQuarantined(h, v, 0) // so that a delete removes the empty file too
		}
		return protocol.Version{}, err
	}
	d.noteQuarantined(h, v, size)
	d.foundBad.Add(1)
	return v, nil
}

// recordVersion durably creates an empty placeholder in the quarantine folder, whose name includes the block file's
// version. Moving the corrupt file there replaces it. Without it, a crash during the move could leave neither directory
// entry, and so lose the version. On a full file system the placeholder is skipped, because repair cannot start until
// the file is moved.
func (d *disk) recordVersion(h protocol.Hash, v protocol.Version) error {
	name := d.quarantineName(h, v)
	_, err := d.fs.Stat(name)
	if durable.IsAbsent(err) {
		err = d.writeTmpFile(name, true)
	} else if err != nil {
		err = d.wrapError("stat", err)
	}
	if protocol.KindOf(err) == protocol.Full {
		return nil
	}
	if err != nil {
		return err
	}
	return d.syncDir(dirQuarantine)
}

// moveToQuarantine moves h's file to quarantine, durably.
func (d *disk) moveToQuarantine(h protocol.Hash, v protocol.Version) error {
	if err := d.fs.Rename(d.blockName(h), d.quarantineName(h, v)); err != nil {
		if _, gone := d.fs.Stat(d.blockName(h)); gone != nil {
			// The rename may have taken effect despite the error. The store would then lose track of the file's
			// version, so the disk is marked as failed.
			return d.markFailed("quarantine", err)
		}
		return d.wrapError("quarantine", err)
	}
	// After a crash during an earlier quarantine, the file may have both names. Then Rename
	// succeeds, but leaves both.
	if _, err := d.fs.Stat(d.blockName(h)); err == nil {
		if err := d.fs.Remove(d.blockName(h)); err != nil {
			return d.markFailed("quarantine", err)
		}
	}
	return errors.Join(d.syncDir(dirQuarantine), d.syncDir(d.leafName(h)))
}

// badCopy describes the copies of a block in quarantine: the highest version and the bytes
// of all.
type badCopy struct {
	version protocol.Version
	size    int64
}

// noteQuarantined records a file in quarantine.
func (d *disk) noteQuarantined(h protocol.Hash, v protocol.Version, size int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	bad := d.quarantined[h]
	d.quarantined[h] = badCopy{version: bad.version.Max(v), size: bad.size + size}
}

// readVersionAndSize returns the version and length of a bad file, as far as they can be
// read.
func (d *disk) readVersionAndSize(h protocol.Hash) (protocol.Version, int64, error) {
	entry, err := d.fs.Stat(d.blockName(h))
	if err != nil {
		return protocol.Version{}, 0, d.wrapError("stat", err)
	}
	file, head, err := d.openBlock(h, false)
	if err != nil {
		return d.highestSeen(), entry.Size, nil
	}
	return head.Version(), head.FileSize(), file.Close()
}

func (d *disk) quarantineName(h protocol.Hash, v protocol.Version) string {
	return dirQuarantine + "/" + d.names.Encrypt(h).String() + "-" + v.String()
}

// loadQuarantine reads which copies were moved to quarantine before this start. Their
// versions are in the file names.
func (d *disk) loadQuarantine() error {
	entries, err := d.fs.ReadDir(dirQuarantine)
	if err != nil {
		return d.wrapError("list "+dirQuarantine, err)
	}
	for _, e := range entries {
		if systemfile.Is(e.Name) {
			continue
		}
		digits, version, _ := strings.Cut(e.Name, "-")
		name, err1 := protocol.ParseHash(digits)
		v, err2 := protocol.ParseVersion(version)
		if err := errors.Join(err1, err2); err != nil {
			d.log.Warn("foreign file in quarantine; it is ignored, so move it out of the data folder", "path", d.path, "name", protocol.Quote(e.Name))
			continue
		}
		entry, err := d.fs.Stat(dirQuarantine + "/" + e.Name)
		if err != nil {
			return d.wrapError("stat "+e.Name, err)
		}
		d.noteQuarantined(d.names.Decrypt(name), v, entry.Size)
		d.acks.raiseHighestSeen(v)
	}
	return nil
}

func (d *disk) findQuarantined(h protocol.Hash) (protocol.Version, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	bad, found := d.quarantined[h]
	return bad.version, found
}

func (d *disk) isQuarantined(h protocol.Hash) bool {
	_, found := d.findQuarantined(h)
	return found
}

// versionOfBadCopies returns an upper bound for the versions of h's bad copies on d; zero if there is none.
func (d *disk) versionOfBadCopies(h protocol.Hash) protocol.Version {
	v, _ := d.findQuarantined(h)
	if _, found := d.halfMoved.Load(h); found {
		return v.Max(d.highestSeen())
	}
	return v
}

// removeQuarantined removes all copies of h from quarantine durably.
func (d *disk) removeQuarantined(h protocol.Hash) error {
	entries, err := d.fs.ReadDir(dirQuarantine)
	if err != nil {
		return d.wrapError("list "+dirQuarantine, err)
	}
	prefix := d.names.Encrypt(h).String() + "-"
	for _, e := range entries {
		if !strings.HasPrefix(e.Name, prefix) {
			continue
		}
		if err := d.fs.Remove(dirQuarantine + "/" + e.Name); err != nil && !durable.IsAbsent(err) {
			return d.wrapWriteError("remove", err)
		}
	}
	if err := d.syncDir(dirQuarantine); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.quarantined, h)
	return nil
}
