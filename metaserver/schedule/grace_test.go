package schedule_test

import (
	"math"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// bedWithGrace returns a bed at a feature level, with one unreferenced block. grace is in
// milliseconds.
func bedWithGrace(t *testing.T, level uint32, grace uint64) *bed {
	b := newBed(t, 3, func(s *record.Settings) { s.FeatureLevel, s.GraceMs = level, grace })
	b.elapsed = 5_000
	b.commitBlock("a", 1, 2, 3)
	b.deleteObject("a")
	return b
}

func (b *bed) changeSettings(change func(*record.Settings)) {
	b.tb.Helper()
	c, err := state.ClusterRow(b.table)
	if err != nil {
		b.tb.Fatal(err)
	}
	change(c.Settings)
	b.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: c.Settings, IfVersion: c.SettingsVersion}}})
}

func (b *bed) plansCondemn() bool {
	b.tb.Helper()
	for _, c := range b.plan(b.observe()).Commands {
		if c.GetCondemn() != nil {
			return true
		}
	}
	return false
}

// TestNoClockEndsAGrace: the leader's wall clock jumps after a block became unreferenced,
// forward or back. The block's grace still ends when that much time has really passed, and
// not before.
func TestNoClockEndsAGrace(t *testing.T) {
	const year = 365 * 24 * 3600 * 1000
	for _, leap := range []int64{-year, -1_000_000, 0, 3600 * 1000, 60 * 24 * 3600 * 1000, year, math.MaxInt64 - 2_000_000} {
		b := bedWithGrace(t, 2, 1000)
		b.now += leap
		for b.elapsed = 5_000; b.elapsed < 6_000; b.elapsed += 333 {
			if b.plansCondemn() {
				t.Fatalf("a clock that leaps by %d ms ended a grace of 1000 ms after %d", leap, b.elapsed-5_000)
			}
		}
		if b.elapsed = 6_000; !b.plansCondemn() {
			t.Errorf("a clock that leaps by %d ms keeps a grace from ending", leap)
		}
	}
}

// TestLongestGrace: a grace time near the largest integer never ends, at any feature level.
func TestLongestGrace(t *testing.T) {
	tier.Need(t, tier.CI)
	for level := uint32(1); level <= state.FeatureLevel; level++ {
		for _, grace := range []uint64{math.MaxInt64 / 4, math.MaxInt64/4 + 1, math.MaxInt64 - 1, math.MaxInt64, math.MaxInt64 + 1, math.MaxUint64} {
			b := bedWithGrace(t, level, grace)
			b.elapsed += 1 << 40
			b.now += 1 << 40
			if b.plansCondemn() {
				t.Errorf("level %d: a grace of %d ms is over", level, grace)
			}
			if p := b.plan(b.observe()); p.NextDueUnixMs <= b.now {
				t.Errorf("level %d: with a grace of %d ms something is due at %d, now %d", level, grace, p.NextDueUnixMs, b.now)
			}
		}
	}
}

// TestShorterGrace: if the grace time is shortened, blocks that wait already wait no longer
// than the new time, counted from the change.
func TestShorterGrace(t *testing.T) {
	b := bedWithGrace(t, 2, 1_000_000)
	b.elapsed = 7_000
	b.changeSettings(func(s *record.Settings) { s.GraceMs = 1000 })
	if b.elapsed = 7_999; b.plansCondemn() {
		t.Error("the new grace was cut short")
	}
	if b.elapsed = 8_000; !b.plansCondemn() {
		t.Error("the new grace does not end")
	}
}

// TestGraceAcrossLevels: at feature level 1 a wall clock measures the grace. When level 2
// comes into force, the grace of waiting blocks begins again, whatever that clock has
// shown.
func TestGraceAcrossLevels(t *testing.T) {
	b := newBed(t, 3, func(s *record.Settings) { s.FeatureLevel, s.GraceMs = 1, 1000 })
	b.now = 1_700_000_000_000
	b.commitBlock("a", 1, 2, 3)
	b.deleteObject("a")
	b.changeSettings(func(s *record.Settings) { s.FeatureLevel = 2 })
	b.now += 1 << 40
	if b.elapsed = 999; b.plansCondemn() {
		t.Error("the grace was cut short")
	}
	if b.elapsed = 1000; !b.plansCondemn() {
		t.Error("the grace does not end")
	}
}
