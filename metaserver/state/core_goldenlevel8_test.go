package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// sampleLevel8 returns every command that is new in feature level 8, or has a new field. Each feature has its
// samples beside its tests.
func sampleLevel8() []*record.Command {
	var all []*record.Command
	all = append(all, sampleAudit()...)
	all = append(all, sampleGaps()...)
	return all
}

// sampleRowsLevel8 returns every row with fields that are new in feature level 8. Only these fields are set.
func sampleRowsLevel8() []sample {
	var all []sample
	all = append(all, sampleRowsOfAudit()...)
	all = append(all, sampleRowsOfGaps()...)
	return all
}

// TestGoldenLevel8 is TestGoldenLevel2 for feature level 8.
func TestGoldenLevel8(t *testing.T) {
	commands := samplesAt(8, sampleLevel2(), sampleLevel3(), sampleLevel4(), sampleLevel5(), sampleLevel6(), sampleLevel7(), sampleLevel8())
	compareGoldenLevel(t, 8, sampleRowsLevel8(), commands)
}
