package upgrade

import "time"

const (
	// weekMs is how long all servers run the new release before the upgrade is finalized without a command.
	weekMs = int64(7 * 24 * time.Hour / time.Millisecond)
	// checkEveryMs is how often the leader confirms a running week. A leader of the previous release counts time too, but
	// confirms nothing. So after maxUncheckedMs the cluster must have gone back, and the week begins again.
	checkEveryMs   = int64(time.Hour / time.Millisecond)
	maxUncheckedMs = checkEveryMs + int64(10*time.Minute/time.Millisecond)
)

// TimeLeft returns what is left of the week at the counted time nowMs, and whether the week has begun.
func (r Record) TimeLeft(nowMs int64) (ms int64, hasBegun bool) {
	return max(r.DueMs-nowMs, 0), r.DueMs != 0 && nowMs-r.CheckedMs <= maxUncheckedMs
}

// Advance returns what the record must be at the counted time nowMs. A server that does not respond keeps the week from
// beginning and from ending, but does not interrupt it.
func (r Record) Advance(nowMs int64, s Survey) Record {
	left, hasBegun := r.TimeLeft(nowMs)
	switch {
	case r.Held || r.Finalizing:
	case len(s.Outdated) > 0, !hasBegun && len(s.Silent) > 0:
		return Record{}
	case !hasBegun:
		return Record{DueMs: nowMs + weekMs, CheckedMs: nowMs}
	case left == 0 && len(s.Silent) == 0:
		return Record{Finalizing: true}
	case nowMs-r.CheckedMs >= checkEveryMs:
		r.CheckedMs = nowMs
	}
	return r
}
