package api

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestFeedWaitersAreBounded(t *testing.T) {
	var a API
	a.feedWaiters.Store(maxFeedWaiters)
	_, err := a.awaitEvent(t.Context(), &pb.FeedRequest{Bucket: "docs", WaitMs: 1}, protocol.Version{})
	if left := a.feedWaiters.Load(); protocol.KindOf(err) != protocol.Busy || left != maxFeedWaiters {
		t.Errorf("%d waiters are counted: %v", left, err)
	}
}
