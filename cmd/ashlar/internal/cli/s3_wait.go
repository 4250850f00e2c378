package cli

import (
	"context"
	"log/slog"
	"time"

	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// retryPause is the time between two attempts to reach the cluster.
	retryPause = 250 * time.Millisecond
	// remindEvery is the time between two lines of the log that say so.
	remindEvery = 30 * time.Second

	waitingForCluster = "waits for the cluster; check --endpoints if its metaservers run"
)

// awaitCluster calls try until it has succeeded, has failed for a reason that waiting does not fix, or ctx is done.
// Meanwhile it logs the message waiting.
func awaitCluster(ctx context.Context, logger *slog.Logger, waiting string, try func(context.Context) error) error {
	var said time.Time
	for {
		err := try(ctx)
		switch protocol.KindOf(err) {
		case protocol.Unavailable, protocol.NotLeader, protocol.Busy:
		default:
			return err
		}
		if time.Since(said) >= remindEvery {
			said = time.Now()
			logger.Warn(waiting, "error", err)
		}
		if !sleep.For(ctx, retryPause) {
			return ctx.Err()
		}
	}
}
