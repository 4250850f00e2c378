package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// sampleLevel7 returns every command that is new in feature level 7, or has a new field. Each feature has its
// samples beside its tests.
func sampleLevel7() []*record.Command {
	var all []*record.Command
	all = append(all, sampleAccessRules()...)
	all = append(all, sampleInline()...)
	return all
}

// sampleRowsLevel7 returns every row with fields that are new in feature level 7. Only these fields are set.
func sampleRowsLevel7() []sample {
	var all []sample
	all = append(all, sampleRowsOfAccessRules()...)
	all = append(all, sampleRowsOfInline()...)
	return all
}

// TestGoldenLevel7 is TestGoldenLevel2 for feature level 7.
func TestGoldenLevel7(t *testing.T) {
	compareGoldenLevel(t, 7, sampleRowsLevel7(), samplesAt(7, sampleLevel2(), sampleLevel3(), sampleLevel4(), sampleLevel5(), sampleLevel6(), sampleLevel7()))
}
