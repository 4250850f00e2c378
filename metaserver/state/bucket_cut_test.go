package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

func sampleCut() *record.Command {
	return createBucketCommand("dumps", &pb.BucketChange{CutByContent: new(true)})
}

func sampleRowOfCut() sample {
	return sample{"Bucket that cuts by content", &record.Bucket{CutByContent: true}}
}

func TestCutOfBucket(t *testing.T) {
	b := bucketTest{newMachine(t)}
	b.bootstrapAt(4, 0)
	want := func(byContent, used bool) {
		t.Helper()
		prepared, err := state.Prepare(b.table, &pb.PrepareRequest{Bucket: "dumps"})
		if err != nil || prepared.CutByContent != byContent || b.bucketInfo("dumps").CutByContent != byContent {
			t.Errorf("want by content %v: %v, %v, %v", byContent, prepared, b.bucketInfo("dumps"), err)
		}
		if status, err := state.Status(b.table); err != nil || status.BlockSizesUsed != used {
			t.Errorf("want block_sizes_used %v: %v, %v", used, status, err)
		}
	}
	b.mustApply(createBucketCommand("dumps", nil))
	want(false, false)
	for _, byContent := range []bool{true, false, true} {
		b.mustApply(updateBucketCommand("dumps", &pb.BucketChange{CutByContent: &byContent}))
		want(byContent, true)
	}
	b.mustApply(blockSizeCommand("dumps", 1<<20))
	want(true, true)
	b.mustApply(deleteBucketCommand("dumps"))
	b.mustApply(createBucketCommand("dumps", nil))
	want(false, true)
}
