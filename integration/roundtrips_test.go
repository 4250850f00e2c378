//go:build scenarios

package integration_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/integration/tier"
)

// countedRoutes are those that servers and clients do not use in the background.
var countedRoutes = []string{"bucket/get", "commit", "delete", "list", "lookup", "prepare"}

// TestRequestsOfOperations counts requests to the metaservers, so it does not depend on the speed of the machine. Now
// and then a client renews what it recalls, or repeats a request. So one of several tries must have no other requests.
func TestRequestsOfOperations(t *testing.T) {
	tier.Need(t, tier.Full)
	const tries = 20
	b := newFarBed(t)
	for _, op := range b.listOperations() {
		want := slices.Sorted(strings.FieldsSeq(op.requests))
		got := b.recordRequests(op.prepare())
		for try := 1; try < tries && len(got) > len(want); try++ {
			got = b.recordRequests(op.prepare())
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s sends %v, want %v", op.name, got, want)
		}
	}
}

// recordRequests returns the sorted routes that run asks the metaservers for. Prepare counts once, because chance decides
// how many blocks share such a request.
func (b *farBed) recordRequests(run func()) (routes []string) {
	for _, m := range b.c.Meta {
		m.Proxies[0].KeepRequests(1000)
	}
	run()
	for _, m := range b.c.Meta {
		for _, path := range m.Proxies[0].KeptPaths() {
			if route := strings.TrimPrefix(path, "/v1/"); slices.Contains(countedRoutes, route) {
				routes = append(routes, route)
			}
		}
	}
	slices.Sort(routes)
	return slices.CompactFunc(routes, func(a, b string) bool { return a == "prepare" && a == b })
}

// checkWaits counts how often an operation waits for a delay that is much longer than its work. A busy machine, a
// cache that has expired or another log entry can only add to the time. So the fastest try counts. Its tests need a
// quiet machine all the same.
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
		t.Logf("%s: %d (%v)", op.name, count, slices.Min(took).Round(time.Millisecond))
	}
}

func TestRoundTrips(t *testing.T) {
	tier.Need(t, tier.Release)
	const roundTrip = 100 * time.Millisecond
	b := newFarBed(t)
	operations := b.listOperations()
	delayLinks(b.c.Members(), roundTrip)
	for _, op := range operations {
		checkWaits(t, op, roundTrip, op.trips, 15)
	}
}

func TestSyncsInARow(t *testing.T) {
	tier.Need(t, tier.Release)
	const eachSync = 150 * time.Millisecond // From 250 ms on, a leader may hand over.
	b := newFarBed(t)
	disk, err := durable.OpenReal(b.c.Block[0].Data)
	if err != nil {
		t.Fatal(err)
	}
	defer disk.Close()
	if !disk.SyncAllTells() {
		t.Skip("on this file system, the journal has no content, so a disk needs more syncs")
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
	tier.Need(t, tier.Release)
	const roundTrip = 500 * time.Millisecond
	b := newFarBed(t)
	delayLinks(b.c.Block, roundTrip)
	for _, op := range b.listStreams() {
		checkWaits(t, op, roundTrip, op.trips, 3)
	}
}

// TestDistanceReport prints the latency of each operation with real distances and disks. Of several tries the fastest
// counts, because other work on the machine only adds time. It checks no time.
func TestDistanceReport(t *testing.T) {
	tier.Need(t, tier.Release)
	b := newFarBed(t)
	operations, streams := b.listOperations(), b.listStreams()
	rows := map[string]string{}
	measure := func(operations []timedOperation, tries int) {
		for _, op := range operations {
			fastest := op.time()
			for range tries - 1 {
				fastest = min(fastest, op.time())
			}
			rows[op.name] += fmt.Sprintf("%12.1f", fastest.Seconds()*1000)
		}
	}
	for _, roundTrip := range []time.Duration{0, 2 * time.Millisecond, 50 * time.Millisecond} {
		delayLinks(b.c.Members(), roundTrip)
		measure(operations, 5)
		measure(streams, 2)
	}
	delayLinks(b.c.Members(), 0)
	b.delaySyncs(8 * time.Millisecond)
	measure(operations, 5)
	measure(streams, 2)
	t.Logf("%-24s%12s%12s%12s%12s", "MILLISECONDS", "LOOPBACK", "LINK 2 MS", "LINK 50 MS", "SYNC 8 MS")
	for _, op := range slices.Concat(operations, streams) {
		t.Logf("%-24s%s", op.name, rows[op.name])
	}
}
