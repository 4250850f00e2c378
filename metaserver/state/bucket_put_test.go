package state_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestPutBucketRunsOnceFromLevel4(t *testing.T) {
	for _, level := range []uint32{3, 4} {
		b := bucketTest{newMachine(t)}
		b.bootstrapAt(level, 3)
		b.mustApply(openSessionCommand("s"))
		set := func(keepMs uint64, read *pb.Version) *record.Command {
			asked := &pb.BucketSetRequest{Call: b.sessionCall("s", 1, 1), Bucket: "docs", TrashKeepMs: &keepMs}
			return &record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "docs", TrashKeepMs: keepMs, IfVersion: read, Asked: asked}}}
		}
		before := b.bucketInfo("docs").Version
		first := b.mustApply(set(1000, before))
		if level == 3 {
			b.refuses(protocol.Changed, set(1000, before))
			continue
		}
		b.setTrash("docs", 2000)
		// The leader may have read the settings before the first attempt, or after a later change.
		for _, read := range []*pb.Version{before, b.bucketInfo("docs").Version} {
			if again := b.mustApply(set(1000, read)); !proto.Equal(again, first) {
				t.Errorf("the retry got %v, the first attempt %v", again, first)
			}
		}
		if keep := b.bucketInfo("docs").TrashKeepMs; keep != 2000 {
			t.Errorf("a retry has undone a later change: the trash keeps %d ms", keep)
		}
		if other := b.applyOne(set(3000, b.bucketInfo("docs").Version)); protocol.Kind(other.Kind) != protocol.InvalidArgument {
			t.Errorf("another request under the same sequence got %v", other)
		}
	}
}
