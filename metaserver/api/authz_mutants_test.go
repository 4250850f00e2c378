//go:build mutants

package api

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
)

// TestRulesOfAccess leaves out each rule by which apply checks a decision. Some request must then get past a Deny.
func TestRulesOfAccess(t *testing.T) {
	for _, rule := range []state.Rule{state.DecisionNamesBucket, state.DecisionNamesObject} {
		t.Run(rule.String(), func(t *testing.T) {
			wrong := findOvertaken(t, func(table state.Table) (*state.Machine, error) { return state.OpenWithout(table, rule) })
			if len(wrong) == 0 {
				t.Fatal("no request has got past a Deny")
			}
			t.Logf("%d requests have, such as %s", len(wrong), wrong[0])
		})
	}
}
