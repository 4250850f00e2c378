package disks

import (
	"reflect"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/disk/mount"
)

// Update changes the record, and writes it to all working disks. It fails, and changes nothing, if no write succeeds.
func (s *Set) Update(change func(*Record)) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	r, hasChanged := s.makeNextRecord(change)
	if !hasChanged {
		return nil
	}
	err := s.writeMarkers(r)
	if err != nil {
		return err
	}
	s.keepRecord(r)
	return nil
}

// Rewrite is Update for a start or a new disk. It also writes a record that has not changed, and it tolerates disks
// that can only be read: a machine must start on full disks, and on a read-only disk that is mounted elsewhere now.
func (s *Set) Rewrite(change func(*Record)) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	r, hasChanged := s.makeNextRecord(change)
	err := s.writeMarkers(r)
	if err != nil && hasChanged && !durable.IsReadOnly(err) {
		return err
	}
	s.keepRecord(r)
	return nil
}

// updateOn is like Update, but fails unless the change is written to each of the required disks that is not nil.
func (s *Set) updateOn(change func(*Record), required ...*Disk) error {
	err := s.Update(change)
	if err != nil {
		return err
	}
	s.saving.Lock()
	defer s.saving.Unlock()
	for _, d := range required {
		if d == nil {
			continue
		}
		err = d.write(noTimeout, func() error { return d.writeMarker(s.Record()) })
		if err != nil {
			return err
		}
	}
	return nil
}

// Amend changes the record in memory only, while the machine starts. Rewrite writes it.
func (s *Set) Amend(change func(*Record)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.record)
}

// RefreshMarker writes the record to a disk that has missed a change. After a failure, the next call tries again.
func (s *Set) RefreshMarker(d *Disk) {
	if !s.saving.TryLock() { // its holder may wait for the only disk
		return
	}
	defer s.saving.Unlock()
	r := s.Record()
	if d.revision.Load() < r.Revision && !d.IsReplaced() {
		_ = d.write(Timeout, func() error { return d.writeMarker(r) })
	}
}

// makeNextRecord returns a changed copy of the record. The caller holds s.saving.
func (s *Set) makeNextRecord(change func(*Record)) (next Record, hasChanged bool) {
	before := s.Record()
	next = before.Clone()
	change(&next)
	if reflect.DeepEqual(next, before) {
		return next, false
	}
	next.Revision++
	return next, true
}

func (s *Set) writeMarkers(r Record) error {
	return s.WriteEach(func(d *Disk) error { return d.writeMarker(r) })
}

// keepRecord makes r the record, and saves its extra copy. The caller holds s.saving.
func (s *Set) keepRecord(r Record) {
	s.mu.Lock()
	s.record = r
	s.mu.Unlock()
	var written []string
	for _, d := range s.All() {
		if d.revision.Load() > 0 {
			written = append(written, d.ID)
		}
	}
	err := r.remember(s.cfg.Memory, written)
	if err != nil {
		s.warnsOfMemory.Do(func() {
			s.log.Warn("the list of disks is kept only on the disks; if all are unmounted at a start, only "+
				mount.Table+" and other machines prevent a new cluster", "error", err)
		})
	}
}
