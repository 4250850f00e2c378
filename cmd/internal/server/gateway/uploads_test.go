package gateway

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestLongScansForUploadsAreRare(t *testing.T) {
	const during = 49*time.Hour + 30*time.Minute
	for takes, want := range map[time.Duration]int{time.Second: 50, 6 * time.Minute: 5, 5 * time.Hour: 2} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), during)
			defer cancel()
			scans := 0
			endAbandonedUploads(ctx, func(context.Context) (int, error) {
				scans++
				time.Sleep(takes)
				return 0, nil
			}, slog.New(slog.DiscardHandler))
			if scans != want {
				t.Errorf("%d scans of %v in %v, want %d", scans, takes, during, want)
			}
		})
	}
}
