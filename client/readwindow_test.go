package client

import (
	"testing"
	"time"
)

func TestReadWindow(t *testing.T) {
	const budget, roundTrip = 32 << 20, 100 * time.Millisecond
	large := Object{Size: 1 << 30, Blocks: 1 << 10}
	c := &Client{cfg: Config{ReadAhead: DefaultReadAhead}, leastAhead: 2}
	w := c.newReadWindow(large)
	take := func(what string, blocks int, waited, age time.Duration, share int64, want int) {
		t.Helper()
		for range blocks {
			w.adapt(waited, age, share)
		}
		if w.blocks != want {
			t.Errorf("%s: the window is %d blocks, want %d", what, w.blocks, want)
		}
	}
	take("on loopback", 100, time.Millisecond, 3*time.Millisecond, budget, 2)
	take("on a full link", 100, time.Second, longFetch, budget, 2)
	take("after two round trips", 2, roundTrip, roundTrip, budget, 8)
	take("on a long link", 10, roundTrip, roundTrip, budget, 32)
	take("beside another reader", 1, roundTrip, roundTrip, budget/2, 16)
	take("beside many", 1, roundTrip, roundTrip, budget/32, DefaultReadAhead)
	take("with a slow caller", 100, 0, time.Second, budget, 2)
	w = c.newReadWindow(Object{Size: 1 << 20, Blocks: 1 << 10})
	take("with small blocks", 10, roundTrip, roundTrip, budget, DefaultReadAhead)
	w = (&Client{cfg: Config{ReadAhead: 3}}).newReadWindow(large)
	take("with Config.ReadAhead", 10, roundTrip, roundTrip, budget, 3)
}
