package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestCompressionOfBucket(t *testing.T) {
	const fast, off = pb.Compression_COMPRESSION_FAST, pb.Compression_COMPRESSION_OFF
	for level, want := range map[uint32]pb.Compression{4: fast, 5: off} {
		b := bucketTest{newMachine(t)}
		b.bootstrapAt(level, 0)
		b.mustApply(createBucketCommand("logs", &pb.BucketChange{Compression: new(off)}))
		prepared, err := state.Prepare(b.table, &pb.PrepareRequest{Bucket: "logs"})
		if err != nil || prepared.Compression != want || b.bucketInfo("logs").Compression != want {
			t.Errorf("level %d: %v, %v, %v", level, prepared, b.bucketInfo("logs"), err)
		}
		b.mustApply(deleteBucketCommand("logs"))
		if b.mustApply(createBucketCommand("logs", nil)); b.bucketInfo("logs").Compression != fast {
			t.Error("a new bucket has the compression of a deleted one")
		}
		row, err := state.ClusterRow(b.table)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := state.PlanBlockSize(row, 4<<20); (protocol.KindOf(err) == protocol.Unsupported) != (level < state.BlockSizeLevel) {
			t.Errorf("a cluster's block size at level %d: %v", level, err)
		}
	}
}

func TestForkInheritsCompression(t *testing.T) {
	c := newCopierAt(t, 5, 3)
	c.mustApply(createBucketCommand("docs", &pb.BucketChange{Compression: new(pb.Compression_COMPRESSION_OFF)}))
	c.beginFork("docs", "fork", nil)
	if got := c.rowOfBucket("fork").Compression; got != pb.Compression_COMPRESSION_OFF {
		t.Errorf("the fork has %v", got)
	}
}
