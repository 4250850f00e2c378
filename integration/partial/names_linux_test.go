//go:build scenarios

package partial

import (
	"slices"
	"testing"
)

// TestEachScenarioHasItsOwnName lets -run choose any scenario of the full tier alone. With -v it prints the names.
func TestEachScenarioHasItsOwnName(t *testing.T) {
	var names []string
	for _, in := range someIncidents {
		names = append(names, "TestOperator/"+in.name())
	}
	for _, in := range alertIncidents {
		names = append(names, "TestAlerts/"+in.name())
	}
	for _, r := range someSeries {
		for _, sc := range r.scenarios {
			names = append(names, "TestHalfBroken/"+sc.name(r.layout))
		}
	}
	for _, name := range knownLinks {
		names = append(names, "TestBadLinks/"+name)
	}
	for _, tr := range knownTrials {
		names = append(names, "TestPromisesAreKept/"+tr.name())
	}
	for i, name := range names {
		t.Log(name)
		if slices.Contains(names[:i], name) {
			t.Errorf("two scenarios have the name %s", name)
		}
	}
}
