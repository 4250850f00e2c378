package store

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/sleep"
)

// A failing disk often returns no errors and just becomes very slow. A healthy disk is also slow while it spins up or
// has a long queue. So one slow operation only starts a series of latency probes, which decide whether the disk is
// marked as slow. An idle disk is never probed.
const (
	// slowRead and slowSync are the latencies above which an operation counts as slow. They are many times those of a
	// healthy hard disk.
	slowRead = 250 * time.Millisecond
	slowSync = 500 * time.Millisecond
	// Each slow probe adds one to a score, and each fast one subtracts one. The disk counts as slow from when the score
	// reaches slowScore until it falls to 0.
	slowScore  = 4
	probePause = 500 * time.Millisecond
	// hungAfter is longer than a disk takes to spin up. A probe that takes this long is enough to mark the disk as
	// slow.
	hungAfter = 30 * time.Second
	// maxProbed is the size of the largest file that a probe reads.
	maxProbed = 9 << 20

	// The time that a healthy hard disk needs for an operation, and for each MiB. Quicker operations came from memory.
	usualSeek  = 10 * time.Millisecond
	usualMiB   = 10 * time.Millisecond
	fromMemory = 2 * time.Millisecond
)

// latency is what is known about the speed of a disk.
type latency struct {
	// begun and ended count operations. work is the time that a healthy hard disk would have needed for them.
	begun, ended, work atomic.Int64
	// spentUs is the sum of the latencies of the ended operations, in microseconds.
	spentUs atomic.Uint64
	// lateRead and lateSync are set after a slow operation, to trigger probes.
	lateRead, lateSync atomic.Bool
	// probing is when the current probe began; nil between two.
	probing atomic.Pointer[time.Time]
	// slow is the duration of the last probe that exceeded its threshold; 0 unless the disk is marked as slow.
	slow atomic.Int64
}

func (l *latency) begin() time.Time {
	l.begun.Add(1)
	return time.Now()
}

func (l *latency) countRunning() int64 { return l.begun.Load() - l.ended.Load() }

func (l *latency) endRead(begun time.Time, size int) {
	if l.end(begun, size) > slowRead {
		l.lateRead.Store(true)
	}
}

func (l *latency) endSync(begun time.Time, size int) {
	if l.end(begun, size) > slowSync {
		l.lateSync.Store(true)
	}
}

func (l *latency) end(begun time.Time, size int) time.Duration {
	l.ended.Add(1)
	took := time.Since(begun)
	l.spentUs.Add(uint64(took.Microseconds()))
	if took > fromMemory {
		l.work.Add(int64(usualSeek + usualMiB*time.Duration(size)>>20))
	}
	return took
}

// delay returns how long an operation takes if the disk is slow, and otherwise 0.
func (l *latency) delay() time.Duration {
	if begun := l.probing.Load(); begun != nil && time.Since(*begun) > hungAfter {
		return time.Since(*begun)
	}
	return time.Duration(l.slow.Load())
}

// WatchLatency keeps DiskState.Slow of a disk up to date, until ctx is done.
func (s *Store) WatchLatency(ctx context.Context, disk int) {
	d := s.disks[disk]
	l := &d.latency
	for {
		ended, begun := l.ended.Load(), l.begun.Load()
		if !sleep.For(ctx, 2*probePause) {
			return
		}
		if begun > ended && l.ended.Load() == ended { // An operation hangs, so it cannot tell that it is late.
			l.lateSync.Store(true)
		}
		if l.lateRead.Load() || l.lateSync.Load() {
			s.probeUntilQuick(ctx, d)
			l.lateRead.Store(false)
			l.lateSync.Store(false)
		}
	}
}

func (s *Store) probeUntilQuick(ctx context.Context, d *disk) {
	for score := 0; ; {
		late := s.probeLatency(ctx, d)
		if late > 0 {
			score = min(score+1, slowScore)
		} else {
			score--
		}
		if score == slowScore && d.latency.slow.Swap(int64(late)) == 0 {
			d.log.Warn("disk is slow", "path", d.path, "took", late)
		}
		if score <= 0 {
			if d.latency.slow.Swap(0) != 0 && d.checkUsable() == nil {
				d.log.Info("disk is no longer slow", "path", d.path)
			}
			return
		}
		if !sleep.For(ctx, probePause) {
			return
		}
	}
}

// probeLatency returns how long a read or a sync has taken, if that is too long and other work does not explain it.
// Otherwise it returns 0. Errors are left to the operations that depend on a result.
func (s *Store) probeLatency(ctx context.Context, d *disk) (late time.Duration) {
	if d.checkUsable() != nil || s.beginOperation(ctx) != nil {
		return 0
	}
	defer s.endOperation()
	l := &d.latency
	first, work := time.Now(), l.work.Load()
	l.probing.Store(&first)
	defer l.probing.Store(nil)

	name := d.drawFile()
	begun, limit := time.Now(), slowRead
	_, _ = d.fs.ReadPastCache(name, maxProbed, nil)
	if time.Since(begun) <= limit && l.lateSync.Load() {
		begun, limit = time.Now(), slowSync
		if j, err := d.committer.submitWithContext(ctx, false); err == nil {
			_, _ = j.wait(ctx)
		}
	}
	isBusy := time.Duration(l.work.Load()-work) > time.Since(first)/3
	if late = time.Since(begun); late <= limit || isBusy {
		return 0
	}
	return late
}

// drawFile picks a random block file for a latency probe, because the drive's own cache would serve a file that is read
// repeatedly. If it hits an empty folder, it falls back to the disk's identity file.
func (d *disk) drawFile() string {
	name := dirData + "/" + leafDigits(uint16(rand.Uint32()))[:2]
	for range 2 {
		entries, _ := d.fs.ReadDir(name)
		if len(entries) == 0 {
			return nameMarker
		}
		name += "/" + entries[rand.IntN(len(entries))].Name
	}
	if file, err := d.fs.Stat(name); err != nil || file.Size > maxProbed {
		return nameMarker
	}
	return name
}
