package hung

import (
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"
)

func TestOneCallAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Guard
		disk, began, calls := make(chan struct{}), time.Now(), 0
		write := func() error { <-disk; calls++; return nil }
		for range 100 {
			if err := g.Do(time.Second, write); !errors.Is(err, ErrNoResponse) {
				t.Fatal(err)
			}
		}
		if waited := time.Since(began); waited != time.Second || g.Busy() != time.Second {
			t.Errorf("the callers waited %v, and the guard is busy for %v", waited, g.Busy())
		}
		close(disk)
		synctest.Wait()
		if err := g.Do(time.Second, write); err != nil || calls != 2 || g.Busy() != 0 {
			t.Errorf("%d calls, busy for %v: %v", calls, g.Busy(), err)
		}
	})
}

func TestEachWaitsForTheLastDisk(t *testing.T) {
	for other, want := range map[error]error{nil: ErrNoResponse, fs.ErrNotExist: nil} {
		synctest.Test(t, func(t *testing.T) {
			got := Each([]*Guard{{}, {}}, time.Second, func(i int) (int, error) {
				if i == 0 {
					return 0, other
				}
				time.Sleep(time.Hour)
				return 1, nil
			})
			if !errors.Is(got[0].Err, other) || !errors.Is(got[1].Err, want) {
				t.Errorf("beside the result %v: %v", other, got)
			}
			time.Sleep(time.Hour)
		})
	}
}
