package load

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A compromised gateway can pose as many. These limits keep its key from using up the leader's memory or its list of gateways.

// maxRowsOfKey bounds the rows of the unabridged reports of one key without an operator's rights.
const maxRowsOfKey = 20_000

// makeRoom frees an entry for a new gateway if its list is full. It evicts a missing gateway, or else one of the key
// that has the most.
func (c *Collector) makeRoom(from Sender, now time.Time) error {
	var listed []gatewayID
	ofKey := map[string]int{}
	for id := range c.gateways {
		if id.IsOperator == from.IsOperator {
			listed = append(listed, id)
			ofKey[id.Key]++
		}
	}
	if len(listed) < maxGateways {
		return nil
	}
	evicted := slices.MaxFunc(listed, func(a, b gatewayID) int { return ofKey[a.Key] - ofKey[b.Key] })
	if i := slices.IndexFunc(listed, func(id gatewayID) bool { return now.Sub(c.gateways[id].heard) > Window }); i >= 0 {
		evicted = listed[i]
	} else if ofKey[evicted.Key] <= ofKey[from.Key]+1 {
		return protocol.Errorf(protocol.TooLarge, "the leader collects the load of at most %d gateways", maxGateways)
	}
	delete(c.gateways, evicted)
	return nil
}

// limitRows returns the rows of a report to keep. Beyond maxRowsOfKey, each table keeps its sum and the first row of each order.
func (c *Collector) limitRows(from Sender, rows []*pb.LoadRow) (kept []*pb.LoadRow) {
	if from.IsOperator || c.countRows(from.Key)+len(rows) <= maxRowsOfKey {
		return rows
	}
	for i, t := range mergeIntervals([]interval{{rows: rows}}) {
		t.evictLight(1)
		for _, row := range t {
			row.Table = pb.LoadRow_Table(i)
			kept = append(kept, row)
		}
	}
	return kept
}

func (c *Collector) countRows(key string) (rows int) {
	for id, g := range c.gateways {
		if id.Key == key {
			for _, in := range g.intervals {
				rows += len(in.rows)
			}
		}
	}
	return rows
}
