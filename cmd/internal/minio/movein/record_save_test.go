package movein

import (
	"context"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
)

// Otherwise the order that has cancelled a write fails at its own, because the record has changed since it was read.
func TestCancelledSaveHasAKnownOutcome(t *testing.T) {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()
	rec := &record{Format: recordFormat}
	for round := range 100 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(round)*50*time.Microsecond)
		rec.Problems = round
		_ = rec.save(ctx, c)
		cancel()
		if err := rec.save(t.Context(), c); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
	}
}
