package suffrage

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
)

// zoneOf puts the machines a, b and c in one zone, m and n in a second, and x and y in a third.
func zoneOf(label string) string {
	for _, zone := range []string{"abc", "mn", "xy"} {
		if label != "" && strings.Contains(zone, label) {
			return zone
		}
	}
	return ""
}

func parseInZones(text string) []Member {
	members := parse(text)
	for i, m := range members {
		members[i].Zone = zoneOf(m.Machine)
	}
	return members
}

func TestVotersSpreadOverZones(t *testing.T) {
	for _, tc := range []struct{ name, members, want string }{
		{"free seats go to other zones", "a1* b1- m1- x1-", "promote m1, promote x1, retire b1"},
		{"one zone", "a1* b1- c1-", "promote b1, promote c1"},
		{"a second zone", "a1* b1 c1 m1-", "promote m1, retire c1"},
		{"a third zone", "a1 b1* m1 x1-", "promote x1, retire a1"},
		{"two zones at once", "a1* b1 c1 m1- x1-", "promote m1, retire c1, promote x1, retire b1"},
		{"two zones cannot do better", "a1* b1 m1 n1-", "retire n1"},
		{"the third zone is catching up", "a1* b1 m1 x1-~", ""},
		{"a voter is silent", "a1* b1! m1 x1-", ""},
		{"the new voter falls silent", "a1* b1 m1 x1!", "retire b1"},
		{"a lost zone gives no majority to another", "a1* m1 x1!! b1-", ""},
		{"until its voter is removed", "a1* m1 b1-", "promote b1"},
		{"a spare in the zone of the away voter", "a1* m1 x1!! b1- y1-", "promote y1, retire x1, retire b1"},
		{"a zone that has the majority anyway", "a1* b1 m1!! c1-", "promote c1, retire m1"},
		{"the successor of a drained machine", "a1* m1 x1> b1- y1-", "promote y1, retire x1, retire b1"},
		{"the operator has chosen the voters", "a1* b1 u1 x1-", "retire x1"},
	} {
		var steps []string
		members := parseInZones(tc.members)
		for s := Next(members); s != (Step{}) && len(steps) < mostSteps; s = Next(members) {
			steps, members = append(steps, fmt.Sprint(s.Action, " ", s.ID)), apply(members, s)
		}
		if got := strings.Join(steps, ", "); got != tc.want {
			t.Errorf("%s (%s): %q, want %q", tc.name, tc.members, got, tc.want)
		}
	}
}

func TestWantedInZones(t *testing.T) {
	for members, want := range map[string]string{
		"a1* m1 x1": "", "a1* b1 m1": "y", "a1* b1 m1 x1-~": "", "a1* b1 u1": "", "a1* m1 x1!! b1-": "y",
	} {
		got := ""
		for _, label := range []string{"c", "n", "y"} {
			got += strings.Repeat(label, Wanted(parseInZones(members), label, zoneOf(label)))
		}
		if got != want {
			t.Errorf("%s: %q start a metaserver, want %q", members, got, want)
		}
	}
}

func countVotingZones(members []Member) int {
	zones := map[string]bool{}
	for _, m := range members {
		if m.Voter {
			zones[m.Zone] = true
		}
	}
	return len(zones)
}

// TestRandomZones: machines of random zones come, start what Wanted says, and fall silent in any order. The group comes
// to rest during the outage too. Three voting zones stay three, and in the end as many zones vote as can.
func TestRandomZones(t *testing.T) {
	r := chance.New(t)
	for range 3000 {
		labels := []string{"a", "b", "c", "d", "e", "f"}[:3+r.IntN(4)]
		zones, distinct, spread := map[string]string{}, map[string]bool{}, 1+r.IntN(4)
		for _, label := range labels {
			zones[label] = fmt.Sprint("zone", r.IntN(spread))
			distinct[zones[label]] = true
		}
		members, started, disks := parse("a0*"), 0, 1+r.IntN(3)
		members[0].Zone = zones["a"]
		isDown := map[string]bool{}
		start := func(label string) bool {
			if isDown[label] || machinesOf(members, isAny)[label] >= min(disks, Wanted(members, label, zones[label])) {
				return false
			}
			started++
			id := fmt.Sprint(label, started)
			members = append(members, Member{ID: id, Address: id, Machine: label, Zone: zones[label], Answers: true, CaughtUp: true})
			return true
		}
		step := func() bool {
			s := Next(members)
			after := apply(members, s)
			if countVotingZones(after) < Seats && countVotingZones(members) >= Seats {
				t.Fatalf("%+v: %v takes the vote of a zone", members, s)
			}
			if s != (Step{}) && !works(after, "") {
				t.Fatalf("%+v: %v ends the quorum", members, s)
			}
			members = after
			return s != Step{}
		}
		setDown := func(label string, down, away bool) {
			isDown[label] = down
			for i, m := range members {
				if m.Machine == label {
					members[i].Answers, members[i].Away = !down, down && away
				}
			}
		}
		rest := func() {
			for rounds := 0; step() || slices.ContainsFunc(labels, start); rounds++ {
				if rounds == 3*mostSteps {
					t.Fatalf("%+v never comes to rest in the zones %v", members, zones)
				}
			}
		}
		for range r.IntN(60) {
			switch label := labels[r.IntN(len(labels))]; r.IntN(5) {
			case 0:
				leads := slices.ContainsFunc(members, func(m Member) bool { return m.Leader && m.Machine == label })
				setDown(label, !leads && !isDown[label], r.IntN(2) == 0)
			case 1, 2:
				start(label)
			default:
				step()
			}
		}
		rest()
		for _, label := range labels {
			setDown(label, false, false)
		}
		rest()
		hasThreeMachines := len(members) == Seats && len(machinesOf(members, isVoter)) == Seats
		if !hasThreeMachines || countVotingZones(members) != min(len(distinct), Seats) {
			t.Fatalf("the zones %v end as %+v", zones, members)
		}
	}
}
