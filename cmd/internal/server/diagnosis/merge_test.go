package diagnosis

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/protocol/pb"
)

// merge returns the diagnosis with the findings that the metaserver m1 has for the same status.
func merge(f Facts) []*pb.Finding {
	f.Status.Redundancy, f.Status.Quorum = 3, 2
	if f.Status.AnsweredBy == "" {
		f.Status.AnsweredBy = "m1"
	}
	known := findings.Facts{Status: f.Status, Now: time.Now()}
	for _, n := range f.Status.Nodes {
		n.State, n.Answered = pb.NodeState_NODE_STATE_UP, true
		known.Nodes = append(known.Nodes, &pb.NodeInfo{Node: n})
	}
	return Diagnose(f).Complete(f.Place).Merge(findings.List(known))
}

func asClient(f *Facts) { f.Machine = Machine{} }

func asGateway(f *Facts) {
	f.Machine = Machine{Process: Process{Role: Gateway, IsSelfReported: true}, Name: "gate", IsRunning: true}
}

func atRisk(f *Facts) { f.Status.AtRiskBlocks = 9 }

func fromFollower(f *Facts) { f.IsCurrent, f.Status.AnsweredBy = false, "m2" }

func transfers(failures ...string) change {
	return func(f *Facts) {
		f.Transfers = map[uint32]string{}
		for i, failure := range failures {
			f.Transfers[uint32(i+1)] = failure
		}
	}
}

func leaderCallsNoNode(f *Facts) {
	f.Status.UnreadableBlocks = 9
	for _, n := range f.Status.Nodes {
		n.Reachable, n.WhySilent = false, advice.SilenceTimeout
	}
}

func TestNodesThatRespondToTheLeaderDoNotBlameItsLink(t *testing.T) {
	for _, code := range []pb.Link_Reason{pb.Link_NO_COPIES, pb.Link_REJECTED, pb.Link_REPLACED} {
		respond := func(f *Facts) {
			for _, n := range f.Status.Nodes {
				n.Silence = code
			}
		}
		found := merge(with(site(3, 1), leaderCallsNoNode, respond, atRisk, transfers("", "", "")))
		isOutage := func(f *pb.Finding) bool { return f.Severity == pb.Finding_CRITICAL }
		if !slices.ContainsFunc(found, isOutage) || slices.ContainsFunc(found, advice.LinkBlocked.Is) {
			t.Errorf("for the reason %v, the findings are %v", code, found)
		}
	}
}

func TestOneCauseHasOneFinding(t *testing.T) {
	nodeThreeIsSilent := func(f *Facts) { f.Status.Nodes[2].Reachable = false }
	for name, c := range map[string]struct {
		facts Facts
		// want has the causes; "!" marks an outage. The first one names thing.
		want, thing string
	}{
		"a served client":            {with(site(3, 1), asClient, transfers("", "", "")), "", ""},
		"a dead machine":             {with(site(3, 1), link(2, Silent), atRisk), "machine-unreachable", "h2"},
		"the same, from afar":        {with(site(3, 1), link(2, Silent), atRisk, asClient), "machine-silent", "h2"},
		"a dead disk":                {with(site(1, 4), fault(3, Failing), nodeThreeIsSilent, atRisk), "disk-error", "/d3"},
		"two causes":                 {with(site(4, 1), link(2, Blocked), nodeThreeIsSilent, atRisk), "link-blocked blockserver-silent", "h2"},
		"no quorum":                  {with(site(3, 1), link(2, Silent), link(3, Silent), noLeader), "quorum-lost!", "h2 and h3"},
		"a client misses the leader": {with(site(3, 1), asClient, fromFollower), "leader-unreachable", "h1"},
		"a gateway misses it":        {with(site(3, 1), asGateway, fromFollower), "leader-unreachable!", "h1"},
		"a client misses a node":     {with(site(3, 1), asClient, transfers("", "timeout", "")), "link-blocked", "h2:7420"},
		"a gateway misses two":       {with(site(3, 1), asGateway, transfers("", "timeout", "timeout")), "link-blocked!", "h2:7420, h3:7420"},
		"only the leader misses all": {with(site(3, 1), leaderCallsNoNode, atRisk, transfers("", "", "")), "link-blocked", "the leader on h1"},
		"everybody misses all": {
			with(site(3, 1), asClient, leaderCallsNoNode, transfers("timeout", "timeout", "timeout")),
			"blockserver-silent! blockserver-silent blockserver-silent", "h1",
		},
	} {
		found := merge(c.facts)
		var causes []string
		var cause *pb.Finding
		for _, f := range found {
			switch {
			case f.Cause == "" && f.Severity == pb.Finding_CRITICAL:
				causes, cause = append(causes, f.Code+"!"), f
			case f.Cause == "":
				causes, cause = append(causes, f.Code), f
			case f.Cause != advice.KeyOf(cause) || f.Severity < cause.Severity:
				t.Errorf("%s: %v follows %v", name, f, cause)
			}
		}
		if strings.Join(causes, " ") != c.want || c.want != "" && !strings.Contains(found[0].What, c.thing) {
			t.Errorf("%s: got %q, want %q about %s: %v", name, causes, c.want, c.thing, found)
		}
	}
}

func TestASymptomKeepsItsCodeAndLosesItsSteps(t *testing.T) {
	var got []string
	for _, f := range merge(with(site(3, 1), link(2, Blocked))) {
		got = append(got, outline(f))
	}
	want := []string{"link-blocked: open-link", "blockserver-silent: wait", "no-spare-metaserver: wait", "metaserver-silent: wait"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

// A later step may repeat a start, because the steps before it have changed something.
func TestNoAdviceBeginsWithTheStartThatHasFailed(t *testing.T) {
	changes := []change{
		func(*Facts) {},
		func(f *Facts) { f.NeedsToken = true },
		func(f *Facts) { f.IsRemoved = true },
		func(f *Facts) { f.IsClone = true },
		func(f *Facts) { f.ListenError = "no such host" },
	}
	for how := range faults {
		// A metaserver with peers repairs damage at its start.
		if how != DamagedMetadata {
			changes = append(changes, fault(1, how))
		}
	}
	for _, role := range []Role{"", Metaserver, Blockserver, Gateway} {
		for _, spoil := range changes {
			f := with(site(3, 2), stopped, spoil)
			f.Role, f.LastError, f.Place.ServerArgs = role, "it was refused", []string{"refused", "line"}
			for _, cause := range Diagnose(f).Complete(f.Place).Causes {
				if strings.HasSuffix(cause.Steps[0].Command, "refused line") {
					t.Errorf("%q: %v", role, cause)
				}
			}
		}
	}
}
