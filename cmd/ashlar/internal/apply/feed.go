package apply

import (
	"context"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// ParseFeed reads how long a change feed keeps its events, or off, which is 0. TrashText writes the same.
func ParseFeed(text string) (time.Duration, error) { return parseKeep(text, protocol.MaxFeedKeepMs) }

func (b bucket) feed(ctx context.Context) (time.Duration, error) {
	present, err := b.client.Bucket(ctx, b.name)
	return present.FeedKeep, err
}

func (b bucket) setFeed(ctx context.Context, keep time.Duration) error {
	return b.Change(ctx, client.BucketChange{FeedKeep: &keep})
}

func (b bucket) refuseFeedEnd(_ context.Context, old, next time.Duration) (string, error) {
	if next > 0 {
		return "", nil
	}
	return fmt.Sprintf("its readers would lose up to %s of events; to do that on purpose, run `ashlar bucket set %s --feed off`", text.Duration(old), b.name), nil
}
