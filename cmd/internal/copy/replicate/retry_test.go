package replicate

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkWithoutProgressIsEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		err := watchProgress(t.Context(), time.Minute, func(ctx context.Context, progress func()) error {
			for range 10 {
				<-time.After(59 * time.Second)
				progress()
			}
			<-ctx.Done()
			return ctx.Err()
		})
		if took := time.Since(began); !errors.Is(err, ErrStalled) || isLasting(err) || took != 650*time.Second {
			t.Errorf("ended after %s with %v", took, err)
		}
	})
}
