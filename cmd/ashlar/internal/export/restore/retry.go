package restore

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/protocol"
)

// maxAttempts bounds the transfers of one file.
const maxAttempts = 4

var backoff = sleep.Backoff{First: time.Second, Max: 8 * time.Second, Jitter: true}

// retry repeats a transfer after a transient failure that has changed nothing. The SDK cannot do that itself, because
// it cannot rewind the stream of an export's file.
func retry(ctx context.Context, transfer func() error) error {
	for failures := 0; ; failures++ {
		err := transfer()
		if err == nil || !isTransient(err) || failures+1 == maxAttempts || ctx.Err() != nil {
			return err
		}
		sleep.For(ctx, backoff.Pause(failures))
	}
}

func isTransient(err error) bool {
	kind := protocol.KindOf(err)
	return kind == protocol.Unavailable || kind == protocol.Busy || kind == protocol.ClaimsRefused
}
