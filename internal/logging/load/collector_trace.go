package load

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxTraces bounds the traces that run at once.
	maxTraces = 8
	// maxQueued bounds the memory of the lines that wait in the leader for one trace, in bytes. A line and each of its
	// phases are charged an overhead beyond their encoded size.
	maxQueued     = 6 << 20
	lineOverhead  = 360
	phaseOverhead = 72
	// traceTimeout ends a trace whose lines are not fetched.
	traceTimeout = 15 * time.Second
	// maxUnixUs is the end of the year 9999. A later time cannot be printed as JSON.
	maxUnixUs = 253_402_300_799_999_999
)

type collectedTrace struct {
	id      uint64
	filter  *pb.TraceFilter
	fetched time.Time
	// lines stay queued until the operator acknowledges them, so a retry loses none.
	lines                 []*pb.TraceLine
	size                  int
	acknowledged, dropped uint64
}

func memoryOf(line *pb.TraceLine) int {
	return line.SizeVT() + lineOverhead + phaseOverhead*len(line.Phases)
}

func (c *Collector) findTrace(id uint64) *collectedTrace {
	if i := slices.IndexFunc(c.traces, func(t *collectedTrace) bool { return t.id == id }); i >= 0 {
		return c.traces[i]
	}
	return nil
}

func (c *Collector) queueLines(from Sender, gateway string, batch *pb.TraceBatch) {
	t := c.findTrace(batch.Id)
	if t == nil {
		return
	}
	limit := maxQueued
	if !from.IsOperator { // It must not crowd out the lines of trusted gateways.
		limit /= 2
	}
	t.dropped = addCount(t.dropped, batch.Dropped, 1)
	for _, line := range batch.Lines {
		line.UnixUs = min(max(line.UnixUs, 0), maxUnixUs)
		line.Gateway, line.Reason = gateway, c.denials.explain(line.Reason, line.Address)
		if size := memoryOf(line); t.size+size > limit {
			t.dropped++
		} else {
			t.lines, t.size = append(t.lines, line), t.size+size
		}
	}
}

// Trace begins, continues or ends a trace, and returns the lines that the caller has not received yet.
func (c *Collector) Trace(q *pb.TraceRequest, now time.Time) (*pb.TraceAnswer, error) {
	if _, err := parseFilter(q.Filter); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expire(now)
	t := c.findTrace(q.Id)
	switch {
	case q.IsLast:
		c.traces = slices.DeleteFunc(c.traces, func(other *collectedTrace) bool { return other == t })
		return &pb.TraceAnswer{Sources: &pb.LoadSources{}}, nil
	case t == nil && len(c.traces) >= maxTraces:
		return nil, protocol.Errorf(protocol.LimitExceeded, "at most %d traces can run at once; end another `ashlar trace`", maxTraces)
	case t == nil:
		t = &collectedTrace{id: rand.Uint64() | 1, filter: q.Filter}
		c.traces = append(c.traces, t)
	case q.Received > t.acknowledged:
		n := min(q.Received-t.acknowledged, uint64(len(t.lines)))
		for _, line := range t.lines[:n] {
			t.size -= memoryOf(line)
		}
		t.lines, t.acknowledged = slices.Delete(t.lines, 0, int(n)), t.acknowledged+n
	}
	t.fetched = now
	batch := &pb.TraceBatch{Id: t.id, Lines: slices.Clone(t.lines), Dropped: t.dropped}
	return &pb.TraceAnswer{Batch: batch, Sources: c.listGateways(t.id, now)}, nil
}
