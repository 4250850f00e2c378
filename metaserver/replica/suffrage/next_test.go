package suffrage

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
)

// parse reads members such as "a1* a2 b1-!". The letter is the machine, and u means none. The marks are
// * leader, - non-voter, ! silent, !! away, ~ behind, + more disks, > leaving, = has all blocks, ^ mirror.
func parse(text string) (members []Member) {
	for word := range strings.FieldsSeq(text) {
		has := func(mark string) bool { return strings.Contains(word, mark) }
		members = append(members, Member{
			ID: word[:2], Address: word[:2], Machine: strings.TrimPrefix(word[:1], "u"),
			Voter: !has("-"), Leader: has("*"), Answers: !has("!"), CaughtUp: !has("!") && !has("~"),
			Disks: strings.Count(word, "+"), Away: has("!!"), Leaving: has(">"), HasAllBlocks: has("="), IsMirror: has("^"),
		})
	}
	return members
}

func apply(members []Member, s Step) (after []Member) {
	for _, m := range members {
		switch {
		case s.Action == Transfer:
			m.Leader = m.ID == s.ID
		case m.ID != s.ID:
		case s.Action == Retire:
			continue
		default:
			m.Voter = s.Action == Promote
		}
		after = append(after, m)
	}
	return after
}

// mostSteps is more than any group needs.
const mostSteps = 20

func TestNext(t *testing.T) {
	for _, tc := range []struct{ name, members, want string }{
		{"one disk", "a1*", ""},
		{"three disks", "a1* a2- a3-", "promote a2, promote a3"},
		{"a fourth disk", "a1* a2 a3 a4-", "retire a4"},
		{"a disk that is behind", "a1* a2-~", ""},
		{"a dead disk stays", "a1* a2 a3!", ""},
		{"its replacement waits for the removal", "a1* a2 a3! a4-", ""},
		{"a second machine", "a1* b1-", ""},
		{"a silent second machine", "a1* a2 b1-!", ""},
		{"a new disk beside a silent second machine", "a1* a2- b1-!", "promote a2"},
		{"a second machine has one copy", "a1* b1-! b2-", "retire b1"},
		{"the mirror of one disk", "a1* b1-^", ""},
		{"the mirror of two disks", "a1* a2 b1-^", "promote b1"},
		{"the mirror of three disks", "a1* a2 a3 b1-^", ""},
		{"a mirror that is behind", "a1* a2 b1-^~", ""},
		{"a disk fails beside a mirror", "a1!! a2 b1*^", ""},
		{"its spare", "a1!! a2 a3- b1*^", "promote a3, retire a1"},
		{"the mirror stays the second machine", "a2 b1*^+", "transfer a2, demote b1"},
		{"a third disk beside a mirror", "a1* a2 a3- b1^", "promote a3, demote b1"},
		{"a silent mirror", "a1* a2 b1^!", ""},
		{"a mirror that is away", "a1* a2 b1^!!", "demote b1"},
		{"a third machine after a mirror", "a1* a2 b1^ c1-", "promote c1, retire a2"},
		{"a drained mirror", "a1*= a2= b1^>", "retire b1"},
		{"a third machine", "a1* b1- c1-", "promote b1, promote c1"},
		{"a third machine after three disks", "a1* a2 a3 b1- c1-", "promote b1, promote c1, retire a3, retire a2"},
		{"the leader retires", "a1 a2* a3 b1- c1-", "promote b1, promote c1, retire a3, transfer a1, retire a2"},
		{"the third is behind", "a1* b1- c1-~", ""},
		{"the second is silent", "a1* a2 b1-! c1-", ""},
		{"a dead disk goes first", "a1! a2* a3 b1- c1-", "retire a1, promote b1, promote c1, retire a3"},
		{"the third fell silent halfway", "a1* b1 c1-!", ""},
		{"a new voter fell silent", "a1* a2 a3 b1 c1!", ""},
		{"a fourth machine", "a1* b1- c1- d1-", "promote b1, promote c1, retire d1"},
		{"a silent voter keeps its seat", "a1! b1* c1 d1-", ""},
		{"until it is removed", "b1* c1 d1-", "promote d1"},
		{"two machines are left", "b1 c1*", "demote b1"},
		{"two are left, one with more disks", "b1+ c1*", "transfer b1, demote c1"},
		{"two are left, one with two voters", "a1 a2 a3 b1*", "transfer a1, demote b1"},
		{"a spare machine", "a1!! b1* c1 d1-", "promote d1, retire a1"},
		{"a spare disk", "a1* a2!! a3 a4-", "promote a4, retire a2"},
		{"a spare disk beside a second machine", "a1* a2!! a3 a4- b1-", "promote a4, retire a2"},
		{"a spare disk before a spare machine", "a1!! a2- b1* c1 d1-", "promote a2, retire a1, retire d1"},
		{"no spare", "a1!! b1* c1", ""},
		{"a spare that is behind", "a1!! b1* c1 d1-~", ""},
		{"no second vote for a machine", "a1!! b1* b2- c1", ""},
		{"no vote for the second machine", "a1* a2!! a3 b1-", ""},
		{"the away machine returns halfway", "a1 b1 c1 d1*", "retire c1"},
		{"the away disk returns halfway", "a1* a2 a3 a4", "retire a4"},
		{"an away voter among five", "a1* b1 c1!! u1 u2 d1-", ""},
		{"two of three are drained", "a1= b1*> c1>", "transfer a1, retire b1, retire c1"},
		{"a drained one is off already", "a1*= b1> c1>!", "retire c1, retire b1"},
		{"the last machine is behind", "a1=~ b1*> c1>", ""},
		{"the first of two is drained", "a1*> a2> b1-=", "promote b1, transfer b1, retire a1, retire a2"},
		{"one of four is drained", "a1* b1 c1> d1-", "promote d1, retire c1"},
		{"its successor is behind", "a1* b1 c1> d1-~", ""},
		{"two of five are drained", "a1* b1> c1> d1- e1-", "promote d1, retire b1, promote e1, retire c1"},
		{"a drained one never gets a vote", "a1* b1- c1->", "retire c1"},
		{"no quorum", "a1* a2! a3-", ""},
		{"no labels", "u1* u2 u3-", ""},
		{"one without a label is first", "u1* a1-", ""},
		{"one without a label has joined", "a1 u1*", ""},
		{"two without a label", "u1* u2 a1-", "promote a1"},
		{"three without a label", "u1* u2 u3 a1-", "retire a1"},
		{"two without a label have joined", "a1* a2 a3 u1 u2", "retire a3, retire a2"},
		{"a machine's last voter stays", "a1* b1 c1 u1 u2", ""},
	} {
		var steps []string
		for members := parse(tc.members); len(steps) < mostSteps; {
			s := Next(members)
			if s == (Step{}) {
				break
			}
			steps, members = append(steps, fmt.Sprint(s.Action, " ", s.ID)), apply(members, s)
		}
		if got := strings.Join(steps, ", "); got != tc.want {
			t.Errorf("%s (%s): %q, want %q", tc.name, tc.members, got, tc.want)
		}
	}
}

func TestVotersStayWhileAMetaserverMoves(t *testing.T) {
	for _, tc := range []struct {
		members, moving string
		want            Step
	}{
		{"a1* b1", "c", Step{}},
		{"a1* b1+", "c", Step{}},
		{"a1* b1 c2-~", "c", Step{}},
		{"a1* b1 c2-", "c", Step{Promote, "c2"}},
		{"a1* b1", "b", Step{Demote, "b1"}},
	} {
		if got := Next(parse(tc.members), tc.moving); got != tc.want {
			t.Errorf("%s, while %s moves: %v, want %v", tc.members, tc.moving, got, tc.want)
		}
	}
}

func TestWanted(t *testing.T) {
	for _, tc := range []struct {
		members string
		a, b, d int
	}{
		{"a1*", 3, 1, 1},
		{"a1* a2 b1-!", 3, 1, 1},
		{"a1* b1- c1-", 3, 1, 0},
		{"a1* b1- c1-!", 3, 1, 1},
		{"a1* a2 b1 c1", 1, 1, 0},
		{"a1! b1* c1", 1, 1, 0},
		{"a1!! b1* c1", 1, 1, 1},
		{"a1!! a2- b1* c1", 1, 1, 0},
		{"a1!! b1* c1 e1-", 1, 1, 0},
		{"b1* c1", 1, 1, 1},
		{"u1*", 1, 1, 1},
		{"u1* u2 u3", 0, 0, 0},
	} {
		members := parse(tc.members)
		if a, b, d := Wanted(members, "a", ""), Wanted(members, "b", ""), Wanted(members, "d", ""); a != tc.a || b != tc.b || d != tc.d {
			t.Errorf("%s: a, b and d want %d, %d and %d", tc.members, a, b, d)
		}
	}
}

// works reports whether a majority of the voters is left if the member or machine named lost fails.
func works(members []Member, lost string) bool {
	margin := 0
	for _, m := range members {
		switch {
		case !m.Voter:
		case m.Answers && m.ID != lost && (m.Machine == "" || m.Machine != lost):
			margin++
		default:
			margin--
		}
	}
	return margin > 0
}

func drawGroup(r *rand.Rand) []Member {
	var words []string
	for i := range 1 + r.IntN(7) {
		word := fmt.Sprintf("%c%d", "aaabbcdu"[r.IntN(8)], i)
		words = append(words, word+[]string{"", "-"}[r.IntN(2)]+[]string{"", "", "", "", "!", "!!", "~"}[r.IntN(7)])
	}
	leader := r.IntN(len(words))
	words[leader] = words[leader][:2] + "*"
	words[r.IntN(len(words))] += "^"
	return parse(strings.Join(words, " "))
}

func machinesOf(members []Member, counts func(Member) bool) map[string]int {
	out := map[string]int{}
	for _, m := range members {
		if m.Machine != "" && counts(m) {
			out[m.Machine]++
		} else if m.Voter && counts(m) {
			out[m.ID]++
		}
	}
	return out
}

func isVoter(m Member) bool { return m.Voter }
func isAny(Member) bool     { return true }

// checkStep returns the invariant that s breaks, or "".
func checkStep(before []Member, s Step) string {
	after, m := apply(before, s), before[slices.IndexFunc(before, func(m Member) bool { return m.ID == s.ID })]
	// The promotion of a spare is judged together with the step that must follow it.
	if s.Action == Promote && count(before, isVoter) == Seats {
		next := Next(after)
		if next.Action == Retire && slices.ContainsFunc(before, func(x Member) bool { return x.ID == next.ID && x.Voter && x.Away }) {
			after = apply(after, next)
		}
	}
	for _, x := range before {
		for _, lost := range []string{x.ID, x.Machine} {
			if works(before, lost) && !works(after, lost) && !(s.Action == Promote && count(before, isVoter) == 1) {
				return "no weaker group"
			}
		}
	}
	machines, voting := machinesOf(before, isAny), machinesOf(before, isVoter)
	switch {
	case !works(after, ""):
		return "the quorum"
	case m.Leader || m.Machine == "":
		return "the leader and members without a label stay"
	case (s.Action == Promote || s.Action == Transfer) && !m.isReady(), s.Action == Transfer && !m.Voter:
		return "only who is ready gets a role"
	case s.Action == Retire && m.Voter && count(after, isVoter) == Seats && len(machinesOf(after, isVoter)) == min(len(voting), Seats):
	case s.Action == Demote && len(machines) != 2,
		s.Action == Retire && m.Voter && (len(machines) < Seats || voting[m.Machine] == 1),
		s.Action == Retire && machines[m.Machine] == 1 && len(voting) < Seats:
		return "silence removes nobody"
	}
	return ""
}

// TestRandomGroups: from any group, every step keeps the invariants, and the steps end.
func TestRandomGroups(t *testing.T) {
	r := chance.New(t)
	for range 3000 {
		members := drawGroup(r)
		for steps := 0; ; steps++ {
			s := Next(members)
			r.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
			if again := Next(members); again != s || steps == mostSteps {
				t.Fatalf("%+v: step %d is %v, and %v in another order", members, steps, s, again)
			}
			if s == (Step{}) {
				break
			}
			if broken := checkStep(members, s); broken != "" {
				t.Fatalf("%+v: %v breaks %q", members, s, broken)
			}
			members = apply(members, s)
		}
	}
}

// TestRandomGrowth: machines come, start what Wanted says and fall silent in any order. When all answer
// again, the group comes to rest with the promised roles.
func TestRandomGrowth(t *testing.T) {
	r := chance.New(t)
	for range 500 {
		members, started := parse("a0*"), 0
		labels := []string{"a", "b", "c", "d", "e"}[:1+r.IntN(5)]
		disks := 1 + r.IntN(4)
		start := func(label string) bool {
			if machinesOf(members, isAny)[label] >= min(disks, Wanted(members, label, label)) {
				return false
			}
			started++
			id := fmt.Sprint(label, started)
			members = append(members, Member{ID: id, Address: id, Machine: label, Answers: true, CaughtUp: true})
			return true
		}
		step := func() bool {
			s := Next(members)
			if s != (Step{}) {
				if broken := checkStep(members, s); broken != "" {
					t.Fatalf("%+v: %v breaks %q", members, s, broken)
				}
				members = apply(members, s)
			}
			return s != Step{}
		}
		for range r.IntN(40) {
			switch m := &members[r.IntN(len(members))]; r.IntN(4) {
			case 0:
				m.Answers = m.Leader || !m.Answers
				m.Away = !m.Answers && r.IntN(2) == 0
			case 1:
				start(labels[r.IntN(len(labels))])
			default:
				step()
			}
		}
		for i := range members {
			members[i].Answers, members[i].Away = true, false
		}
		for rounds := 0; step() || slices.ContainsFunc(labels, start); rounds++ {
			if rounds == 2*mostSteps {
				t.Fatalf("%+v never comes to rest", members)
			}
		}
		voting, own := machinesOf(members, isVoter), min(disks, Seats)
		ok := len(members) == Seats && len(voting) == Seats
		if len(labels) < Seats {
			ok = len(voting) == 1 && voting["a"] == own && len(members) == own+len(labels)-1
		}
		if !ok {
			t.Fatalf("%d machines with %d disks end as %+v", len(labels), disks, members)
		}
	}
}
