package suffrage

import "slices"

// handOver returns the next step that takes the members of leaving machines out of the group. A voter retires after its
// successor was promoted. If one machine has all blocks, it needs no successor: no request works without that machine.
func (g group) handOver(members []Member) Step {
	leavers := slices.DeleteFunc(slices.Concat(g...), func(m Member) bool { return !m.Leaving || !m.Voter })
	staying := slices.DeleteFunc(slices.Clone(g), func(m machine) bool { return m[0].Leaving })
	if len(leavers) == 0 || len(staying) == 0 {
		return Step{}
	}
	seats := Seats
	if len(staying) == 1 && staying[0][0].HasAllBlocks {
		seats = 1
	}
	seated := slices.DeleteFunc(slices.Clone(staying), func(m machine) bool { return !m.votes() || !m[0].isReady() })
	if len(seated) >= seats || len(seated) > 0 && count(members, func(m Member) bool { return m.Voter }) > Seats {
		slices.SortStableFunc(leavers, func(a, b Member) int { return trueFirst(!a.Answers, !b.Answers) })
		switch s := (Step{Retire, leavers[0].ID}); {
		case leavers[0].Leader:
			return Step{Transfer, seated[0][0].ID}
		case seats == 1 && keepsQuorum(s, members) || !g.isWeakenedBy(s, members):
			return s
		}
		return Step{}
	}
	for _, m := range staying {
		s := Step{Promote, m[0].ID}
		if count(staying, machine.votes) < seats && !m.votes() && m[0].isReady() && !g.isWeakenedBy(s, members) {
			return s
		}
	}
	return Step{}
}

// keepsQuorum reports whether a majority of the voters responds after a retirement.
func keepsQuorum(s Step, members []Member) bool {
	return hasQuorumWithout(slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.ID == s.ID }), nil)
}
