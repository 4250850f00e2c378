package suffrage

import "slices"

// countVotersIn counts the voters of a zone that are expected to keep their seats. An unknown zone has none.
func countVotersIn(zone string, members []Member) int {
	return count(members, func(m Member) bool { return m.Voter && !m.Away && !m.Leaving && zone != "" && m.Zone == zone })
}

// hasCrowdedZone reports whether two machines of one zone vote.
func (g group) hasCrowdedZone() bool { return slices.ContainsFunc(g, g.sharesZone) }

// sharesZone reports whether m and another machine of its zone both vote.
func (g group) sharesZone(m machine) bool {
	return m.votes() && m.zone() != "" && count(g, func(other machine) bool { return other.votes() && other.zone() == m.zone() }) > 1
}

// owesSeatTo reports whether a zone has no voter while another one has several. The leader and the machines both ask
// this, so that no machine starts a metaserver that the leader would retire.
func (g group) owesSeatTo(zone string) bool {
	isChosenByOperator := slices.ContainsFunc(g, func(m machine) bool { return m.label() == "" })
	hasSeat := slices.ContainsFunc(g, func(m machine) bool { return m.votes() && m.zone() == zone })
	return zone != "" && !hasSeat && !isChosenByOperator && count(g, machine.votes) == Seats && g.hasCrowdedZone()
}

// seatZone promotes a member of a zone that is owed a seat. The next step retires a voter of the crowded zone.
func (g group) seatZone(members []Member) Step {
	isSteady := func(m Member) bool { return m.Voter && m.Answers && !m.Leaving }
	if count(members, isSteady) != Seats || count(members, func(m Member) bool { return m.Voter }) != Seats {
		return Step{}
	}
	for _, m := range g {
		if m[0].isReady() && g.owesSeatTo(m.zone()) {
			return Step{Promote, m[0].ID}
		}
	}
	return Step{}
}

// wouldGiveMajority reports whether no zone has a majority of the voters, and that of spare would have one after it has
// replaced a voter that is away.
func (g group) wouldGiveMajority(spare machine, members []Member) bool {
	return !g.hasCrowdedZone() && countVotersIn(spare.zone(), members) > 0
}
