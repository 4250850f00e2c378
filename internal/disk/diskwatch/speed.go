package diskwatch

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// slowRead and slowSync are the latencies above which an operation is late. They are many times those of a healthy
	// hard disk.
	slowRead = 250 * time.Millisecond
	slowSync = 500 * time.Millisecond
	// Each late measurement adds one to a score, and each quick one subtracts one. The disk is slow from when the score
	// reaches slowScore until it falls to 0.
	slowScore    = 4
	measurePause = 500 * time.Millisecond
	// A measurement waits behind the disk's other work. So after suspectEvery it only starts a probe, and after
	// slowAtOnce it makes the disk slow, but not hung.
	suspectEvery = 10 * time.Second
	slowAtOnce   = 30 * time.Second

	// The time that a healthy hard disk needs for an operation, and for each MiB. Quicker operations came from memory.
	usualSeek  = 10 * time.Millisecond
	usualMiB   = 10 * time.Millisecond
	fromMemory = 2 * time.Millisecond
)

// speed is what is known about the operations on blocks.
type speed struct {
	// begun and ended count operations. work is the time that a healthy hard disk would have needed for them.
	begun, ended, work atomic.Int64
	// spentUs is the sum of the latencies of the ended operations, in microseconds.
	spentUs atomic.Uint64
	// lateRead and lateSync are set after a late operation, to start measurements.
	lateRead, lateSync atomic.Bool
	// measuring is when the current measurement began; nil between two.
	measuring atomic.Pointer[time.Time]
	// slow is the duration of the last late measurement; 0 unless the disk is slow.
	slow atomic.Int64
}

// Begin records the start of an operation. Its result is for EndRead or EndSync.
func (w *Watcher) Begin() time.Time {
	w.begun.Add(1)
	return time.Now()
}

// EndRead records the end of a read of size bytes.
func (w *Watcher) EndRead(begun time.Time, size int) {
	if w.end(begun, size) > slowRead {
		w.lateRead.Store(true)
	}
}

// EndSync records the end of a durable write of size bytes.
func (w *Watcher) EndSync(begun time.Time, size int) {
	if w.end(begun, size) > slowSync {
		w.lateSync.Store(true)
	}
}

func (w *Watcher) end(begun time.Time, size int) time.Duration {
	w.ended.Add(1)
	took := time.Since(begun)
	w.spentUs.Add(uint64(took.Microseconds()))
	if took > fromMemory {
		w.work.Add(int64(usualSeek + usualMiB*time.Duration(size)>>20))
	}
	return took
}

// CountRunning returns the number of operations that have not ended.
func (w *Watcher) CountRunning() int64 { return w.begun.Load() - w.ended.Load() }

// CountEnded returns the number of the other operations, and the sum of their latencies in microseconds.
func (w *Watcher) CountEnded() (operations, spentUs uint64) {
	return uint64(w.ended.Load()), w.spentUs.Load()
}

// Delay returns how long an operation takes if the disk is slow or hangs, and otherwise 0. A disk that the store has given up
// delays nothing.
func (w *Watcher) Delay() time.Duration {
	if w.hasFailed.Load() {
		return 0
	}
	if stalled := w.Stalled(); stalled > HungAfter {
		return stalled
	}
	if begun := w.measuring.Load(); begun != nil && time.Since(*begun) > slowAtOnce {
		return time.Since(*begun)
	}
	return time.Duration(w.slow.Load())
}

// Gauge measures a disk.
type Gauge struct {
	// Read reads from the device, and returns how long that took. Sync makes a small write durable. Both leave errors to
	// the operations that depend on a result.
	Read func() time.Duration
	Sync func()
	// Changed is called when the disk becomes slow, and with 0 when that ends.
	Changed func(delay time.Duration)
}

// Watch measures the disk after each late operation, until ctx is done.
func (w *Watcher) Watch(ctx context.Context, g Gauge) {
	defer w.slow.Store(0)
	for {
		ended, begun := w.ended.Load(), w.begun.Load()
		counted := time.Now()
		if !sleep.ToTick(ctx, 2*measurePause) {
			return
		}
		hasNoProgress := begun > ended && w.ended.Load() == ended
		if hasNoProgress && time.Since(counted) >= measurePause { // An operation hangs, so it cannot tell that it is late.
			w.lateSync.Store(true)
		}
		if w.lateRead.Load() || w.lateSync.Load() {
			w.measureUntilQuick(ctx, g)
			w.lateRead.Store(false)
			w.lateSync.Store(false)
		}
	}
}

func (w *Watcher) measureUntilQuick(ctx context.Context, g Gauge) {
	for score := 0; ; {
		late := w.measure(ctx, g)
		if late > 0 {
			score = min(score+1, slowScore)
		} else {
			score--
		}
		if score == slowScore && w.slow.Swap(int64(late)) == 0 {
			g.Changed(late)
		}
		if score <= 0 {
			if w.slow.Swap(0) != 0 {
				g.Changed(0)
			}
			return
		}
		if !sleep.For(ctx, measurePause) {
			return
		}
	}
}

// measure returns how long a read or a sync has taken, if that is too long and other work does not explain it. Otherwise it
// returns 0.
func (w *Watcher) measure(ctx context.Context, g Gauge) time.Duration {
	first, work := time.Now(), w.work.Load()
	w.measuring.Store(&first)
	defer w.measuring.Store(nil)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		for sleep.For(ctx, suspectEvery) {
			w.Suspect()
		}
	}()

	took, limit := g.Read(), slowRead
	if took <= limit && w.lateSync.Load() {
		begun := time.Now()
		g.Sync()
		took, limit = time.Since(begun), slowSync
	}
	isBusy := time.Duration(w.work.Load()-work) > time.Since(first)/3
	if took <= limit || isBusy {
		return 0
	}
	return took
}
