package store

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/protocol"
)

// A node keeps running with the disks that it has. A disk is missing if the other disks' identity files list it and it
// is not found. Its contents are unknown. So until an operator removes it (ForgetDisk), a delete or verify must not
// report that a block does not exist. A disk that fails while the node runs is retired: it is treated like a missing
// disk, except that blocks that can still be read from it are served.

// MissingDisk is a disk that belongs to this node and was not found.
type MissingDisk struct {
	ID protocol.ID
	// Why is a human-readable description of what was found in place of the disk.
	Why string
}

// MissingDisks lists the disks that this node runs without, by id.
func (s *Store) MissingDisks() []MissingDisk {
	if m := s.missing.Load(); m != nil {
		return *m
	}
	return nil
}

// errElsewhere marks errors about blocks that may be on a missing disk and are on no other.
var errElsewhere = errors.New("the block's presence is not known until the disk is back or forgotten")

// MayBeOnMissingDisk reports whether err means that no working disk has the block, but a
// missing or retired one may have it.
func MayBeOnMissingDisk(err error) bool { return errors.Is(err, errElsewhere) }

// CheckNoDiskMissing returns a Disk error while a disk of this node is missing or retired.
// A block that is on no other disk may be on that one.
func (s *Store) CheckNoDiskMissing() error {
	if m := s.MissingDisks(); len(m) > 0 {
		return protocol.Errorf(protocol.Disk, "disk %s of this node is missing and may hold it: %w", m[0].ID, errElsewhere)
	}
	for _, d := range s.disks {
		if d.retired.Load() {
			return protocol.Errorf(protocol.Disk, "disk %s of this node has failed and may hold it: %w", d.id(), errElsewhere)
		}
	}
	return nil
}

// DiskFailures returns a channel that receives a value when a disk has failed. If
// CanRetireDisks returns true then, the node should register again without the disk,
// because its copies have to be made again elsewhere.
func (s *Store) DiskFailures() <-chan struct{} { return s.failed }

// CanRetireDisks reports whether one of the node's registered disks has failed while another still works.
func (s *Store) CanRetireDisks() bool {
	some, left := false, false
	for _, d := range s.disks {
		works := d.checkUsable() == nil
		some, left = some || !works && !d.retired.Load(), left || works
	}
	return some && left
}

// RetireFailedDisks removes failed disks from the node's next registration, if another disk
// works. It is called between EndRegistration and SetRegistration.
func (s *Store) RetireFailedDisks() {
	if !s.CanRetireDisks() {
		return
	}
	for _, d := range s.disks {
		if d.checkUsable() != nil {
			d.retired.Store(true)
		}
	}
}

// ForgetDisk removes a missing disk from the node, because an operator says that it will not return. From then on, the
// node treats the disk's blocks as if they had never existed. The identity files of all other disks are rewritten. The
// errors are NotFound for an unknown disk, PreconditionFailed for one that works, and Disk.
func (s *Store) ForgetDisk(id protocol.ID) error {
	s.adopting.Lock()
	defer s.adopting.Unlock()
	s.gate.RLock()
	defer s.gate.RUnlock()
	if s.closed {
		return protocol.Errorf(protocol.Unavailable, "the store is closed")
	}
	missing := slices.Clone(s.MissingDisks())
	at := slices.IndexFunc(missing, func(m MissingDisk) bool { return m.ID == id })
	if at < 0 {
		return s.explainForgetRefusal(id)
	}
	if err := s.unlistOnAllDisks(id); err != nil {
		return err
	}
	missing = slices.Delete(missing, at, at+1)
	s.missing.Store(&missing)
	s.log.Warn("disk forgotten", "disk", id)
	return nil
}

// unlistOnAllDisks takes a disk out of the markers of the registered disks.
func (s *Store) unlistOnAllDisks(id protocol.ID) error {
	for _, d := range s.disks {
		if d.retired.Load() {
			continue
		}
		if err := d.unlistDisk(id); err != nil {
			return err
		}
	}
	return nil
}

func (d *disk) unlistDisk(id protocol.ID) error {
	d.marking.Lock()
	defer d.marking.Unlock()
	m := d.currentMarker()
	m.Disks = slices.DeleteFunc(slices.Clone(m.Disks), func(other protocol.ID) bool { return other == id })
	return d.writeMarker(m)
}

func (s *Store) explainForgetRefusal(id protocol.ID) error {
	for _, d := range s.disks {
		switch {
		case d.id() != id:
		case d.checkUsable() != nil:
			return protocol.Errorf(protocol.PreconditionFailed,
				"disk %s (%s) has failed, and what can be read of it is still served; if no disk of this node works, stop it and run `ashlar disk forget --node N`", id, d.path)
		default:
			return protocol.Errorf(protocol.PreconditionFailed, "disk %s (%s) works; only one that is missing can be forgotten", id, d.path)
		}
	}
	return protocol.Errorf(protocol.NotFound, "disk %s is not a missing disk of this node", id)
}

// continueWithout drops a disk that fails during Open, if the node has another formatted disk. It returns err if there
// is no other one, or if err is not a disk failure, as when the disk belongs to another node or another process has
// locked it.
func (s *Store) continueWithout(d *disk, err error) error {
	if protocol.KindOf(err) != protocol.Disk || durable.IsLocked(err) ||
		!slices.ContainsFunc(s.disks, func(o *disk) bool { return o != d && o.isFormatted() }) {
		return err
	}
	s.log.Error("data folder does not work; the node runs with its other disks", "path", d.path, "err", err)
	s.aside = append(s.aside, fmt.Sprintf("%s does not work (%v)", d.path, err))
	s.disks = slices.DeleteFunc(slices.Clone(s.disks), func(o *disk) bool { return o == d })
	if d.isFormatted() {
		s.addMissing(d.id(), fmt.Sprintf("%s does not work: %v", d.path, err))
	}
	// The error that matters was logged above.
	_ = d.closeFiles()
	return nil
}

// addMissing adds a disk to the missing ones.
func (s *Store) addMissing(id protocol.ID, why string) {
	missing := append(slices.Clone(s.MissingDisks()), MissingDisk{ID: id, Why: why})
	slices.SortFunc(missing, func(a, b MissingDisk) int { return strings.Compare(a.ID.String(), b.ID.String()) })
	s.missing.Store(&missing)
}

// noteMissingDisks ignores unformatted folders while a disk is missing. Any of them may be the mount point of the
// missing disk, so nothing is written to them. If format is true, an operator has confirmed that they are new disks.
func (s *Store) noteMissingDisks(missing []protocol.ID, format bool) {
	if len(missing) == 0 {
		return
	}
	if !format {
		s.disks = slices.DeleteFunc(slices.Clone(s.disks), func(d *disk) bool {
			if d.isFormatted() {
				return false
			}
			s.aside = append(s.aside, d.path+" is empty or absent: not mounted?")
			_ = d.closeFiles()
			return true
		})
	}
	why := "it is in none of the --data folders"
	if len(s.aside) > 0 {
		why = strings.Join(s.aside, "; ")
	}
	for _, id := range missing {
		s.addMissing(id, why)
		s.log.Error("disk is missing; the node runs with its other disks, and blocks of this one are rebuilt elsewhere. Mount it; or, if it will not return, run `ashlar disk forget`, and mount an empty disk in its place",
			"disk", id, "found", why)
	}
}
