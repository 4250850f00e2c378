package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// sampleLevel5 returns every command that is new in feature level 5, or has a new field. Each feature has its
// samples beside its tests.
func sampleLevel5() []*record.Command {
	var all []*record.Command
	all = append(all, checkedRemovalCommand(2, 1, 3))
	all = append(all, sampleLimits()...)
	return all
}

// sampleRowsLevel5 returns every row with fields that are new in feature level 5. Only these fields are set.
func sampleRowsLevel5() []sample {
	var all []sample
	all = append(all, sampleRowsOfLimits()...)
	return all
}

// TestGoldenLevel5 is TestGoldenLevel2 for feature level 5.
func TestGoldenLevel5(t *testing.T) {
	compareGoldenLevel(t, 5, sampleRowsLevel5(), samplesAt(5, sampleLevel2(), sampleLevel3(), sampleLevel4(), sampleLevel5()))
}
