package diagnosis

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/pathcheck"
	"github.com/ashlar/ashlar/protocol/pb"
)

// findBlamed returns which of the firewall and the MTU the findings name.
func findBlamed(found []*pb.Finding) string {
	var text string
	for _, f := range found {
		text += f.String()
	}
	return strings.Join(filter([]string{"firewall", "MTU"}, func(word string) bool { return strings.Contains(text, word) }), " ")
}

func TestOnlyWhatWasTestedIsBlamed(t *testing.T) {
	unserved := func(f *Facts) {
		f.Status, f.IsCurrent, f.Links = nil, false, []Link{{Machine: "h1", Address: "h1:7400"}}
	}
	for state, want := range map[pathcheck.State]string{
		pathcheck.Untested: "", pathcheck.Refused: "", pathcheck.Mute: "", pathcheck.Works: "",
		pathcheck.Unanswered: "firewall", pathcheck.LosesLargePackets: "MTU",
	} {
		for name, f := range map[string]Facts{
			"the leader":      with(site(3, 1), asClient, fromFollower),
			"all metaservers": with(site(3, 1), asClient, unserved),
			"a blockserver":   with(site(3, 1), asClient, transfers("", "timeout", "")),
		} {
			f.Paths = map[string]pathcheck.Path{"h1:7400": {State: state}, "h2:7420": {State: state}}
			causes := Diagnose(f).Causes
			if got := findBlamed(causes); len(causes) != 1 || got != want {
				t.Errorf("%s, with a path in state %d: %q is blamed, want %q: %v", name, state, got, want, causes)
			}
		}
	}
}

func TestALongRoundTripExplainsTheTimeouts(t *testing.T) {
	atDistance := func(roundTrip time.Duration) change {
		return func(f *Facts) {
			link(2, Open)(f)
			f.Links[0].RoundTrip = roundTrip
			f.Status.Nodes[1].WhySilent, f.Status.Members[1].WhySilent = advice.SilenceStalled, advice.SilenceTimeout
		}
	}
	found := merge(with(site(3, 1), atDistance(1200*time.Millisecond)))
	if !advice.LatencyTooHigh.Is(found[0]) || !strings.Contains(found[0].GetWhat(), "1200 ms") || findBlamed(found) != "" {
		t.Errorf("at 1200 ms: %v", found)
	}
	separateRoles := func(f *Facts) {
		f.Role, f.IsCurrent, f.Status.Nodes[1].Zone = Metaserver, false, "office"
		for _, m := range f.Status.Members {
			m.Machine = ""
		}
	}
	found = merge(with(site(3, 1), atDistance(1200*time.Millisecond), separateRoles))
	if !slices.ContainsFunc(found, advice.LatencyTooHigh.Is) || findBlamed(found) != "" {
		t.Errorf("separate roles at 1200 ms: %v", found)
	}
	for name, f := range map[string]Facts{
		"400 ms":    with(site(3, 1), atDistance(400*time.Millisecond)),
		"a gateway": with(site(3, 1), atDistance(1200*time.Millisecond), asGateway),
	} {
		if causes := Diagnose(f).Causes; len(causes) > 0 {
			t.Errorf("%s: %v", name, causes)
		}
	}
}
