package suffrage

import (
	"cmp"
	"slices"
)

// Seats is how many voters a group aims at: on different machines if it can, else on the disks of one.
const Seats = 3

// Member is a metaserver as the leader sees it.
type Member struct {
	ID string
	// Machine is the label of the machine that the member runs on, or empty.
	Machine string
	// Zone is the zone of that machine. If it is empty, the machine shares its zone with no other.
	Zone string
	// Address is the member's client address. Of several metaservers on a machine, the one with the lowest address is
	// kept, because users know that address.
	Address string
	// Disks is the number of blockservers, one per disk, on the member's machine.
	Disks         int
	Voter, Leader bool
	// Answers is set if the member is reachable, and CaughtUp if it also has nearly all Raft log entries.
	Answers, CaughtUp bool
	// Away is set if the member has been unreachable for so long that a spare should replace it.
	Away bool
	// Leaving is set if the member's machine is drained, and HasAllBlocks if all other machines are.
	Leaving, HasAllBlocks bool
	// IsMirror is set if the log names the member as the mirror of the first machine.
	IsMirror bool
}

func (m Member) isReady() bool { return m.Answers && m.CaughtUp }

// machine has the members of one machine, best first: voters, then those that respond, then by address.
type machine []Member

func (m machine) label() string       { return m[0].Machine }
func (m machine) zone() string        { return m[0].Zone }
func (m machine) votes() bool         { return m[0].Voter }
func (m machine) voters() int         { return count(m, func(x Member) bool { return x.Voter }) }
func (m machine) votesAsMirror() bool { return m.votes() && m[0].IsMirror }
func (m machine) leads() bool         { return slices.ContainsFunc(m, func(x Member) bool { return x.Leader }) }

// group has the machines, those with the most voters first. Of those without a vote, the machines of the zones with the
// fewest voters come first, and so get a free seat.
type group []machine

// groupOf groups members by machine. It omits non-voters without a label, which become voters when their join
// completes.
func groupOf(members []Member) (g group) {
	best := slices.SortedFunc(slices.Values(members), func(a, b Member) int {
		return cmp.Or(trueFirst(a.Voter, b.Voter), trueFirst(a.Answers, b.Answers), cmp.Compare(a.Address, b.Address), cmp.Compare(a.ID, b.ID))
	})
	for _, m := range best {
		if at := g.find(m.Machine); at >= 0 {
			g[at] = append(g[at], m)
		} else if m.Voter || m.Machine != "" {
			g = append(g, machine{m})
		}
	}
	rivals := func(m machine) int {
		if m.votes() {
			return 0
		}
		return countVotersIn(m.zone(), members)
	}
	slices.SortStableFunc(g, func(a, b machine) int {
		return cmp.Or(cmp.Compare(b.voters(), a.voters()), cmp.Compare(rivals(a), rivals(b)),
			trueFirst(!a.votesAsMirror(), !b.votesAsMirror()), cmp.Compare(b[0].Disks, a[0].Disks), trueFirst(a.leads(), b.leads()))
	})
	return g
}

// find returns the index of the machine with this label, or -1.
func (g group) find(label string) int {
	return slices.IndexFunc(g, func(m machine) bool { return label != "" && m.label() == label })
}

// hasQuorumWithout reports whether a majority of the voters responds if the members in lost do not.
func hasQuorumWithout(members, lost []Member) bool {
	voters := count(members, func(m Member) bool { return m.Voter })
	return count(members, func(m Member) bool {
		return m.Voter && m.Answers && !slices.ContainsFunc(lost, func(x Member) bool { return x.ID == m.ID })
	}) > voters/2
}

func count[T any](all []T, is func(T) bool) (n int) {
	for _, x := range all {
		if is(x) {
			n++
		}
	}
	return n
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
