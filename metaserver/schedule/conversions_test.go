package schedule_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// The simulation in integration/sim/repair tests the rules of conversions.go. It deletes nothing.
func TestBlocksThatAreConvertedToCopiesLeaveAStripeOutsideTheReserve(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	id := b.blockRow(texts[0]).Stripes[0].Stripe
	b.deleteObject(texts[0])
	row, err := state.BucketRow(b.table, "bucket")
	b.require(err)
	b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "bucket", Redundancy: 5, Convert: true, IfVersion: row.Version}}})
	b.mustApply(&record.Command{Body: &record.Command_ConvertStep{ConvertStep: &record.ConvertStep{Bucket: "bucket", Count: state.MaxBatch}}})
	b.mustApply(&record.Command{Body: &record.Command_EndStripes{EndStripes: &record.StripeList{Stripes: []uint64{id}}}})
	if stored, waiting := b.runNearlyFull(); len(stored) > 0 || waiting&(1<<state.ClassRedundancy|1<<state.ClassMove) == 0 {
		t.Errorf("ordered %v, waiting %b", stored, waiting)
	}
}
