package machine

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// diskTimeout is how long the machine waits for one disk if it can continue with the others.
	diskTimeout = 3 * time.Second
	// noTimeout is the limit of a call that no other disk can serve.
	noTimeout time.Duration = math.MaxInt64
)

// diskList has the disks in use. After the start, its writers hold Machine.changing. It is empty while a machine waits
// for the replacement of its only disk.
type diskList struct{ list atomic.Pointer[[]*disk] }

// all returns a slice that never changes.
func (l *diskList) all() []*disk {
	if list := l.list.Load(); list != nil {
		return *list
	}
	return nil
}

func (l *diskList) set(disks []*disk) { l.list.Store(&disks) }

// readDisks calls read for each disk, in parallel. Once a call has succeeded, it does not wait for disks that hang.
func readDisks[T any](disks []*disk, read func(*disk) (T, error)) []hung.Result[T] {
	var guards []*hung.Guard
	for _, d := range disks {
		guards = append(guards, &d.reads)
	}
	return hung.Each(guards, diskTimeout, func(i int) (T, error) { return read(disks[i]) })
}

// onEachDisk calls write for each disk that is still mounted at its folder, in parallel. It fails if no call succeeds.
// Once one has, it does not wait for disks that hang, so write may outlast it.
func (m *Machine) onEachDisk(write func(*disk) error) (failed error) {
	disks := m.disks.all()
	var guards []*hung.Guard
	for _, d := range disks {
		guards = append(guards, &d.writes)
	}
	for _, r := range hung.Each(guards, diskTimeout, func(i int) (struct{}, error) {
		return struct{}{}, disks[i].use(func() error { return write(disks[i]) })
	}) {
		if r.Err == nil {
			return nil
		}
		failed = cmp.Or(failed, r.Err)
	}
	return failed
}

// write calls fn after the machine's earlier writes to the disk, if that is still mounted at its folder.
func (d *disk) write(limit time.Duration, fn func() error) error {
	return d.writes.Do(limit, func() error { return d.use(fn) })
}

// stalled returns how long the disk has left an operation of the machine without a response.
func (d *disk) stalled() time.Duration { return max(d.reads.Busy(), d.writes.Busy(), d.checks.Busy()) }

func (d *disk) responds() bool { return d.stalled() < diskTimeout }

// findFailure returns the error of check. A hung disk has not failed: its roles could not close their files, and they
// continue by themselves when it responds.
func (d *disk) findFailure(check func() error) error {
	if err := d.checks.Do(diskTimeout, check); !isHung(err) {
		return err
	}
	return nil
}

func isHung(err error) bool { return errors.Is(err, hung.ErrNoResponse) }

func errHung(path string) error {
	return protocol.Errorf(protocol.Disk, "%s: %w; check its connection and the kernel's log", path, hung.ErrNoResponse)
}

// awaitAtMost runs fn, and reports whether it has returned within limit.
func awaitAtMost(limit time.Duration, fn func()) bool {
	return new(hung.Guard).Do(limit, func() error { fn(); return nil }) == nil
}

// useDisk adds d to the disks in use.
func (m *Machine) useDisk(d *disk) {
	m.disks.set(append(slices.Clone(m.disks.all()), d))
}
