// Package diskwatch decides the state of one disk, for all parts of a process that use it.
//
// A healthy disk is late too while it spins up or has a long queue. So a late call decides nothing: it only starts a
// probe. If a small probe does not return, the disk hangs. If several are late, and its load does not explain that, it is
// slow (speed.go). An idle disk is never probed, so it can spin down.
//
// What follows from a state is up to each user. A blockserver with several disks abandons its calls to a hung one, which
// has failed from then on. `ashlar server` waits until it responds. The Raft log has a shorter limit of its own, because a
// leader must give way long before its disk counts as hung.
//
// Invariants, by name:
//   - No I/O to know: reading the state never waits for the disk.
//   - No state decides about data: a disk that is called hung or slow keeps its copies.
package diskwatch

import (
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/disk/hung"
)

// HungAfter is when a disk without a response counts as hung. It is longer than a disk takes to spin up.
const HungAfter = 20 * time.Second

// State says whether a disk can be used.
type State int32

const (
	// Works means that nothing is known against the disk.
	Works State = iota
	// Slow means that it works, but should be used last.
	Slow
	// Hung means that a small call has not returned for HungAfter. It ends when that call returns.
	Hung
	// Failed means that it has returned an error after which it cannot be trusted.
	Failed
	// Absent means that it is no longer mounted at its folder.
	Absent
)

// IsUsable reports whether the disk serves calls.
func (s State) IsUsable() bool { return s == Works || s == Slow }

// Watcher has what is known about one disk. Its zero value is ready, and it is safe for concurrent use.
type Watcher struct {
	// Reads, Writes and Checks run small calls whose callers can give up. Each such call is a probe too.
	Reads, Writes, Checks hung.Guard

	probe atomic.Pointer[func()]
	// mount is the State of the last look at the folder, and hasFailed comes from the store.
	mount     atomic.Int32
	hasFailed atomic.Bool
	speed
}

// State returns the state of the disk. A hang comes first, because nothing can be closed or unmounted while it lasts.
func (w *Watcher) State() State {
	switch mount := State(w.mount.Load()); {
	case w.Stalled() > HungAfter:
		return Hung
	case mount != Works:
		return mount
	case w.hasFailed.Load():
		return Failed
	case w.Delay() > 0:
		return Slow
	}
	return Works
}

// Stalled returns how long the disk has left a small call without a response.
func (w *Watcher) Stalled() time.Duration {
	return max(w.Reads.Busy(), w.Writes.Busy(), w.Checks.Busy())
}

// SetProbe says how Suspect reaches the device. The page cache may serve all other reads of a disk that hangs.
func (w *Watcher) SetProbe(probe func()) { w.probe.Store(&probe) }

// Suspect starts a probe, unless a small write is pending already. It does not wait.
func (w *Watcher) Suspect() {
	if probe := w.probe.Load(); probe != nil {
		_ = w.Writes.Do(0, func() error {
			(*probe)()
			return nil
		})
	}
}

// SetMount records what a look at the folder has found: Works, Failed or Absent.
func (w *Watcher) SetMount(found State) { w.mount.Store(int32(found)) }

// SetFailed records that the store has given up the disk, or has opened it again.
func (w *Watcher) SetFailed(hasFailed bool) { w.hasFailed.Store(hasFailed) }
