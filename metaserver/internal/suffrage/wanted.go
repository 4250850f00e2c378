package suffrage

import "slices"

// Wanted returns how many metaservers the machine with this label should run: 0, 1 or Seats. A machine that runs more
// must leave them running, because only the leader removes members (see Next).
func Wanted(members []Member, label string) int {
	g := groupOf(members)
	at := g.find(label)
	switch {
	case at == 0 && count(g, machine.votes) < Seats && (len(g) == 1 || g[0].voters() > g[1].voters()):
		return Seats
	case at >= 0:
		return 1
	// Run a metaserver if fewer than Seats machines have one.
	case count(g, machine.holdsSeat) < Seats:
		return 1
	}
	return 0
}

// holdsSeat reports whether the machine has a reachable member, or a voter that is not away.
func (m machine) holdsSeat() bool {
	return slices.ContainsFunc(m, func(x Member) bool { return x.Answers || x.Voter && !x.Away })
}
