package cli

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/integration/tier"
)

func TestHintsNameRealCommands(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, hint := range slices.Concat(slices.Collect(maps.Values(foreignCommands)), slices.Collect(maps.Values(foreignFlags))) {
		for _, c := range findCommands(hint) {
			if err := c.check(); err != nil {
				t.Errorf("%s: %v", hint, err)
			}
		}
	}
}

// TestNoSuggestionGivesUpData mistypes each flag that can cost data, in each command that has it.
func TestNoSuggestionGivesUpData(t *testing.T) {
	for _, c := range flattenCommands(testRoot()) {
		c.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
			for _, typed := range []string{f.Name + "s", f.Name[1:], "x" + f.Name[1:], f.Name[:len(f.Name)-1]} {
				if near := nearestFlag(c, typed); near != "" && config.GivesUpData(near[2:]) {
					t.Errorf("%s --%s leads to %s", c.CommandPath(), typed, near)
				}
			}
		})
	}
	for _, name := range []string{"PORT", "HOST", "COST", "LOSTS"} {
		config.WarnOfMistyped(testRoot(), []string{"ASHLAR_SERVER_" + name + "=1"}, func(warning string) {
			if strings.HasSuffix(warning, "_LOST?") {
				t.Error(warning)
			}
		})
	}
}
