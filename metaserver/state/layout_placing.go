package state

import (
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Placing holds everything that decides where blocks belong: the layout and the nodes.
type Placing struct {
	Layout *record.Layout
	// Nodes[i] is node i+1.
	Nodes []*record.Node
	// Away lists the nodes that placement skips because they are draining, drained or have long been down. It is
	// sorted.
	Away []uint32
	// Redundancy is the cluster's replication factor.
	Redundancy uint32
	// ByZones says that the cluster is zone-aware (layout_zones.go).
	ByZones bool
	level   uint32
}

func newPlacing(c *record.Cluster, layout *record.Layout, nodes []*record.Node) *Placing {
	return &Placing{
		Layout: layout, Nodes: nodes, Away: c.Away, Redundancy: c.Settings.GetRedundancy(),
		ByZones: c.Settings.GetQuorumZones() > 0, level: c.Settings.GetFeatureLevel(),
	}
}

// ReadPlacing reads the current layout and nodes.
func ReadPlacing(r Reader) (*Placing, error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	layout, err := LayoutRow(r)
	if err != nil {
		return nil, err
	}
	nodes, err := readNodes(r)
	return newPlacing(cluster, layout, nodes), err
}

// LayoutRow returns the current placement layout, or an empty one if none has been computed yet.
func LayoutRow(r Reader) (*record.Layout, error) {
	row := &record.Layout{}
	_, err := load(r, keyLayout(), row)
	return row, err
}

// WantedNodes returns a block's target nodes: the first redundancy nodes of its partition, skipping those listed in
// away. It returns fewer if the partition runs out of nodes. The partition is looked up in the table for this
// replication factor. Placing.WantedFor also considers zones, and nodes outside the partition.
func WantedNodes(l *record.Layout, away []uint32, redundancy uint32, hash []byte) []uint32 {
	table, width := packedTableFor(l, redundancy)
	out := make([]uint32, 0, min(int(redundancy), width))
	for at := PartitionOf(hash) * width; at < (PartitionOf(hash)+1)*width && len(out) < int(redundancy); at++ {
		if node := nodeAtPlace(table, at); !slices.Contains(away, node) {
			out = append(out, node)
		}
	}
	return out
}

// nodeAtPlace returns the node number in slot i of a packed partition table.
func nodeAtPlace(table []byte, i int) uint32 { return binary.BigEndian.Uint32(table[i*placeSize:]) }

// RedundancyOf returns the replication factor of a block, or the cluster's if the block has no record. It is 0 for a
// block that needs only its shards.
func (p *Placing) RedundancyOf(b *record.Block) uint32 {
	if b == nil {
		return p.Redundancy
	}
	return redundancyOf(b, p.Redundancy)
}

// CountPlaceable counts the nodes that may hold blocks, excluding those that have long been down.
func (p *Placing) CountPlaceable() (count int) {
	for i, n := range p.Nodes {
		if isPlaceable(n) && !slices.Contains(p.Away, uint32(i+1)) {
			count++
		}
	}
	return count
}

// WantedNodes returns the nodes where a block belongs. b is nil if the block has no record.
func (p *Placing) WantedNodes(hash []byte, b *record.Block) []uint32 {
	return p.WantedFor(hash, p.RedundancyOf(b))
}

// WantedFor returns the nodes where a block belongs if it has this many copies.
func (p *Placing) WantedFor(hash []byte, redundancy uint32) []uint32 {
	var wanted []uint32
	if p.ByZones && len(p.Away) > 0 {
		wanted = p.wantedAcrossZones(hash, redundancy)
	} else {
		wanted = WantedNodes(p.Layout, p.Away, redundancy, hash)
	}
	return p.addFallbacks(wanted, uint32(PartitionOf(hash)), int(redundancy))
}

// PartitionNodes returns all nodes of a block's partition: first the target nodes, then the spares.
func (p *Placing) PartitionNodes(hash []byte, b *record.Block) []uint32 {
	table, width := packedTableFor(p.Layout, p.RedundancyOf(b))
	return unpackTable(table[PartitionOf(hash)*width*placeSize:][:width*placeSize], uint32(width)).Places
}

// Standing compares where a block's copies are with where they belong.
type Standing struct {
	// Targets are the nodes where the block belongs. Lacking are the targets without a recorded copy. Lacking is empty
	// for a block that has no copy anywhere, since there is no source to copy from.
	Targets, Lacking []uint32
	// Elsewhere lists the non-target member nodes with a recorded copy. It omits nodes that have long been down, which
	// cannot delete their copies until they return. It also omits nodes that hold the block as a stripe's shard.
	Elsewhere []uint32
	// Counting is the number of recorded copies on nodes that are not draining, drained or long down.
	Counting int
	// Short is set if the block has fewer target nodes than its replication factor, so no copy may be deleted as
	// surplus.
	Short bool
	// Misplaced lists the block's stripe memberships whose shard must move to another node. Only ReadStanding fills it
	// in.
	Misplaced []*record.StripeLink
}

// StandingOf compares where a block's copies are with where they belong.
func (p *Placing) StandingOf(hash []byte, b *record.Block) Standing {
	s := Standing{Targets: p.WantedNodes(hash, b)}
	s.Short = len(s.Targets) < int(p.RedundancyOf(b))
	for _, node := range s.Targets {
		if _, counted := findHeld(b.Copies, node); !counted && len(b.Copies) > 0 {
			s.Lacking = append(s.Lacking, node)
		}
	}
	for _, c := range b.Copies {
		n := findNode(p.Nodes, c.Node)
		switch {
		case !IsMember(n) || n.Away:
			continue
		case !slices.Contains(p.Away, c.Node):
			s.Counting++
		}
		if !slices.Contains(s.Targets, c.Node) && !HasPieceOn(b, c.Node) {
			s.Elsewhere = append(s.Elsewhere, c.Node)
		}
	}
	return s
}

// IsInPlace reports whether a block needs no rebalancing: every target node has a recorded copy, no surplus copy could
// be deleted, and no shard has to move.
func (s *Standing) IsInPlace() bool {
	return len(s.Lacking)+len(s.Misplaced) == 0 && (len(s.Elsewhere) == 0 || s.Short)
}

// isAway reports whether a node's copies do not count for placement: the node is draining
// or drained, or has been down for long.
func isAway(n *record.Node) bool {
	switch n.GetState() {
	case pb.NodeState_NODE_STATE_DRAINING, pb.NodeState_NODE_STATE_DRAINED:
		return true
	}
	return IsMember(n) && n.Away
}

// awayNodes computes the list Cluster.Away: the nodes that are draining or drained, or have long been down.
func awayNodes(nodes []*record.Node) []uint32 {
	var out []uint32
	for i, n := range nodes {
		if isAway(n) {
			out = append(out, uint32(i+1))
		}
	}
	return out
}

// findNode returns the node with this number, or nil if the number was never given out.
func findNode(nodes []*record.Node, id uint32) *record.Node {
	if id == 0 || uint64(id) > uint64(len(nodes)) {
		return nil
	}
	return nodes[id-1]
}

// placing returns the current layout and nodes.
func (a *applier) placing() *Placing { return newPlacing(a.cluster, a.m.layout, a.m.nodes) }

// wantedMark returns the rebalancing mark that a block record should have: nonzero if the block has to move, 0 if its
// copies are in place. An unmarked record is marked only if it has a copy on a node that is draining or long down, or
// has a misplaced copy and the running rebalancing scan has already passed it. Without the second case, a commit that
// used an old layout would leave a copy misplaced permanently. If all is true, as during the scan itself, any misplaced
// copy causes a mark.
func (a *applier) wantedMark(d *draft, all bool) uint32 {
	b := d.row
	if b.Phase != record.Block_LIVE || b.Moving == 0 && !all && len(a.cluster.Away) == 0 && a.m.sweep == nil {
		return 0
	}
	s, err := a.placing().ReadStanding(a, d.hash, b)
	a.noteError(err)
	if s.IsInPlace() || b.Moving == 0 && !all && !a.hasCopyOnAwayNode(b) && (len(s.Elsewhere)+len(s.Misplaced) == 0 || !a.hasSwept(d.hash)) {
		return 0
	}
	return 1 + uint32(s.Counting)
}

// hasCopyOnAwayNode reports whether the block has a recorded copy on a node that is draining or has long been down.
func (a *applier) hasCopyOnAwayNode(b *record.Block) bool {
	return a.m.enforces(AwayMarked) && slices.ContainsFunc(b.Copies, func(h *record.Held) bool { return slices.Contains(a.cluster.Away, h.Node) })
}

// countRecords counts the block records of all phases.
func countRecords(c *pb.Counters) uint64 {
	return c.GetLiveBlocks() + c.GetUnreferencedBlocks() + c.GetCondemnedBlocks()
}

// PartitionOf returns the partition of a hash: its first 12 bits.
func PartitionOf(hash []byte) int { return int(hash[0])<<4 | int(hash[1])>>4 }
