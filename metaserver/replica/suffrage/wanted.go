package suffrage

import "slices"

// Wanted returns how many metaservers the machine with this label and zone should run: 0, 1 or Seats. A machine that
// runs more must leave them running, because only the leader removes members (see Next).
func Wanted(members []Member, label, zone string) int {
	g := groupOf(members)
	at := g.find(label)
	// A spare that the leader will not promote must not keep the machines of other zones from offering one.
	holdsSeat := func(m machine) bool {
		isPassedOver := !m.votes() && g.wouldGiveMajority(m, members) && count(g, machine.votes) == Seats
		return m.isPresent() && (!isPassedOver || countVotersIn(zone, members) > 0)
	}
	isZonePresent := slices.ContainsFunc(g, func(m machine) bool { return m.zone() == zone && m.isPresent() })
	switch {
	case at == 0 && count(g, machine.votes) < Seats && (len(g) == 1 || g[0].voters() > g[1].voters()):
		return Seats
	case at >= 0:
		return 1
	// Run a metaserver if fewer than Seats machines have one.
	case count(g, holdsSeat) < Seats:
		return 1
	case g.owesSeatTo(zone) && !isZonePresent:
		return 1
	}
	return 0
}

// isPresent reports whether the machine has a reachable member, or a voter that is not away.
func (m machine) isPresent() bool {
	return slices.ContainsFunc(m, func(x Member) bool { return x.Answers || x.Voter && !x.Away })
}
