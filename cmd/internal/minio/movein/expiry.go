package movein

import (
	"context"
	"log/slog"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// expiryTick is how often the move looks for changed lifecycle rules, and for buckets in which something has become due.
	expiryTick = time.Minute
	// expiryRest is the least pause after the walk of a bucket, as a multiple of its duration.
	expiryRest = 10
)

// expiryWalk is the last walk of a bucket.
type expiryWalk struct {
	rules client.Version
	next  time.Time
}

// expireUnmoved applies lifecycle rules to the objects that wait in MinIO's folders, also while the move is paused or blocked.
func (m *Mover) expireUnmoved(ctx context.Context, move *moving.Move, log *slog.Logger) {
	mayCopy := func() bool { return m.shown.read().State != movestatus.Blocked } // The last space is for clients.
	walks := map[string]expiryWalk{}
	for ok := true; ok; ok = sleep.For(ctx, expiryTick) {
		for _, bucket := range move.Buckets() {
			row, err := move.Client().Bucket(ctx, bucket)
			last, begun := walks[bucket], time.Now()
			isUpToDate := last.rules == row.Lifecycle && begun.Before(last.next)
			if err != nil || row.Lifecycle.IsZero() || isUpToDate {
				continue
			}
			wait, err := s3.ViewMovingBucket(move, bucket, move.Client(), nil).TakeExpired(ctx, mayCopy)
			if err != nil && ctx.Err() == nil {
				log.Warn("cannot expire all objects that wait in MinIO's files; will try again", "bucket", bucket, "error", err)
			}
			walks[bucket] = expiryWalk{row.Lifecycle, begun.Add(max(wait, (1+expiryRest)*time.Since(begun)))}
		}
	}
}
