package sim_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/sim"
	"github.com/ashlar/ashlar/integration/tier"
)

// coveredStripes is how many seeds with stripes are enough for every event.
const coveredStripes = 60

func TestStripes(t *testing.T) {
	tier.Need(t, tier.CI)
	cover, ran := runCampaign(t, sim.Options{Stripes: true}, tier.Pick(1, coveredStripes, 500),
		func(c *sim.Cover) []string { return c.Stripes.Missing() })
	t.Logf("\n%s", cover.Stripes.String())
	if missing := cover.Stripes.Missing(); ran >= coveredStripes && len(missing) > 0 {
		t.Errorf("never happened: %q", missing)
	}
}

func TestBornStripes(t *testing.T) {
	tier.Need(t, tier.CI)
	cover, ran := runCampaign(t, sim.Options{Born: true}, tier.Pick(1, coveredStripes, 500),
		func(c *sim.Cover) []string { return c.Births.Missing(false) })
	t.Logf("\n%s%s", cover.Births.String(), cover.Stripes.String())
	if missing := cover.Births.Missing(false); ran >= coveredStripes && len(missing) > 0 {
		t.Errorf("never happened: %q", missing)
	}
}

func TestVerifiedStripes(t *testing.T) {
	tier.Need(t, tier.CI)
	const covered = coveredStripes / 4
	cover, ran := runCampaign(t, sim.Options{Checksums: true}, tier.Pick(1, covered, 500), nil)
	t.Logf("\n%s%s", cover.Births.String(), cover.Stripes.String())
	if missing := cover.Births.Missing(true); ran >= covered && len(missing) > 0 {
		t.Errorf("never happened: %q", missing)
	}
}

func TestSeedReplaysARunWithStripes(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, born := range []bool{false, true} {
		once, again := sim.Run(sim.Options{Seed: 1, Stripes: true, Born: born}), sim.Run(sim.Options{Seed: 1, Stripes: true, Born: born, Trace: true})
		if once.Fingerprint != again.Fingerprint || once.Steps != again.Steps {
			t.Errorf("%d steps to %s, then %d to %s", once.Steps, once.Fingerprint, again.Steps, again.Fingerprint)
		}
	}
}
