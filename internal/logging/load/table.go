package load

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	tableCount = int(pb.LoadRow_OPERATION) + 1
	orderCount = int(pb.LoadRequest_LATENCY) + 1
	// maxRows bounds a table of a gateway. A full table keeps the first keptRows of each order, as does a report. Tables
	// start empty every second, so the counts of earlier clients cannot keep a new one out.
	maxRows  = 1024
	keptRows = 50
	// The latency histogram has four buckets per doubling, from 64 microseconds to 15 minutes.
	leastLatency   = 64 * time.Microsecond
	latencyBuckets = 96
)

type rowKey struct{ name, parent, owner string }

var others = rowKey{name: "(others)"}

type table map[rowKey]*pb.LoadRow

type tables [tableCount]table

func newTables() (all tables) {
	for i := range all {
		all[i] = table{}
	}
	return all
}

// row returns the row of k, which it creates if needed.
func (t table) row(k rowKey) *pb.LoadRow {
	r := t[k]
	if r == nil {
		// A name may be part of a large header, which must not stay in memory.
		k = rowKey{strings.Clone(k.name), strings.Clone(k.parent), strings.Clone(k.owner)}
		r = &pb.LoadRow{Name: k.name, Parent: k.parent, Owner: k.owner}
		t[k] = r
	}
	return r
}

func keyOf(r *pb.LoadRow) rowKey { return rowKey{r.Name, r.Parent, r.Owner} }

// addCount returns sum plus n times scale. It saturates, so that a false report cannot cancel the counts of other gateways.
func addCount(sum, n uint64, scale float64) uint64 {
	return uint64(min(float64(sum)+math.Round(float64(n)*scale), 1<<53))
}

// addRow adds the counts of from, multiplied by scale, to to.
func addRow(to, from *pb.LoadRow, scale float64) {
	to.Requests = addCount(to.Requests, from.Requests, scale)
	to.Refused = addCount(to.Refused, from.Refused, scale)
	to.Failed = addCount(to.Failed, from.Failed, scale)
	to.Throttled = addCount(to.Throttled, from.Throttled, scale)
	to.ReceivedBytes = addCount(to.ReceivedBytes, from.ReceivedBytes, scale)
	to.SentBytes = addCount(to.SentBytes, from.SentBytes, scale)
	to.Running += min(from.Running, math.MaxUint32-to.Running)
	for bucket, n := range slices.Backward(from.Latencies) {
		addLatency(to, bucket, n)
	}
}

func addLatency(r *pb.LoadRow, bucket int, n uint32) {
	if missing := bucket + 1 - len(r.Latencies); missing > 0 {
		r.Latencies = append(r.Latencies, make([]uint32, missing)...)
	}
	r.Latencies[bucket] += min(n, math.MaxUint32-r.Latencies[bucket])
}

func latencyBucket(took time.Duration) int {
	return min(int(math.Ceil(4*math.Log2(float64(max(took, leastLatency))/float64(leastLatency)))), latencyBuckets-1)
}

// percentile returns a percentile of the latency in microseconds, rounded up to its bucket, or 0 without requests.
func percentile(r *pb.LoadRow, percent uint64) uint64 {
	var all, below uint64
	for _, n := range r.Latencies {
		all += uint64(n)
	}
	for bucket, n := range r.Latencies {
		if below += uint64(n); n > 0 && 100*below >= percent*all {
			return uint64(float64(leastLatency.Microseconds()) * math.Exp2(float64(bucket)/4))
		}
	}
	return 0
}

func weigh(r *pb.LoadRow, order pb.LoadRequest_Order) uint64 {
	switch order {
	case pb.LoadRequest_BYTES:
		return r.ReceivedBytes + r.SentBytes
	case pb.LoadRequest_ERRORS:
		return r.Refused + r.Failed
	case pb.LoadRequest_LATENCY:
		return percentile(r, 99)
	}
	return r.Requests + uint64(r.Running)
}

// heaviest returns the first n rows in an order, without the row of others.
func (t table) heaviest(order pb.LoadRequest_Order, n int) []*pb.LoadRow {
	type weighed struct {
		row    *pb.LoadRow
		weight uint64
	}
	compare := func(a, b weighed) int {
		if c := cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(b.row.Requests, a.row.Requests)); c != 0 {
			return c
		}
		return cmp.Or(strings.Compare(a.row.Name, b.row.Name), strings.Compare(a.row.Parent, b.row.Parent),
			strings.Compare(a.row.Owner, b.row.Owner))
	}
	first := make([]weighed, 0, n+1)
	for k, r := range t {
		if w := (weighed{r, weigh(r, order)}); k != others && (len(first) < n || compare(w, first[n-1]) < 0) {
			at, _ := slices.BinarySearchFunc(first, w, compare)
			first = slices.Insert(first, at, w)
			first = first[:min(len(first), n)]
		}
	}
	rows := make([]*pb.LoadRow, len(first))
	for i, w := range first {
		rows[i] = w.row
	}
	return rows
}

// keepOnly moves the counts of all other rows to the row of others.
func (t table) keepOnly(rows []*pb.LoadRow) {
	isKept := make(map[*pb.LoadRow]bool, len(rows))
	for _, r := range rows {
		isKept[r] = true
	}
	for k, r := range t {
		if !isKept[r] && k != others {
			addRow(t.row(others), r, 1)
			delete(t, k)
		}
	}
}

// evictLight keeps the first n rows of each order.
func (t table) evictLight(n int) {
	if len(t) <= orderCount*n {
		return
	}
	var kept []*pb.LoadRow
	for order := range orderCount {
		kept = append(kept, t.heaviest(pb.LoadRequest_Order(order), n)...)
	}
	t.keepOnly(kept)
}
