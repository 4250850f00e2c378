package suffrage

import (
	"cmp"
	"slices"
)

// replaceVoter returns the next of the two steps that give an away voter's seat to a spare: the spare is promoted, and
// then the surplus voter retires. Groups with a voter without a label are left to the operator, who has chosen their
// size.
func (g group) replaceVoter(members []Member) Step {
	voters := slices.DeleteFunc(slices.Concat(g...), func(m Member) bool { return !m.Voter })
	machines := count(g, machine.votes)
	isSpread := machines >= Seats
	isAway := func(m Member) bool { return m.Voter && m.Away && !m.Answers }
	isMirrored := machines == 2 && g[1].votesAsMirror() && g[1].voters() == 1 && slices.ContainsFunc(g[0], isAway)
	hasSpares := isSpread || machines == 1 || isMirrored
	if slices.ContainsFunc(voters, func(m Member) bool { return m.Machine == "" }) || !hasSpares {
		return Step{}
	}
	if len(voters) == Seats+1 && machines != Seats { // With three machines, spread retires the surplus voter.
		return g.retireSurplus(voters, members)
	}
	away := slices.IndexFunc(voters, isAway)
	if len(voters) != Seats || away < 0 {
		return Step{}
	}
	for _, m := range g {
		spare := slices.IndexFunc(m, func(x Member) bool { return !x.Voter && x.isReady() })
		isSpareMachine := isSpread && !m.votes() && !g.wouldGiveMajority(m, members)
		if spare >= 0 && (m.label() == voters[away].Machine || isSpareMachine) {
			return Step{Promote, m[spare].ID}
		}
	}
	return Step{}
}

// retireSurplus retires the unreachable one of four voters. If all respond, a follower goes: one that shares its zone, if
// there is one.
func (g group) retireSurplus(voters, members []Member) Step {
	isAloneInZone := func(m Member) bool { return !g.sharesZone(g[g.find(m.Machine)]) }
	if count(voters, isAloneInZone) == 2 { // Three zones vote, and each keeps a seat.
		voters = slices.DeleteFunc(voters, isAloneInZone)
	}
	slices.SortStableFunc(voters, func(a, b Member) int {
		return cmp.Or(trueFirst(a.Answers, b.Answers), trueFirst(isAloneInZone(a), isAloneInZone(b)))
	})
	for _, m := range slices.Backward(voters) {
		if s := (Step{Retire, m.ID}); !m.Leader && !g.isWeakenedBy(s, members) {
			return s
		}
	}
	return Step{}
}
