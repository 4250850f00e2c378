package integration_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/tier"
)

// checkWaits counts how often an operation waits for a delay that is much longer than its work. A busy machine, a
// cache that has expired or another log entry can only add to the time. So the fastest try counts.
func checkWaits(t *testing.T, op timedOperation, delay time.Duration, most, tries int) {
	t.Helper()
	var took []time.Duration
	for len(took) == 0 || len(took) < tries && int(slices.Min(took)/delay) > most {
		took = append(took, op.time())
	}
	switch count := int(slices.Min(took) / delay); {
	case count > most:
		t.Errorf("%s waits %d times for %v, want at most %d; the tries took %v", op.name, count, delay, most, took)
	case count == 0 && most > 0:
		t.Errorf("%s took %v, so the delay of %v has no effect", op.name, took, delay)
	default:
		t.Logf("%s: %d", op.name, count)
	}
}

func TestRoundTrips(t *testing.T) {
	tier.Need(t, tier.Full)
	const roundTrip = 100 * time.Millisecond
	b := newFarBed(t)
	operations := b.listOperations()
	delayLinks(b.c.Members(), roundTrip)
	for _, op := range operations {
		checkWaits(t, op, roundTrip, op.trips, 30)
	}
}

func TestSyncsInARow(t *testing.T) {
	tier.Need(t, tier.Full)
	const eachSync = 150 * time.Millisecond // From 250 ms on, a leader may hand over.
	b := newFarBed(t)
	if _, err := os.Stat(filepath.Join(b.c.Block[0].Data, "data", "ashlar-journal-0")); err != nil {
		t.Skipf("without a journal, a disk needs more syncs: %v", err)
	}
	operations := b.listOperations()
	b.delaySyncs(eachSync)
	for _, op := range operations {
		prepare := op.prepare
		op.prepare = func() func() {
			defer b.awaitQuiet()
			return prepare()
		}
		checkWaits(t, op, eachSync, op.syncs, 15)
	}
}

// TestStreamFillsALongLink: one stream has enough bytes in flight. The delay is so long that the CPU hardly counts.
func TestStreamFillsALongLink(t *testing.T) {
	tier.Need(t, tier.Full)
	const roundTrip = 500 * time.Millisecond
	b := newFarBed(t)
	delayLinks(b.c.Block, roundTrip)
	for _, op := range b.listStreams() {
		checkWaits(t, op, roundTrip, op.trips, 3)
	}
}

// TestDistanceReport prints the median latency of each operation with real distances and disks. It checks no time.
func TestDistanceReport(t *testing.T) {
	tier.Need(t, tier.Release)
	for _, c := range []struct {
		name                string
		roundTrip, eachSync time.Duration
	}{
		{"loopback", 0, 0}, {"link-2ms", 2 * time.Millisecond, 0}, {"link-50ms", 50 * time.Millisecond, 0}, {"sync-8ms", 0, 8 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newFarBed(t)
			report := func(operations []timedOperation, tries int) {
				for _, op := range operations {
					var took []time.Duration
					for range tries {
						took = append(took, op.time())
					}
					slices.Sort(took)
					t.Logf("%-24s %8.1f ms", op.name, quantile(took, 0.5).Seconds()*1000)
				}
			}
			operations := b.listOperations()
			if delayLinks(b.c.Members(), c.roundTrip); c.eachSync > 0 {
				b.delaySyncs(c.eachSync)
			}
			report(operations, 9)
			report(b.listStreams(), 3)
		})
	}
}
