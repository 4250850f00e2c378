// Package links turns the results of calls between two servers into the state of their link. It has the one rule by
// which all servers do that, and it is pure: it counts calls, and reads no clock.
//
// One failed call means little, because the peer may be restarting. A link that loses a share of its packets passes some
// calls, so failures are counted in a series, which only several good calls in a row end.
package links

import "github.com/ashlar/ashlar/protocol/pb"

const (
	// brokenAfter is how many calls in a row must fail, or be late, before the link counts as broken, or as slow.
	brokenAfter = 2
	// LastingAfter is how many failures make a series lasting, and how many good calls in a row end it.
	LastingAfter = 4
)

// Row is what a server knows about its link to one peer. The zero Row is a link that works.
type Row struct {
	// Reason is the result of the last call.
	Reason pb.Link_Reason
	// Failures counts the failed calls of the current series.
	Failures uint8
	// Streak counts the last calls that had the same kind of result: good, late or failed. Both counts stop at LastingAfter.
	Streak uint8
}

// Record returns the row after one more call. The reason NONE stands for success.
func (r Row) Record(reason pb.Link_Reason) Row {
	next := Row{Reason: reason, Failures: r.Failures, Streak: 1}
	if stateFor(reason) == stateFor(r.Reason) {
		next.Streak = min(r.Streak+1, LastingAfter)
	}
	// A refused connection shows a stopped peer, and says nothing about the link.
	hasRestarted := r.Reason == pb.Link_REFUSED
	switch {
	case next.HasFailed():
		next.Failures = min(r.Failures+1, LastingAfter)
	case next.Streak == LastingAfter, hasRestarted:
		next.Failures = 0
	}
	return next
}

func stateFor(reason pb.Link_Reason) pb.Link_State {
	switch reason {
	case pb.Link_NONE:
		return pb.Link_WORKS
	case pb.Link_LATE:
		return pb.Link_SLOW
	default:
		return pb.Link_BROKEN
	}
}

// State returns the state that is reported to operators.
func (r Row) State() pb.Link_State {
	if r.Streak < brokenAfter {
		return pb.Link_WORKS
	}
	return stateFor(r.Reason)
}

// HasFailed reports whether the last call has failed.
func (r Row) HasFailed() bool { return stateFor(r.Reason) == pb.Link_BROKEN }

// IsSteady reports whether no series of failures is under way.
func (r Row) IsSteady() bool { return r.Failures == 0 }

// IsLasting reports whether calls keep failing, although some may pass.
func (r Row) IsLasting() bool { return r.Failures >= LastingAfter }
