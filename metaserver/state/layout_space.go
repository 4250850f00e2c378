package state

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"

	"github.com/ashlar/ashlar/metaserver/state/placement"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// tableLoad is the amount of data that one partition table places.
type tableLoad struct {
	// redundancy is a replication factor or an erasure code; 0 means the cluster's replication factor.
	redundancy uint32
	// blocks and bytes are the load of a node that is a target of every partition.
	blocks, bytes uint64
}

// estimateLoads divides the live blocks among the partition tables in use. The counters give the amount in stripes.
// Erasure codes share that amount in proportion to their shards, and replication factors share the rest in proportion
// to their references.
func estimateLoads(c *record.Cluster, codes []*pb.CodeUse) (loads []tableLoad) {
	n := c.Counters
	blocks := min(n.GetCodedBlocks()+n.GetSpentBlocks()+n.GetParityBlocks(), n.GetLiveBlocks())
	bytes := min(n.GetCodedStoredBytes()+n.GetSpentStoredBytes()+n.GetParityStoredBytes(), n.GetLiveStoredBytes())
	copied := tableLoad{blocks: n.GetLiveBlocks() - blocks, bytes: n.GetLiveStoredBytes() - bytes}
	loads = append(loads, copied)
	references := n.GetReferences() - min(n.GetCodedBlocks(), n.GetReferences())
	for r, count := range n.GetReferencesByRedundancy() {
		if r > 0 && count > 0 {
			own := tableLoad{
				uint32(r), min(scale(copied.blocks, count, references), loads[0].blocks), min(scale(copied.bytes, count, references), loads[0].bytes),
			}
			loads[0].blocks, loads[0].bytes = loads[0].blocks-own.blocks, loads[0].bytes-own.bytes
			loads = append(loads, own)
		}
	}
	pieces := uint64(0)
	for _, use := range codes {
		pieces += use.Stripes * uint64(protocol.Code(use.Code).Pieces())
	}
	for _, use := range codes {
		loads = append(loads, tableLoad{use.Code, scale(blocks, use.Stripes, pieces), scale(bytes, use.Stripes, pieces)})
	}
	return loads
}

// scale returns value*part/whole, or the largest number if that is too large. It returns 0 if whole is 0.
func scale(value, part, whole uint64) uint64 {
	high, low := bits.Mul64(value, part)
	switch {
	case whole == 0:
		return 0
	case high >= whole:
		return math.MaxUint64
	}
	quotient, _ := bits.Div64(high, low, whole)
	return quotient
}

// tableIn returns the layout's partition table for this data, and the number of target nodes per partition. clusters is
// the cluster's replication factor.
func (t tableLoad) tableIn(l *record.Layout, clusters uint32) (table placement.Table, wanted int) {
	redundancy := cmp.Or(t.redundancy, clusters)
	packed, width := packedTableFor(l, redundancy)
	if _, code := SplitRedundancy(redundancy); code != 0 {
		redundancy = uint32(code.Pieces())
	}
	return unpackTable(packed, uint32(width)), min(int(redundancy), width)
}

// plannedSpace estimates the data movement and space usage that a layout change causes, summed over all partition
// tables.
type plannedSpace struct {
	movedBlocks, movedBytes uint64
	// bytes is how much each node holds after the change. gains is set for each node that gets more slots in some
	// partition table.
	bytes []uint64
	gains []bool
	// shrinks has a message for each table whose usable capacity falls.
	shrinks []string
}

// minShrinkPercent is the smallest loss of capacity that a plan reports.
const minShrinkPercent = 2

func planSpace(p *Placing, c *plannedChange, loads []tableLoad) *plannedSpace {
	s, row := &plannedSpace{bytes: make([]uint64, len(p.Nodes)), gains: make([]bool, len(p.Nodes))}, c.newLayoutRow()
	for _, load := range loads {
		before, wantedBefore := load.tableIn(p.Layout, p.Redundancy)
		after, wanted := load.tableIn(row, c.settings.Redundancy)
		moved := uint64(c.countMoved(p, load))
		s.movedBlocks += scale(load.blocks, moved, protocol.Partitions)
		s.movedBytes += scale(load.bytes, moved, protocol.Partitions)
		was, becomes := countPlaces(before, wantedBefore, len(p.Nodes)), countPlaces(after, wanted, len(p.Nodes))
		for i, places := range becomes {
			s.bytes[i] += scale(load.bytes, uint64(places), protocol.Partitions)
			s.gains[i] = s.gains[i] || places > was[i]
		}
		fitted, _ := findFullest(was, c.sites)
		fits, node := findFullest(becomes, c.sites)
		if lost := scale(fitted-min(fits, fitted), 100, fitted); lost >= minShrinkPercent && node > 0 && load.redundancy != c.settings.Redundancy {
			with := fmt.Sprintf("a replication factor of %d", wanted)
			if _, code := SplitRedundancy(load.redundancy); code != 0 {
				with = "the erasure code " + code.String()
			}
			s.shrinks = append(s.shrinks, fmt.Sprintf("%d %% less fits with %s than before, because node %d is full first; add capacity to its zone %s",
				lost, with, node, protocol.Quote(c.sites[node-1].zone)))
		}
	}
	return s
}

// countMoved counts the replica slots of one table that differ from the basis, by which blocks are placed now.
func (c *plannedChange) countMoved(p *Placing, load tableLoad) int {
	redundancy := p.Redundancy
	if c.basis != p.Layout {
		redundancy = c.settings.Redundancy
	}
	before, wantedBefore := load.tableIn(c.basis, redundancy)
	after, wanted := load.tableIn(c.newLayoutRow(), c.settings.Redundancy)
	return placement.CountMovedFrom(placement.Input{Previous: before, PreviousRedundancy: wantedBefore, Redundancy: wanted}, after)
}

// findFullest returns the node that fills up first under this placement, and the value of tableLoad.bytes at which it
// does.
func findFullest(places []uint32, sites []site) (bytes uint64, node int) {
	for i, count := range places {
		if fits := scale(sites[i].capacity, protocol.Partitions, uint64(count)); fits > 0 && (node == 0 || fits < bytes) {
			bytes, node = fits, i+1
		}
	}
	return bytes, node
}
