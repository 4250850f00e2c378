package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func blockSizeCommand(bucket string, size uint32) *record.Command {
	return updateBucketCommand(bucket, &pb.BucketChange{BlockSize: &size})
}

func TestBlockSizeOfBucket(t *testing.T) {
	b := newBucketTest(t)
	want := func(size uint32, used bool) {
		t.Helper()
		prepared, err := state.Prepare(b.table, &pb.PrepareRequest{Bucket: "films"})
		if err != nil || prepared.BlockSize != size || b.bucketInfo("films").BlockSize != size {
			t.Errorf("want the size %d: %v, %v, %v", size, prepared, b.bucketInfo("films"), err)
		}
		if status, err := state.Status(b.table); err != nil || status.BlockSizesUsed != used {
			t.Errorf("want block_sizes_used %v: %v, %v", used, status, err)
		}
	}
	b.mustApply(createBucketCommand("films", nil))
	b.refuses(protocol.InvalidArgument, blockSizeCommand("films", protocol.MinBucketBlockSize-1))
	b.refuses(protocol.InvalidArgument, blockSizeCommand("films", protocol.MaxBucketBlockSize+1))
	want(0, false)
	for _, size := range []uint32{protocol.MinBucketBlockSize, 0, protocol.MaxBucketBlockSize} {
		b.mustApply(blockSizeCommand("films", size))
		want(size, true)
	}
	b.mustApply(deleteBucketCommand("films"))
	b.mustApply(createBucketCommand("films", nil))
	want(0, true)
}
