package state_test

import (
	"bytes"
	"testing"

	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestEventNamesTheClientOfAGateway(t *testing.T) {
	gateway, client := []byte{10, 0, 0, 1}, []byte{192, 0, 2, 7}
	for name, c := range map[string]struct {
		level                  uint32
		from, clientFrom, want []byte
	}{
		"through a gateway":     {10, gateway, client, client},
		"without a gateway":     {10, client, nil, client},
		"before level 10":       {9, gateway, client, gateway},
		"an import of a move":   {10, movemark.Address(), client, movemark.Address()},
		"the address of a move": {10, gateway, movemark.Address(), gateway},
	} {
		m := newCopierAt(t, c.level, 3)
		m.mustApply(createBucketCommand("docs", &pb.BucketChange{FeedKeepMs: new(uint64(1e9))}))
		after := versionPB(m.Version())
		put := sizedCommit("docs", "a", 1)
		put.From, put.ClientFrom = c.from, c.clientFrom
		m.mustApply(put)
		feed, err := state.ReadFeed(m.table, &pb.FeedRequest{Bucket: "docs", After: after})
		if err != nil || len(feed.Events) != 1 || !bytes.Equal(feed.Events[0].From, c.want) {
			t.Errorf("%s: %v, %v", name, feed, err)
		}
	}
}
