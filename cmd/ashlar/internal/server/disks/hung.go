package disks

import (
	"cmp"
	"errors"
	"math"
	"os"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/hung"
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

// HungAfter is when a disk without a response counts as failed. It is longer than a disk takes to spin up.
const HungAfter = 20 * time.Second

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

// Stalled returns how long the disk has left an operation of the machine without a response.
func (d *Disk) Stalled() time.Duration { return max(d.Reads.Busy(), d.Writes.Busy(), d.Checks.Busy()) }

// Responds reports whether no operation has waited for the disk for as long as Timeout.
func (d *Disk) Responds() bool { return d.Stalled() < Timeout }

// FindFailure returns the error of check. A hung disk has not failed: its roles could not close their files, and they
// continue by themselves when it responds.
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

// Probe makes RefreshMarker write to the disk. The page cache may serve all reads of a disk that hangs, but periodic
// writes would keep an idle one from spinning down. So a disk is probed only if one of its roles stalls.
func (d *Disk) Probe() { d.revision.Store(0) }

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
	return len(data) > 0 && !slices.ContainsFunc(data, func(d *Disk) bool { return d.Stalled() <= HungAfter })
}
