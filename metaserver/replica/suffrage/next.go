package suffrage

import "slices"

// Action is a kind of Raft membership or leadership change.
type Action string

// The changes that a Step can make to a member of the Raft group.
const (
	Promote Action = "promote"
	Demote  Action = "demote"
	// Retire removes the member from the group permanently.
	Retire Action = "retire"
	// Transfer makes the member the leader.
	Transfer Action = "transfer"
)

// Step is one change of the group. The zero Step changes nothing.
type Step struct {
	Action Action
	ID     string
}

// Next returns the next membership change of the Raft group. It returns the zero Step if none is needed, or if none is
// safe until more members are reachable. The order of members does not matter. moving lists the machines that may
// briefly have no metaserver, because they are moving it to another disk.
func Next(members []Member, moving ...string) Step {
	g := groupOf(members)
	if len(g) == 0 || !hasQuorumWithout(members, nil) {
		return Step{}
	}
	if at := slices.IndexFunc(members, func(m Member) bool { return m.Leaving && !m.Voter }); at >= 0 {
		return Step{Retire, members[at].ID}
	}
	if s := g.handOver(members); s != (Step{}) {
		return s
	}
	if s := g.replaceVoter(members); s != (Step{}) {
		return s
	}
	if s := g.seatZone(members); s != (Step{}) {
		return s
	}
	steps := g.gather()
	if slices.ContainsFunc(moving, func(label string) bool { return g.find(label) < 0 }) {
		steps = slices.DeleteFunc(steps, func(s Step) bool { return s.Action == Demote })
	}
	if count(g, func(m machine) bool { return m.votes() || m[0].isReady() }) >= Seats {
		steps = g.spread()
	}
	for _, s := range steps {
		if !g.isWeakenedBy(s, members) {
			return g.withHandover(s, members)
		}
	}
	return Step{}
}

// spread lists the membership changes that lead to one voter on each of three machines, in order of preference.
func (g group) spread() (steps []Step) {
	complete := count(g, machine.votes) >= Seats
	for _, m := range g {
		// Retire an unreachable extra voter first, or the quorum would depend on the new voters.
		if last := max(m.voters()-1, 0); last > 0 && m[0].isReady() && (complete || !m[last].Answers) {
			steps = append(steps, Step{Retire, m[last].ID})
		}
	}
	for _, m := range g {
		if !complete && !m.votes() && m[0].isReady() {
			steps = append(steps, Step{Promote, m[0].ID})
		}
	}
	// Remove non-voters only while all voters are reachable: a non-voter may be about to replace an unreachable voter,
	// or one that is leaving.
	if all := slices.Concat(g...); complete && !slices.ContainsFunc(all, func(m Member) bool { return m.Voter && (!m.Answers || m.Leaving) }) {
		surplus := slices.DeleteFunc(all, func(m Member) bool { return g.owesSeatTo(m.Zone) })
		steps = append(steps, retireNonvoters(surplus)...)
	}
	return steps
}

// gather lists the membership changes that put the majority on g[0], the machine with the most voters, in order of
// preference.
func (g group) gather() (steps []Step) {
	first := g[0]
	for _, m := range first {
		if !m.Voter && m.isReady() && first.voters() < Seats {
			steps = append(steps, Step{Promote, m.ID})
		}
	}
	if g.seatsMirror() && !g[1].votes() && g[1][0].isReady() {
		steps = append(steps, Step{Promote, g[1][0].ID})
	}
	if len(g) == 2 && g[1].votes() && !g.seatsMirror() && first.label() != "" && g[1].label() != "" && first[0].isReady() {
		steps = append(steps, Step{Demote, g[1][g[1].voters()-1].ID})
	}
	for i, m := range g {
		keep := 1
		if i == 0 {
			keep = Seats
		}
		if len(m) > keep && count(m[:keep], Member.isReady) == keep {
			steps = append(steps, retireNonvoters(m[keep:])...)
		}
	}
	return steps
}

// seatsMirror reports whether the third vote belongs to the mirror, because the first machine has two. The group then keeps
// its quorum without any one voter, and the first machine still has a quorum by itself.
func (g group) seatsMirror() bool {
	return len(g) == 2 && g[0].voters() == Seats-1 && g[1].voters() <= 1 && g[1][0].IsMirror && !g[1][0].Away
}

func retireNonvoters(members []Member) (steps []Step) {
	for _, m := range members {
		if !m.Voter {
			steps = append(steps, Step{Retire, m.ID})
		}
	}
	return steps
}

// isWeakenedBy reports whether the membership change s would reduce the group's tolerance to losing a member or a
// machine.
func (g group) isWeakenedBy(s Step, members []Member) bool {
	if s.Action == Promote && count(members, func(m Member) bool { return m.Voter }) == 1 {
		return false
	}
	after := slices.Clone(members)
	after[slices.IndexFunc(after, func(m Member) bool { return m.ID == s.ID })].Voter = s.Action == Promote
	losses := append(group{nil}, g...)
	for _, m := range members {
		losses = append(losses, machine{m})
	}
	return slices.ContainsFunc(losses, func(lost machine) bool {
		return hasQuorumWithout(members, lost) && !hasQuorumWithout(after, lost)
	})
}

// withHandover returns s, unless s would demote or remove the leader. Then it returns a leadership transfer to a
// remaining voter.
func (g group) withHandover(s Step, members []Member) Step {
	at := slices.IndexFunc(members, func(m Member) bool { return m.ID == s.ID })
	switch {
	case !members[at].Leader:
		return s
	case s.Action == Demote:
		return Step{Transfer, g[0][0].ID}
	}
	return Step{Transfer, g[g.find(members[at].Machine)][0].ID}
}
