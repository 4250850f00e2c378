package client

import (
	"testing"
	"time"
)

func TestReadWindow(t *testing.T) {
	const budget, roundTrip = 32 << 20, 100 * time.Millisecond
	large := Object{Size: 1 << 30, Blocks: 1 << 10}
	c := &Client{cfg: Config{ReadAhead: DefaultReadAhead}}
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
	take("on loopback", 100, time.Millisecond, 3*time.Millisecond, budget, DefaultReadAhead)
	take("on a full link", 100, roundTrip, (DefaultReadAhead+1)*roundTrip, budget, DefaultReadAhead)
	take("after a round trip", 1, roundTrip, roundTrip, budget, 2*DefaultReadAhead)
	take("on a long link", 10, roundTrip, roundTrip, budget, 31)
	take("after a slow fetch", 1, time.Second, longFetch, budget, 15)
	take("beside another reader", 1, roundTrip, roundTrip, budget/2, 15)
	take("beside many", 1, roundTrip, roundTrip, budget/32, DefaultReadAhead)
	take("alone again", 10, roundTrip, roundTrip, budget, 31)
	take("with a slow caller", 1000, 0, time.Second, budget, DefaultReadAhead)
	w = c.newReadWindow(Object{Size: 1 << 20, Blocks: 1 << 10})
	take("with small blocks", 10, roundTrip, roundTrip, budget, DefaultReadAhead)
	w = c.newReadWindow(Object{Size: 2<<20 + 1, Blocks: 9})
	take("with blocks of 256 KiB and a short one", 1, roundTrip, roundTrip, budget, 2*DefaultReadAhead)
	w = (&Client{cfg: Config{ReadAhead: 3}, hasOwnReadAhead: true}).newReadWindow(large)
	take("with Config.ReadAhead", 10, roundTrip, roundTrip, budget, 3)
}
