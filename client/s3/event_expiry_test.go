package s3

import (
	"net/url"
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestWatchReportsExpiry(t *testing.T) {
	for want, patterns := range map[string][]string{
		"s3:ObjectRemoved:Delete":       {"s3:ObjectRemoved:*"},
		"s3:LifecycleExpiration:Delete": {"s3:ObjectRemoved:*", "s3:LifecycleExpiration:*"},
	} {
		q := &request{gateway: &Gateway{}, query: url.Values{"events": patterns}}
		got := q.selectEvents([]*pb.FeedEvent{{Kind: pb.FeedKind_FEED_KIND_DELETE, Cause: pb.TrashCause_TRASH_CAUSE_EXPIRED}})
		if len(got) != 1 || got[0].Records[0].EventName != want {
			t.Errorf("%q: %+v", patterns, got)
		}
	}
}
