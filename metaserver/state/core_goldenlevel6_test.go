package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// sampleLevel6 returns every command that is new in feature level 6, or has a new field. Each feature has its
// samples beside its tests.
func sampleLevel6() []*record.Command {
	var all []*record.Command
	return all
}

// sampleRowsLevel6 returns every row with fields that are new in feature level 6. Only these fields are set.
func sampleRowsLevel6() []sample {
	var all []sample
	all = append(all, sampleRowsOfPeople()...)
	return all
}

// TestGoldenLevel6 is TestGoldenLevel2 for feature level 6.
func TestGoldenLevel6(t *testing.T) {
	compareGoldenLevel(t, 6, sampleRowsLevel6(), samplesAt(6, sampleLevel2(), sampleLevel3(), sampleLevel4(), sampleLevel5(), sampleLevel6()))
}
