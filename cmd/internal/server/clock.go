package server

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
)

// firstYear is when the CA of every cluster becomes valid. Before it, no server can verify even its own certificate.
const firstYear = 2000

func isClockSet() bool { return time.Now().UTC().Year() >= firstYear }

// awaitClock waits until the wall clock has been set. A machine without a working hardware clock boots in 1970.
func (s *runningServer) awaitClock(ctx context.Context, address string) error {
	if isClockSet() {
		return nil
	}
	return s.waitBehindPlaceholder(ctx, address, func(ctx context.Context) error {
		var said time.Time
		for !isClockSet() {
			if time.Since(said) >= remindEvery {
				said = time.Now()
				s.logger.Warn("waits until the clock is set, because no certificate is valid at this time; check NTP, or set the date",
					"clock", text.Time(said.UTC()))
			}
			if !sleep.For(ctx, retryPause) {
				return ctx.Err()
			}
		}
		return nil
	})
}
