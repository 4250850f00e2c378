package yield_test

import (
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/yield"
)

func newBusyGate(turns int) *yield.Gate {
	g := yield.NewGate(turns)
	for range yield.BusyRequests {
		g.NoteRequest()
	}
	return g
}

func TestOnlyManyRequestsMakeBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := yield.NewGate(1)
		for range 100 {
			g.NoteRequest()
			if time.Sleep(time.Second / 5); g.IsBusy() {
				t.Fatal("five requests a second make it busy")
			}
		}
		if g = newBusyGate(1); !g.IsBusy() {
			t.Error("many requests do not make it busy")
		}
		if time.Sleep(3 * time.Second); g.IsBusy() {
			t.Error("it stays busy without requests")
		}
	})
}

func TestWaitsAreCountedUntilTheGateIsOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newBusyGate(1)
		g.Enter(t.Context())
		g.Enter(t.Context())
		g.SetOff(true)
		if g.Enter(t.Context()); g.Waited() != yield.MaxWait {
			t.Errorf("work has waited for %v", g.Waited())
		}
	})
}

func TestWorkTakesTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const work = 10 * time.Millisecond
		for _, c := range []struct {
			name string
			gate *yield.Gate
			want time.Duration
		}{
			{"no gate", nil, work}, {"quiet", yield.NewGate(1), work}, {"one turn", newBusyGate(1), 7 * work}, {"two turns", newBusyGate(2), 3 * work},
		} {
			begun := time.Now()
			var workers sync.WaitGroup
			for range 4 {
				workers.Go(func() {
					defer c.gate.Enter(t.Context())()
					time.Sleep(work)
				})
			}
			if workers.Wait(); time.Since(begun) != c.want {
				t.Errorf("%s: four pieces of work took %v, want %v", c.name, time.Since(begun), c.want)
			}
		}
	})
}

func TestWorkThatHangsStopsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, begun := newBusyGate(1), time.Now()
		g.Enter(t.Context())
		if g.Enter(t.Context())(); time.Since(begun) != yield.MaxWait {
			t.Errorf("the next one waited for %v", time.Since(begun))
		}
	})
}

func TestWriterRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const work = 10 * time.Millisecond
		for _, c := range []struct {
			gate *yield.Gate
			want time.Duration
		}{{yield.NewGate(1), 5 * work}, {newBusyGate(1), 5 * (1 + yield.RestShare) * work}} {
			w, begun := c.gate.Writer(t.Context(), io.Discard), time.Now()
			for range 5 {
				time.Sleep(work)
				if n, err := w.Write([]byte("row")); n != 3 || err != nil {
					t.Fatal(n, err)
				}
			}
			if took := time.Since(begun); took != c.want {
				t.Errorf("five steps took %v, want %v", took, c.want)
			}
		}
	})
}
