package prober

import (
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAKeptLinkIsProbedThoroughlyOnlyInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var routine, thorough atomic.Int32
		var isBroken atomic.Bool
		p := New(t.Context(), 3*time.Second, time.Minute)
		defer p.Close()
		p.Keep([]string{"peer"}, func(_ context.Context, _ string, isThorough bool) error {
			if isThorough {
				thorough.Add(1)
			} else {
				routine.Add(1)
			}
			if isBroken.Load() {
				return syscall.EHOSTUNREACH
			}
			return nil
		})
		expect := func(when string, after time.Duration, wantRoutine, wantThorough int32, want pb.Link_State) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			state := pb.Link_WORKS
			for _, e := range p.Entries() {
				state = e.State()
			}
			if r, th := routine.Swap(0), thorough.Swap(0); r != wantRoutine || th != wantThorough || state != want {
				t.Errorf("%s: %d routine and %d thorough probes, and the link is %v", when, r, th, state)
			}
		}
		expect("at rest", thoroughEvery, 29, 2, pb.Link_WORKS)
		time.Sleep(time.Second)
		p.SuspectAll()
		expect("after a suspicion", 2*time.Second, 0, 1, pb.Link_WORKS)
		isBroken.Store(true)
		expect("after a fault", time.Minute+3*time.Second, 1, 1, pb.Link_BROKEN)
		isBroken.Store(false)
		p.Retry("peer")
		expect("after the peer's return", 0, 0, 1, pb.Link_WORKS)
		expect("until it is steady", time.Minute, 0, 3, pb.Link_WORKS)
		p.Keep(nil, nil)
		expect("after its removal", time.Hour, 0, 0, pb.Link_WORKS)
	})
}

func TestATrickleIsNotBusy(t *testing.T) {
	for name, c := range map[string]struct {
		events uint64
		every  time.Duration
		want   bool
	}{
		"one event in five seconds":   {1, 5 * time.Second, false},
		"four events in five seconds": {4, 5 * time.Second, false},
		"two events a second":         {1, time.Second / 2, true},
		"a rare burst":                {1 << 62, time.Hour, true},
	} {
		var u Usage
		now, isBusy := time.Now(), false
		for range 20 {
			now = now.Add(c.every)
			isBusy = u.Add(c.events, time.Second, now)
		}
		if isBusy != c.want || u.Add(1, time.Second, now.Add(5*time.Second)) {
			t.Errorf("%s: busy is %v, or lasts", name, isBusy)
		}
	}
}
