package state

import (
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// In a large cluster, one node is in few partitions, and a walk over all records takes hours. So a sweep first
// visits the partitions in which it expects work. That only marks blocks sooner. The walk over all records
// follows, because a copy can be on a node that its partition does not name, and so can a piece of a stripe.

const (
	// partitionSize is the number of bytes for one partition in Sweep.EarlyPartitions.
	partitionSize = 2
	// seekCost is the least number of records that a read counts for, so that empty partitions are not free.
	seekCost = 16
)

// planEarlyPartitions gives the new sweep s its early partitions. First come those that have changed, unless most
// have. Then come those that the replaced sweep has not reached, so that nodes which go and return all the time
// cannot keep every sweep in the low hashes.
func (a *applier) planEarlyPartitions(s *record.Sweep, left []int) {
	if a.level() < 3 || s.BlocksTotal <= stepScan {
		return
	}
	early := a.changedPartitions(s.Node)
	if len(early) > protocol.Partitions/2 {
		early = nil
	}
	listed := make([]bool, protocol.Partitions)
	for _, p := range append(early, left...) {
		if !listed[p] {
			listed[p] = true
			s.EarlyPartitions = binary.BigEndian.AppendUint16(s.EarlyPartitions, uint16(p))
		}
	}
	// Their records are seen twice.
	s.BlocksTotal += s.BlocksTotal * uint64(len(s.EarlyPartitions)/partitionSize) / protocol.Partitions
}

// partitionsLeft lists the partitions that a sweep would have visited next, unless it would begin with the first.
// s may be nil.
func partitionsLeft(s *record.Sweep) (left []int) {
	for p := range slices.Chunk(s.GetEarlyPartitions(), partitionSize) {
		left = append(left, int(binary.BigEndian.Uint16(p)))
	}
	if len(s.GetCursor()) > 0 {
		for p := partitionOf(s.Cursor); p < protocol.Partitions; p++ {
			left = append(left, p)
		}
	}
	return left
}

// changedPartitions lists the partitions that name the node, or to which this command has given other nodes.
func (a *applier) changedPartitions(node uint32) (changed []int) {
	now := a.m.layout
	before := now
	if kept := (&record.Layout{}); VersionFromPB(now.Applied) == a.version() && a.load(keyKeptLayout(now.LayoutVersion-1), kept) {
		before = kept
	}
	redundancies := append(ownRedundancies(a.cluster), a.cluster.Settings.GetRedundancy())
	// The partition of a stripe is not that of its blocks' hashes, so the tables of codes say nothing here.
	redundancies = slices.DeleteFunc(redundancies, func(r uint32) bool { return r > protocol.MaxRedundancy })
	for p := range protocol.Partitions {
		if slices.ContainsFunc(redundancies, func(r uint32) bool {
			was, is := sortedPlaces(before, r, p), sortedPlaces(now, r, p)
			return slices.Contains(is, node) || !slices.Equal(was, is)
		}) {
			changed = append(changed, p)
		}
	}
	return changed
}

// sortedPlaces returns the wanted nodes of a partition and then its spares, each sorted by number.
func sortedPlaces(l *record.Layout, redundancy uint32, partition int) []uint32 {
	table, width := packedTableFor(l, redundancy)
	places := unpackTable(table[partition*width*placeSize:][:width*placeSize], uint32(width)).Places
	wanted := min(int(redundancy), width)
	slices.Sort(places[:wanted])
	slices.Sort(places[wanted:])
	return places
}

// walkEarlyPartitions is walkRecords for the early partitions of s. It moves their cursor itself.
func (a *applier) walkEarlyPartitions(s *record.Sweep, fn func(d *draft) bool) {
	for seen := 0; seen < stepScan && len(s.EarlyPartitions) > 0; {
		partition := partitionPrefix(int(binary.BigEndian.Uint16(s.EarlyPartitions)))
		after := s.EarlyCursor
		if len(after) == 0 {
			after = partition
		}
		// The last hashes of a partition have all of the next four bits set.
		drafts := a.draftsBetween(after, prefixEnd(keyBlock([]byte{partition[0], partition[1] | 0x0f})))
		for i := range drafts {
			if a.err != nil || !fn(&drafts[i]) {
				return
			}
			s.EarlyCursor = drafts[i].hash
		}
		if seen += max(len(drafts), seekCost); len(drafts) < stepPage {
			s.EarlyPartitions, s.EarlyCursor = s.EarlyPartitions[partitionSize:], nil
		}
	}
}

// partitionPrefix returns the first two bytes of the lowest hash in a partition.
func partitionPrefix(partition int) []byte { return []byte{byte(partition >> 4), byte(partition << 4)} }
