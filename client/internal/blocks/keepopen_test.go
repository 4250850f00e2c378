package blocks

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAConnectionToADistantNodeStaysOpen(t *testing.T) {
	for _, c := range []struct {
		name           string
		distance, disk time.Duration
		rest           time.Duration
		connections    int64
	}{
		{"a distant node", 100 * time.Millisecond, 0, 10 * time.Minute, 1},
		{"a long rest", 100 * time.Millisecond, 0, keepOpenFor + time.Minute, 2},
		{"a near node", time.Millisecond, 0, 10 * time.Minute, 2},
		{"a near node with a slow disk", time.Millisecond, 100 * time.Millisecond, 10 * time.Minute, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, plain := newWorld(t, 1), []byte("the block")
			w.link.roundTrip.Store(int64(c.distance))
			w.nodes[0].setGet(respondAfter(c.disk, plain))
			for _, rest := range []time.Duration{0, c.rest} {
				time.Sleep(rest)
				if _, err := w.fleet.Fetch(t.Context(), w.refTo(plain)); err != nil {
					t.Fatal(err)
				}
			}
			if got := w.link.connections.Load(); got != c.connections {
				t.Errorf("%s: %d connections, want %d", c.name, got, c.connections)
			}
		})
	}
}
