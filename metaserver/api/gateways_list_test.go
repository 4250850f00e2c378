package api

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestWhichGatewaysAreMissed plays stories. +a starts the gateway a, -a stops it, !a kills it, E elects a leader, a
// dot lets ten seconds pass, and H an hour.
func TestWhichGatewaysAreMissed(t *testing.T) {
	for name, c := range map[string]struct{ story, missed string }{
		"all run":                         {"+a +b .......", ""},
		"one is killed":                   {"+a +b . . !a .......", "a"},
		"it is not missed at once":        {"+a !a .....", ""},
		"one is stopped":                  {"+a +b -a .......", ""},
		"it comes back":                   {"+a !a ....... +a", ""},
		"a pod gets another name":         {"+a !a . +b ......", ""},
		"that happens late":               {"+a !a ......... +b", ""},
		"one pod replaces only one":       {"+a +b !a !b . +c .......", "b"},
		"two pods replace two":            {"+a +b !a !b . +c +d ......", ""},
		"a restart replaces nobody":       {"+a +b . . !a ....... -b . +b .......", "a"},
		"nor does it after an election":   {"+a +b . . !a E . -b . +b .......", "a"},
		"the next leader misses it too":   {"+a !a E .......", "a"},
		"a new leader waits for reports":  {"+a ....... E", ""},
		"a pod moves during an election":  {"+a !a E . +b ......", ""},
		"or just before one":              {"+a !a . +b . E .......", ""},
		"a malformed id is never missed":  {"+old !old .......", ""},
		"nor is that of `ashlar server`":  {"+server !server .......", ""},
		"the replacement starts first":    {"+a ...... +b .. !a .......", ""},
		"it replaces only one":            {"+a +b ...... +c .. !a !b .......", "b"},
		"a later death is none of that":   {"+a H +b ............... !a .......", "a"},
		"one is missed through the night": {"+a +b . . !a HHHHHHHHHHH", "a"},
		"then it counts as scaled away":   {"+a +b . . !a HHHHHHHHHHHH .......", ""},
		"if it returns, it counts again":  {"+a +b . . !a HHHHHHHHHHHHH +a .. !a .......", "a"},
		"the last one is always missed":   {"+a +server . . !a HHHHHHHHHHHHH", "a"},
		"and neither replaces a lost one": {"+a !a . +old +server .......", "a"},
	} {
		var gateways gatewayList
		now, group := time.Now(), Group{Term: 1}
		running, records := map[string]bool{}, map[string]bool{}
		report := func(name string) {
			q := &pb.GatewaysRequest{Report: &pb.Gateway{Id: name + "/x:1"}, IsSeparate: len(name) == 1}
			if name == "old" {
				q.Report.Id = "old x:1"
			}
			answer, err := gateways.add(&access.Principal{Key: name}, q, slices.Sorted(maps.Keys(records)), group, now)
			if err != nil {
				t.Fatal(err)
			}
			if answer.WantsRecord {
				records[q.Report.Id] = true
			}
			delete(records, answer.Replaces)
		}
		for word := range strings.FieldsSeq(c.story) {
			switch name := word[1:]; word[0] {
			case '+':
				running[name] = true
				report(name)
			case '-':
				delete(records, name+"/x:1")
				delete(running, name)
			case '!':
				delete(running, name)
			case 'E':
				group = Group{Term: group.Term + 1}
			case '.', 'H':
				for range len(word) * map[byte]int{'.': 1, 'H': 360}[word[0]] {
					now = now.Add(10 * time.Second)
					group.Led += 10 * time.Second
					for _, name := range slices.Sorted(maps.Keys(running)) {
						report(name)
					}
				}
			}
		}
		var missed string
		for _, g := range gateways.listFacts(slices.Sorted(maps.Keys(records)), group, now) {
			if g.Missed > 0 {
				missed += strings.TrimSuffix(g.ID, "/x:1")
			}
		}
		if missed != c.missed {
			t.Errorf("%s: %q is missed, not %q", name, missed, c.missed)
		}
	}
}

func TestClientsLearnOnlyWhetherANodeHasResponded(t *testing.T) {
	for code, want := range map[pb.Link_Reason]pb.Link_Reason{
		pb.Link_NONE: pb.Link_NONE, pb.Link_TIMEOUT: pb.Link_NONE, pb.Link_UNRESOLVED: pb.Link_NONE,
		pb.Link_NO_COPIES: pb.Link_NO_COPIES, pb.Link_NO_DISK: pb.Link_NO_DISK,
		pb.Link_REJECTED: pb.Link_REJECTED, pb.Link_REPLACED: pb.Link_REPLACED, pb.Link_LATE: pb.Link_LATE,
	} {
		n := &pb.BlockNode{Silence: code, WhySilent: "/srv/a", WhySlow: "/srv/b", BadLinks: []*pb.Link{{Node: 2}}}
		hideReasons(&pb.ClusterStatus{Nodes: []*pb.BlockNode{n}})
		tooMuch := strings.Contains(n.String(), "/srv") || len(n.GetBadLinks()) > 0 || want == pb.Link_NONE && n.SizeVT() > 0
		if n.GetSilence() != want || tooMuch {
			t.Errorf("for the reason %v, clients get %v", code, n)
		}
	}
}
