package load

import (
	"cmp"
	"math"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Sum returns the heaviest rows of each table, over all gateways.
func (c *Collector) Sum(q *pb.LoadRequest, now time.Time) (*pb.LoadAnswer, error) {
	if q.Limit > MaxLimit {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the limit must be at most %d rows, not %d", MaxLimit, q.Limit)
	}
	var ofGateways [][]interval
	c.mu.Lock()
	c.expire(now)
	resp := &pb.LoadAnswer{Sources: c.listGateways(0, now), WindowMs: uint32(Window.Milliseconds())}
	for _, g := range c.gateways {
		if !g.hasStopped {
			ofGateways = append(ofGateways, g.intervals)
		}
	}
	c.mu.Unlock()

	sum := newTables()
	for _, intervals := range ofGateways {
		scale := scaleToWindow(intervals)
		for i, t := range mergeIntervals(intervals) {
			for k, row := range t {
				addRow(sum[i].row(k), row, scale)
			}
		}
	}
	for i, t := range sum {
		rows := t.heaviest(q.Order, int(cmp.Or(q.Limit, DefaultLimit)))
		if t.keepOnly(rows); t[others] != nil {
			rows = append(rows, t[others])
		}
		for _, row := range rows {
			row.Table, row.P50Us, row.P99Us = pb.LoadRow_Table(i), percentile(row, 50), percentile(row, 99)
			row.Latencies = nil
		}
		resp.Rows = append(resp.Rows, rows...)
	}
	return resp, nil
}

// mergeIntervals adds up the intervals of one gateway. The running requests are those of the last.
func mergeIntervals(intervals []interval) tables {
	merged := newTables()
	for i, in := range intervals {
		for _, row := range in.rows {
			if row.Table < 0 || int(row.Table) >= tableCount { // a table of a later release
				continue
			}
			to := merged[row.Table].row(keyOf(row))
			if addRow(to, row, 1); i < len(intervals)-1 {
				to.Running = 0
			}
		}
	}
	return merged
}

// scaleToWindow returns the factor for the counts of one gateway. Each gateway measures its own intervals, so neither
// lost reports nor clock skew distort a rate.
func scaleToWindow(intervals []interval) float64 {
	var us float64
	for _, in := range intervals {
		us += float64(in.us)
	}
	return float64(Window.Microseconds()) / max(us, 1)
}

func countRequests(intervals []interval) uint64 {
	var requests uint64
	for _, in := range intervals {
		if len(in.rows) > 0 { // The total comes first.
			requests += in.rows[0].Requests
		}
	}
	return uint64(math.Round(float64(requests) * scaleToWindow(intervals)))
}
