package sim_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/sim"
	"github.com/ashlar/ashlar/integration/tier"
)

func TestReplacedNodes(t *testing.T) {
	tier.Need(t, tier.CI)
	const covered = 20
	for name, kind := range map[string]struct {
		sim.Options
		seeds int
	}{
		"copies": {sim.Options{Replaces: true}, tier.Pick(2, 2*covered, 300)},
		"parity": {sim.Options{Replaces: true, Stripes: true}, tier.Pick(1, covered, 200)},
	} {
		t.Run(name, func(t *testing.T) {
			cover, ran := runCampaign(t, kind.Options, kind.seeds, nil)
			t.Logf("%d replacements gave slots only to the new node", cover.Replacements)
			if ran >= covered && cover.Replacements == 0 {
				t.Error("every replacement moved slots between the other nodes")
			}
		})
	}
}
