package schedule

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// Data that survives the loss of any one zone still does after each move (stripes.md, Moves). The only exception is a
// layout that does not survive it either.

const whyZoneIsKept = "after the move, the data would not survive the loss of a zone; " +
	"it waits for repairs and other moves, or until the nodes that are away return or are replaced"

// countInZoneOf counts the nodes that are in the zone of node. It skips zeros.
func (p *planningState) countInZoneOf(node uint32, nodes []uint32) (count int) {
	for _, other := range nodes {
		if other != 0 && p.sharesZone(node, other) {
			count++
		}
	}
	return count
}

func (p *planningState) sharesZone(x, y uint32) bool {
	return p.node(x).GetZone() == p.node(y).GetZone()
}

// locatePieces returns the node of each shard, or 0 for a lost one, and how many are not lost.
func (p *planningState) locatePieces(obs *Observation, s *stripe) (nodes []uint32, present int) {
	nodes = make([]uint32, len(s.Pieces))
	for at, piece := range s.Pieces {
		if !p.isPieceLost(obs, piece) && p.isMember(piece.Node) {
			nodes[at] = piece.Node
			present++
		}
	}
	return nodes, present
}

// countSafeArrivals returns how many shards may move into the zone of node, if this shard is one of them. A lost shard
// may go anywhere, because a shard in a crowded zone is better than none.
func (p *planningState) countSafeArrivals(obs *Observation, s seat, node uint32) int {
	nodes, present := p.locatePieces(obs, s.stripe)
	from, all := nodes[s.at], len(nodes)
	if s.isForming() || from == 0 || p.sharesZone(from, node) {
		return all
	}
	planned := p.placing.StripeNodes(s.code, s.Partition)
	there := p.countInZoneOf(node, nodes)
	if max(there, p.countInZoneOf(node, planned[:min(len(planned), all)])) > s.code.Parity() {
		return all
	}
	// A stripe that is crowded already may still even out its zones.
	return max(present-s.code.Data(), p.countInZoneOf(from, nodes)) - there
}

// keepsZoneSurvival reports whether a shard may be ordered to a node. Orders end in any sequence or never, so shards on
// their way into the zone count as there, and so do those on their way out.
func (p *planner) keepsZoneSurvival(s seat, node uint32) bool {
	left := p.countSafeArrivals(&p.obs, s, node)
	if left >= len(s.Pieces) {
		return true
	}
	for at, piece := range s.Pieces {
		isThere := !p.isPieceLost(&p.obs, piece) && p.sharesZone(piece.Node, node)
		isOrderedThere := func(n Node) bool { return p.sharesZone(uint32(n.ID), node) && p.isOrdered(s.hashAt(at), uint32(n.ID)) }
		if left > 0 && at != s.at && !isThere && slices.ContainsFunc(p.obs.Nodes, isOrderedThere) {
			left--
		}
	}
	return left > 0
}

// balancesZones reports whether a shard stays in its zone, or goes from a zone with more shards than target nodes to one
// with fewer. to has the destinations of the other shards. If all shards move like that, none waits for another.
func (p *planner) balancesZones(s seat, node uint32, to []uint32) bool {
	nodes, _ := p.locatePieces(&p.obs, s.stripe)
	from := nodes[s.at]
	if s.isForming() || from != 0 && p.sharesZone(from, node) {
		return true
	}
	for at, other := range to {
		if other != 0 && at != s.at {
			nodes[at] = other
		}
	}
	wanted := p.placing.WantedForStripe(s.code, s.Partition)
	excess := func(node uint32) int { return p.countInZoneOf(node, nodes) - p.countInZoneOf(node, wanted) }
	return excess(node) < 0 && (from == 0 || excess(from) > 0)
}

// listDroppable returns the nodes with surplus copies of a block, except for one that is needed as its second zone.
// That happens while a target node is away, and its spare is in the zone of the other targets.
func (p *planningState) listDroppable(h protocol.Hash, b *record.Block, surplus []uint32) []uint32 {
	spansZones := func(nodes []uint32) bool { return len(nodes) > 0 && p.countInZoneOf(nodes[0], nodes) < len(nodes) }
	var staying []uint32
	for _, c := range b.Copies {
		if p.isTrusted(c) && !p.node(c.Node).GetAway() && !slices.Contains(surplus, c.Node) {
			staying = append(staying, c.Node)
		}
	}
	if p.redundancy(b) < 2 || len(staying) == 0 || spansZones(staying) {
		return surplus
	}
	planned := p.placing.PartitionNodes(h[:], b)
	others := slices.DeleteFunc(slices.Clone(surplus), func(node uint32) bool { return p.sharesZone(node, staying[0]) })
	if len(others) == 0 || !spansZones(planned[:min(len(planned), p.redundancy(b))]) {
		return surplus
	}
	isLasting := func(node uint32) bool { return p.isUp(node) && p.isTrusted(copyOn(b, node)) }
	if at := slices.IndexFunc(others, isLasting); at >= 0 {
		others = others[at : at+1]
	}
	return slices.DeleteFunc(slices.Clone(surplus), func(node uint32) bool { return slices.Contains(others, node) })
}
