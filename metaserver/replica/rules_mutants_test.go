//go:build mutants

package replica

import "testing"

func TestWhyEachRuleOfProofs(t *testing.T) {
	for _, s := range proofScenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			err := s.run(t, func(m *member) { m.leftOut.rules.Store(s.rule, nil) })
			if err == nil {
				t.Fatal("no read is stale without the rule")
			}
			t.Log(err)
		})
	}
}

func TestWhyEachRuleOfReadsWithoutALeader(t *testing.T) {
	for _, s := range aloneScenarios {
		t.Run(s.name, func(t *testing.T) {
			err := s.run(t, func(m *member) { m.leftOut.rules.Store(s.rule, nil) })
			if err == nil {
				t.Fatal("nothing goes wrong without the rule")
			}
			t.Log(err)
		})
	}
}

func TestWhyEachRuleOfTheMirror(t *testing.T) {
	for _, s := range mirrorScenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			err := s.run(t, func(m *member) { m.leftOut.rules.Store(s.rule, nil) })
			if err == nil {
				t.Fatal("the mirror lacks nothing without the rule")
			}
			t.Log(err)
		})
	}
}
