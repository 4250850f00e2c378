//go:build mutants

package succession

import (
	"math/rand/v2"
	"testing"
)

func TestWhyEachRuleOfSuccession(t *testing.T) {
	for _, r := range []rule{neverWorse, doubtCounts, othersCanElect, waitsForOthers, ignoresStaleRows, stepsDown, givesWayIfStuck, keepsCooldown} {
		t.Run(string(r), func(t *testing.T) {
			blank := Leader{leftOut: leftOut{r}}
			err := tellStories(blank)
			if err == nil {
				err = strikeEach(listFaultsOfThree, blank, rand.New(rand.NewPCG(1, 1)))
			}
			if err == nil {
				t.Fatal("nothing goes wrong without the rule")
			}
			t.Logf("%.300s", err)
		})
	}
}
