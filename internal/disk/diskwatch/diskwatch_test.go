package diskwatch

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// device is a disk whose calls take as long as the test says, also those that have begun.
type device struct {
	Watcher
	// block is the latency of blocks and of measurements, and small that of probes.
	block, small, touched atomic.Int64
}

const never = 1000 * time.Hour

func (d *device) call(latency *atomic.Int64) time.Duration {
	d.touched.Add(1)
	begun := time.Now()
	for time.Since(begun) < time.Duration(latency.Load()) {
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(begun)
}

func (d *device) setLatency(block, small time.Duration) {
	d.block.Store(int64(block))
	d.small.Store(int64(small))
}

func TestOneLateReadLeadsToOneState(t *testing.T) {
	type moment struct {
		after time.Duration
		want  State
	}
	for name, c := range map[string]struct {
		block, small time.Duration
		moments      []moment
	}{
		"quick":             {0, 0, []moment{{time.Minute, Works}}},
		"spins up":          {15 * time.Second, 15 * time.Second, []moment{{14 * time.Second, Works}}},
		"slow":              {time.Second, time.Second, []moment{{3 * time.Second, Works}, {time.Hour, Slow}}},
		"behind a big sync": {never, time.Second, []moment{{30 * time.Second, Works}, {35 * time.Second, Slow}, {time.Hour, Slow}}},
		"hangs":             {never, never, []moment{{30 * time.Second, Works}, {35 * time.Second, Hung}, {time.Hour, Hung}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := new(device)
			d.SetProbe(func() { d.call(&d.small) })
			var running sync.WaitGroup
			defer running.Wait()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			running.Go(func() {
				d.Watch(ctx, Gauge{Read: func() time.Duration { return d.call(&d.block) }, Sync: func() {}, Changed: func(time.Duration) {}})
			})
			d.setLatency(c.block, c.small)
			begun := time.Now()
			running.Go(func() {
				defer d.EndRead(d.Begin(), 0)
				d.call(&d.block)
			})
			for _, m := range c.moments {
				time.Sleep(m.after - time.Since(begun))
				if got := d.State(); got != m.want || (d.Delay() > 0) != (got != Works) {
					t.Errorf("%s: after %v, the state is %d and the delay %v", name, m.after, got, d.Delay())
				}
			}

			d.setLatency(0, 0)
			time.Sleep(time.Minute)
			touched := d.touched.Load()
			time.Sleep(time.Hour)
			if d.State() != Works || d.touched.Load() != touched {
				t.Errorf("%s: the idle disk has the state %d, after %d more calls", name, d.State(), d.touched.Load()-touched)
			}
		})
	}
}

func TestAHangComesBeforeOtherStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := new(device)
		d.SetProbe(func() { d.call(&d.small) })
		expect := func(want State) {
			t.Helper()
			if got := d.State(); got != want || got.IsUsable() != (want == Works) {
				t.Errorf("the state is %d instead of %d", got, want)
			}
		}
		d.SetFailed(true)
		d.SetMount(Works)
		expect(Failed)
		d.SetMount(Absent)
		d.setLatency(0, never)
		for range 3 {
			d.Suspect()
		}
		time.Sleep(HungAfter)
		expect(Absent)
		time.Sleep(time.Second)
		expect(Hung)
		if d.touched.Load() != 1 || d.Delay() != 0 {
			t.Errorf("%d probes wait for the failed disk, which delays its node by %v", d.touched.Load(), d.Delay())
		}
		d.setLatency(0, 0)
		time.Sleep(time.Second)
		expect(Absent)
		d.SetMount(Works)
		d.SetFailed(false)
		expect(Works)
	})
}

func TestAQuickOperationDuringATickStartsNoMeasurement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(2*measurePause - time.Millisecond) // The clock of a bubble begins at a tick.
		d := new(device)
		begun := d.Begin()
		time.AfterFunc(usualSeek, func() { d.EndSync(begun, 0) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		d.Watch(ctx, Gauge{Read: func() time.Duration { return d.call(&d.block) }, Sync: func() {}})
		if d.touched.Load() != 0 {
			t.Error("the disk was measured")
		}
	})
}
