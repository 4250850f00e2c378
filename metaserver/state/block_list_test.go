package state_test

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ListBlocks returns every record once, in order, with pages of any size. Each agrees with
// BlockInfo.
func TestBlockList(t *testing.T) {
	m := bootstrappedMachine(t, 3)
	texts := []string{"a", "b", "c", "d", "e"}
	m.mustApply(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
		Bucket: "bucket", Name: "name", Size: uint64(100 * len(texts)), Blocks: blocksOf(texts...),
		Claims: claimsOf(len(texts), m.Version(), 1, 2, 3),
	}}})
	for _, limit := range []uint32{1, 2, 5, 0} {
		q := &pb.BlockListRequest{Limit: limit}
		rows := 0
		for last := []byte(nil); ; q.After = last {
			page, err := state.ListBlocks(m.table, q)
			if err != nil || limit > 0 && len(page.Blocks) > int(limit) {
				t.Fatalf("%d rows, %v", len(page.GetBlocks()), err)
			}
			for _, b := range page.Blocks {
				one, err := state.BlockInfo(m.table, &pb.BlockInfoRequest{Hash: b.Hash})
				one.Wanted = nil
				if err != nil || !proto.Equal(one, b) || bytes.Compare(last, b.Hash) >= 0 {
					t.Errorf("%v, %v; BlockInfo says %v", b, err, one)
				}
				last = b.Hash
				rows++
			}
			if len(page.Next) == 0 {
				break
			}
		}
		if rows != len(texts) {
			t.Errorf("pages of %d have %d rows", limit, rows)
		}
	}
	if _, err := state.ListBlocks(m.table, &pb.BlockListRequest{After: []byte{1}}); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("after a part of a hash: %v", err)
	}
}
