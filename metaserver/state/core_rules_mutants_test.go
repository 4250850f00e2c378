//go:build mutants

package state_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
)

// TestWhyNot runs the scenario of each rule without that rule. Some answer must differ.
// Otherwise the rule is not needed, or not tested.
func TestWhyNot(t *testing.T) {
	for _, rule := range state.Rules() {
		t.Run(rule.String(), func(t *testing.T) {
			text, err := os.ReadFile(filepath.Join("testdata", "why", dashed(rule.String())+".txt"))
			if err != nil {
				t.Fatal(err)
			}
			s := &scenario{m: newMachine(t)}
			s.open = func(t state.Table) (*state.Machine, error) { return state.OpenWithout(t, rule) }
			s.m.unchecked = true
			s.reopen()
			_, differs := playSteps(s, string(text))
			if differs == nil {
				t.Fatalf("without %s nothing differs", rule)
			}
			t.Logf("without %s, line %d:\n%sanswers\n%s", rule, differs.line, differs.text, differs.got)
		})
	}
	files, err := filepath.Glob("testdata/why/*.txt")
	if err != nil || len(files) != len(state.Rules()) {
		t.Fatalf("%d scenarios for %d rules, %v", len(files), len(state.Rules()), err)
	}
}

// dashed turns the name of a rule into the name of its file.
func dashed(name string) string {
	return strings.ToLower(regexp.MustCompile("(.)([A-Z])").ReplaceAllString(name, "$1-$2"))
}

// TestRuleNames: every rule has a name of its own, because the mutation tests print it and
// find files by it.
func TestRuleNames(t *testing.T) {
	seen := map[string]bool{}
	for _, rule := range state.Rules() {
		if rule.String() == "" || strings.HasPrefix(rule.String(), "Rule(") || seen[rule.String()] {
			t.Errorf("rule %d is called %q", rule, rule)
		}
		seen[rule.String()] = true
	}
	if state.Rule(0).String() != "Rule(0)" || state.Rule(200).String() != "Rule(200)" {
		t.Error("a number that names no rule has a name")
	}
}
