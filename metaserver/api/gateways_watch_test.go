package api

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

// TestWhichGatewaysAreMissed plays stories. +a starts the gateway a, -a stops it, !a kills it, E elects a leader, and a
// dot lets ten seconds pass.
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
		"release 0.7 is never missed":     {"+old !old .......", ""},
		"nor is that of `ashlar server`":  {"+server !server .......", ""},
		"and neither replaces a lost one": {"+a !a . +old +server .......", "a"},
	} {
		var watch gatewayWatch
		now, group := time.Now(), Group{Term: 1}
		running, records := map[string]bool{}, map[string]bool{}
		report := func(name string) {
			q := &pb.GatewaysRequest{Report: &pb.Gateway{Id: name + "/x:1"}, IsSeparate: len(name) == 1}
			if name == "old" {
				q.Report.Id = "old x:1"
			}
			answer := watch.add(q, slices.Sorted(maps.Keys(records)), group, now)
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
			case '.':
				for range word {
					now = now.Add(10 * time.Second)
					group.Led += 10 * time.Second
					for _, name := range slices.Sorted(maps.Keys(running)) {
						report(name)
					}
				}
			}
		}
		var missed string
		for _, g := range watch.list(slices.Sorted(maps.Keys(records)), group, now) {
			if g.Missed > 0 {
				missed += strings.TrimSuffix(g.ID, "/x:1")
			}
		}
		if missed != c.missed {
			t.Errorf("%s: %q is missed, not %q", name, missed, c.missed)
		}
	}
}

func TestOnlyOperatorsSeeCodesAndLinks(t *testing.T) {
	n := &pb.BlockNode{Silence: pb.Link_NO_DISK, BadLinks: []*pb.Link{{Node: 2}}}
	hideReasons(&pb.ClusterStatus{Nodes: []*pb.BlockNode{n}})
	if n.SizeVT() > 0 {
		t.Errorf("clients get %v", n)
	}
}
