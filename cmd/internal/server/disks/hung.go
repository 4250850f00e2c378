package disks

import (
	"cmp"
	"errors"
	"math"
	"os"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/disk/diskwatch"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/protocol"
)

// A call to a disk that hangs cannot be interrupted. So the machine's own I/O runs in the guards of that disk, and the
// caller stops waiting after a time. The call itself goes on, and later calls queue behind it.

const (
	// Timeout is how long the machine waits for one disk if it can continue with the others.
	Timeout = 3 * time.Second
	// noTimeout is the limit of a call that no other disk can serve.
	noTimeout time.Duration = math.MaxInt64
)

// ReadEach calls read for each disk, in parallel. Once a call has succeeded, it does not wait for disks that hang.
func ReadEach[T any](disks []*Disk, read func(*Disk) (T, error)) []hung.Result[T] {
	var guards []*hung.Guard
	for _, d := range disks {
		guards = append(guards, &d.Reads)
	}
	return hung.Each(guards, Timeout, func(i int) (T, error) { return read(disks[i]) })
}

// WriteEach calls write for each disk that is still mounted at its folder, in parallel. It fails if no call succeeds.
// Once one has, it does not wait for disks that hang, so write may outlast it.
func (s *Set) WriteEach(write func(*Disk) error) (first error) {
	all := s.All()
	var guards []*hung.Guard
	for _, d := range all {
		guards = append(guards, &d.Writes)
	}
	results := hung.Each(guards, Timeout, func(i int) (struct{}, error) {
		d := all[i]
		return struct{}{}, d.Use(func() error { return write(d) })
	})
	for _, r := range results {
		if r.Err == nil {
			return nil
		}
		first = cmp.Or(first, r.Err)
	}
	return first
}

// write calls fn after the machine's earlier writes to the disk, if that is still mounted at its folder.
func (d *Disk) write(limit time.Duration, fn func() error) error {
	return d.Writes.Do(limit, func() error { return d.Use(fn) })
}

// Hangs reports whether the disk counts as hung.
func (d *Disk) Hangs() bool { return d.State() == diskwatch.Hung }

// Responds reports whether no operation has waited for the disk for as long as Timeout.
func (d *Disk) Responds() bool { return d.Stalled() < Timeout }

// FindFailure returns the error of check. A hung disk does not end its roles: they could not close their files, and
// they continue by themselves when it responds.
func (d *Disk) FindFailure(check func() error) error {
	err := d.Checks.Do(Timeout, check)
	if IsHung(err) {
		return nil
	}
	return err
}

// IsHung reports whether err means that a disk has not responded in time.
func IsHung(err error) bool { return errors.Is(err, hung.ErrNoResponse) }

// NewHungError returns the error for a disk at path that does not respond.
func NewHungError(path string) error {
	return protocol.Errorf(protocol.Disk, "%s: %w; check its connection and the kernel's log", path, hung.ErrNoResponse)
}

// AwaitAtMost runs fn, and reports whether it has returned within limit.
func AwaitAtMost(limit time.Duration, fn func()) bool {
	err := new(hung.Guard).Do(limit, func() error {
		fn()
		return nil
	})
	return err == nil
}

// requestProbe is the probe of the disk's watcher. It makes RefreshMarker write to the disk, in the order of the records.
func (d *Disk) requestProbe() { d.revision.Store(0) }

// Touch reaches the device past the page cache. It changes only the folder's access time.
func (d *Disk) Touch() error {
	return errors.Join(os.Chtimes(d.Path, time.Now(), time.Time{}), durablefile.SyncDir(d.Path))
}

// ListResponding returns the paths of the disks in use that respond.
func (s *Set) ListResponding() (paths []string) {
	for _, d := range s.All() {
		if d.Responds() {
			paths = append(paths, d.Path)
		}
	}
	return paths
}

// AllHang reports whether no data disk responds. It does no I/O.
func (s *Set) AllHang() bool {
	data := s.DataDisks()
	return len(data) > 0 && !slices.ContainsFunc(data, func(d *Disk) bool { return !d.Hangs() })
}
