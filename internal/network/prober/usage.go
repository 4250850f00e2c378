package prober

import "time"

// busyBacklog is by how many events a burst must exceed a trickle. One upload can make several.
const busyBacklog = 6

// Usage tells a busy server from one with a trickle of work. Frequent large probes are worth their cost only beside real
// traffic: after each write of a trickle, they would be most of what the server sends. The zero Usage is ready, and not safe
// for concurrent use.
type Usage struct {
	// drained is when a trickle would have brought all events so far.
	drained time.Time
}

// Add counts events, such as log entries or requests. It reports whether they have lately come faster than one per pace.
func (u *Usage) Add(events uint64, pace time.Duration, now time.Time) (isBusy bool) {
	backlog := max(u.drained.Sub(now), 0) + time.Duration(min(events, busyBacklog+1))*pace
	u.drained = now.Add(min(backlog, busyBacklog*pace))
	return backlog > busyBacklog*pace
}
