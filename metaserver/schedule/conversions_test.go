package schedule_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// convertBucket gives the bed's bucket and its few objects another redundancy.
func (b *stripeBed) convertBucket(q *record.PutBucket) {
	b.tb.Helper()
	row, err := state.BucketRow(b.table, "bucket")
	b.require(err)
	q.Bucket, q.Convert, q.IfVersion = "bucket", true, row.Version
	b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: q}})
	b.mustApply(&record.Command{Body: &record.Command_ConvertStep{ConvertStep: &record.ConvertStep{Bucket: "bucket", Count: state.MaxBatch}}})
}

// The simulation in integration/sim/repair tests the rules of conversions.go. It deletes nothing.
func TestBlocksThatAreConvertedToCopiesLeaveAStripeOutsideTheReserve(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	id := b.blockRow(texts[0]).Stripes[0].Stripe
	b.deleteObject(texts[0])
	b.convertBucket(&record.PutBucket{Redundancy: 5})
	b.mustApply(&record.Command{Body: &record.Command_EndStripes{EndStripes: &record.StripeList{Stripes: []uint64{id}}}})
	if stored, waiting := b.runNearlyFull(); len(stored) > 0 || waiting&(1<<state.ClassRedundancy|1<<state.ClassMove) == 0 {
		t.Errorf("ordered %v, waiting %b", stored, waiting)
	}
}

// The cluster's factor is 3, and the code is worth four copies.
func TestBlocksThatAreConvertedBackToACodeKeepItsWorth(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	id := b.blockRow(texts[0]).Stripes[0].Stripe
	b.convertBucket(&record.PutBucket{Redundancy: 5})
	b.mustApply(&record.Command{Body: &record.Command_EndStripes{EndStripes: &record.StripeList{Stripes: []uint64{id}}}})
	b.convertBucket(&record.PutBucket{Code: uint32(fourThree)})
	b.pass(0)
	b.wantCopies(4, texts...)
}
