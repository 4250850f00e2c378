package server

import (
	"errors"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
)

func leaderSays(mayStop bool) func() (monitor.StopAnswer, error) {
	return func() (monitor.StopAnswer, error) {
		if mayStop {
			return monitor.StopAnswer{}, nil
		}
		return monitor.StopAnswer{Why: "it is needed"}, nil
	}
}

func TestAStopWaitsOnlyForANoThatPasses(t *testing.T) {
	facts := stopFacts{others: []neighbor{{responds: true, hasRedundancy: true}}, hasRedundancy: true}
	for _, facts.askLeader = range []func() (monitor.StopAnswer, error){
		func() (monitor.StopAnswer, error) {
			return monitor.StopAnswer{Why: "it has the only voter", IsAlwaysNeeded: true}, nil
		},
		func() (monitor.StopAnswer, error) { return monitor.StopAnswer{}, errors.New("there is no leader") },
	} {
		if why := facts.findObstacle(); why != "" {
			t.Error(why)
		}
	}
}

func TestAMachineWaitsForTheVoteOfOneThatFills(t *testing.T) {
	facts := stopFacts{others: []neighbor{{responds: true}}, askLeader: func() (monitor.StopAnswer, error) {
		return monitor.StopAnswer{Why: "it has one of two voters", IsAlwaysNeeded: true}, nil
	}}
	if facts.findObstacle() == "" {
		t.Error("it takes the quorum")
	}
}

func TestStopObstacles(t *testing.T) {
	// Another machine has - if it is down, ! if it lacks its redundancy, . if it waits to stop, and > if it leaves.
	for _, c := range []struct {
		others                 string
		hasRedundancy, mayStop bool
		want                   string
	}{
		{"", true, false, ""},
		{"a c", true, true, ""},
		{"a c", true, false, "it is needed"},
		{"a c", false, false, ""},
		{"a- c", true, true, "a does not respond"},
		{"a! c-", false, true, "c does not respond"},
		{"a c!", true, true, "c lacks"},
		{"a c!.", true, true, "c lacks"},
		{"a! c!", false, true, ""},
		{"a! c!", false, false, "a lacks"},
		{"a> c", true, true, "a stops first"},
		{"a c>", true, true, "c stops first"},
		{"a c!>", false, true, "c stops first"},
		{"a. c.", true, true, ""},
		{"a. c", false, false, ""}, // a waits for this machine
	} {
		var others []neighbor
		for word := range strings.FieldsSeq(c.others) {
			others = append(others, neighbor{
				host: word[:1], responds: !strings.Contains(word, "-"), hasRedundancy: !strings.ContainsAny(word, "-!"),
				stopPhase: map[byte]string{'.': phaseWaiting, '>': phaseLeaving}[word[len(word)-1]],
			})
		}
		facts := stopFacts{
			others: others, hasRedundancy: c.hasRedundancy,
			askLeader: leaderSays(c.mayStop),
		}
		got := facts.findObstacle()
		if (got == "") != (c.want == "") || !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
