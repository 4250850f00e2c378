package scrub

import (
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/pacing/yield"
)

const (
	// busyShare is how long a job pauses on a busy node, as a multiple of the time of its last read.
	busyShare = 11
	// maxBusyRest bounds the scrub's pause on a busy node. The pause is a multiple of the last read's duration, and a
	// single read may hang for a long time.
	maxBusyRest = 10 * time.Second
	// A job that is behind schedule by the period divided by lateDivisor no longer yields to clients.
	lateDivisor = 10
	// An idle node works ahead of schedule, by up to the period divided by aheadDivisor. Its disk can then spin down
	// for as long.
	aheadDivisor = 28
	// idleAfter is how long a node must have had no request, and the disk no new block, to count as idle.
	idleAfter = 10 * time.Minute
)

// load is the level of client traffic on a node.
type load int

const (
	idle load = iota
	light
	busy
)

// pacer is the scrub's throttle: it decides how long a job pauses after each file. It reads no clock.
type pacer struct {
	// period is the time in which every file must be verified, and rate the planned bytes per second.
	period time.Duration
	rate   int64
	// due is when the next file is scheduled to be read.
	due time.Time
}

// plan sets the read rate for the rest of the pass. wall is the current wall-clock time, as the checkpoint uses it, and
// work the cost of the whole disk, in bytes.
func (p *pacer) plan(now, wall time.Time, n *notes, period time.Duration, work int64) {
	begun, length := time.Unix(n.PassBegun, 0), period/4*3
	if last := n.Verified[sections-1]; last != 0 {
		// If the previous scrub pass finished early, the disk's last section is due again earlier than usual, so
		// shorten this pass.
		length = min(length, max(time.Unix(last, 0).Add(period-period/8).Sub(begun), period/8))
	}
	p.period, p.rate = period, min(max(work/max(int64(length/time.Second), 1), minRate), maxRate)
	if p.due.IsZero() {
		p.due = now
	}
	// Account for time in which the scrub did not run: if the pass is behind its plan, move the due time back so that
	// it catches up.
	if planned := now.Add(max(begun.Sub(wall), -period) + length/store.Folders*time.Duration(n.Next)); planned.Before(p.due) {
		p.due = planned
	}
}

// restAfter returns the pause after a file of this size.
func (p *pacer) restAfter(now time.Time, size int64, took time.Duration, users load, hurried bool) time.Duration {
	work := time.Duration(size+fileCost) * time.Second
	step, least := work/time.Duration(p.rate), max(work/maxRate-took, 0)
	p.due = p.due.Add(step)
	ahead, most := p.due.Sub(now), p.period/aheadDivisor
	switch {
	case hurried && users == busy:
		return max(least, took*yield.RestShare)
	case hurried:
		return max(least, took)
	case users == idle && ahead < most:
		return least
	case users == busy && ahead > -p.period/lateDivisor:
		least = max(least, min(took*busyShare, maxBusyRest))
	case users == busy:
		least = max(least, step/2-took)
	}
	return max(least, ahead)
}
