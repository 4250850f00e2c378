package schedule

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A copy or shard on a draining node does not wait for a full target node. Another node takes it as a substitute, unless
// the block would then tolerate fewer zone failures. A lost copy or shard does not wait for an unreachable target
// either, and goes to any zone if it must.

// isNodeLost reports whether a node is away and unreachable, so that its copies and shards give no redundancy. A draining
// node is away from the start, so it gets as much time for a restart as any other.
func (p *planningState) isNodeLost(obs *Observation, node uint32) bool {
	switch n := obs.node(node); {
	case !p.isAway(node):
		return false
	case n == nil:
		return true
	case p.isDraining(node):
		return n.Overdue
	default:
		return !n.Reachable
	}
}

// skipsTarget reports whether a copy or shard goes to a substitute instead of waiting for this target node. One that can
// still be read waits for an unreachable target, so that a restart does not make it move twice.
func (o *Observation) skipsTarget(node uint32, isLost bool) bool {
	n := o.node(node)
	if n == nil {
		return isLost
	}
	return n.lacksSpace() || isLost && !n.Reachable
}

// allowsSubstitutes reports whether, at the cluster's feature level, a copy on a fallback node (used while the target
// is full) allows dropping the old copy.
func (p *planningState) allowsSubstitutes() bool {
	return p.cluster.GetSettings().GetFeatureLevel() >= 5
}

func (p *planningState) isUp(node uint32) bool {
	return p.node(node).GetState() == pb.NodeState_NODE_STATE_UP
}

func (p *planningState) isDraining(node uint32) bool {
	return p.node(node).GetState() == pb.NodeState_NODE_STATE_DRAINING
}

// listUpNodes lists the nodes that are up, rotated by the block's hash.
func (p *planningState) listUpNodes(h protocol.Hash) (nodes []uint32) {
	for i := range p.nodes {
		if p.isUp(uint32(i + 1)) {
			nodes = append(nodes, uint32(i+1))
		}
	}
	return rotate(nodes, scramble(seedOf(h)))
}

// findSubstitute returns a fallback node for a copy of the block if it skips all target nodes that lack a copy, and
// otherwise 0.
func (p *planner) findSubstitute(h protocol.Hash, b *record.Block, s *state.Standing) uint32 {
	if !p.allowsSubstitutes() || len(s.Lacking) == 0 || p.anyTakesBlocks(s.Lacking) {
		return 0
	}
	var staying []uint32
	for _, c := range b.Copies {
		if p.isMember(c.Node) && !p.isAway(c.Node) {
			staying = append(staying, c.Node)
		}
	}
	copies := p.placing.RedundancyOf(b)
	isLost := len(staying) < int(copies) && slices.ContainsFunc(b.Copies, func(c *record.Held) bool { return p.isNodeLost(&p.obs, c.Node) })
	waits := slices.ContainsFunc(s.Lacking, func(node uint32) bool { return !p.obs.skipsTarget(node, isLost) })
	if waits || len(staying) == len(b.Copies) || p.placing.StandsIn(staying, h[:], copies) {
		return 0
	}
	// Repeating the nodes satisfies the copy count, so that only the spread over zones is checked.
	hasZones := p.placing.StandsIn(slices.Repeat(staying, int(copies)), h[:], copies)
	candidates := slices.DeleteFunc(p.listUpNodes(h), func(node uint32) bool { return copyOn(b, node) != nil || !p.anyTakesBlocks([]uint32{node}) })
	keepsZones := func(node uint32) bool { return hasZones || p.countInZoneOf(node, staying) == 0 }
	if !isLost || slices.ContainsFunc(candidates, keepsZones) {
		candidates = slices.DeleteFunc(candidates, func(node uint32) bool { return !keepsZones(node) })
	}
	if len(candidates) == 0 {
		return 0
	}
	// The choice below changes with the number of candidates.
	if at := slices.IndexFunc(candidates, func(node uint32) bool { return p.isOrdered(h, node) }); at >= 0 {
		return candidates[at]
	}
	return candidates[scramble(seedOf(h))>>32%uint64(len(candidates))]
}

// listSubstituted lists the draining nodes whose copies of a block can be dropped, because fallback nodes hold copies
// in place of full target nodes.
func (p *planner) listSubstituted(h protocol.Hash, b *record.Block, s *state.Standing) (nodes []uint32) {
	if !p.allowsSubstitutes() || !slices.ContainsFunc(p.obs.Nodes, respondsWithoutSpace) || p.awaitsConversion(b) {
		return nil
	}
	// IsSubstituted checks whether the shards' nodes respond only if the stripe is degraded.
	copies, err := p.placing.CopiesForDrop(p.r, p.cluster, b)
	if p.noteError(err); copies == p.placing.RedundancyOf(b) && p.whyStripeKeepsCopies(&p.obs, b) != "" {
		return nil
	}
	isReliable := func(node uint32) bool {
		n := p.obs.node(node)
		return n != nil && !n.IsUnreliable()
	}
	for _, node := range s.Elsewhere {
		is, err := p.placing.IsSubstituted(p.r, p.cluster, h[:], b, node, isReliable)
		if p.noteError(err); is {
			nodes = append(nodes, node)
		}
	}
	return p.listDroppable(h, b, nodes)
}

// keepsSpread reports whether a stripe survives the loss of a zone if one shard is on this node, and the others are on
// their current or assigned nodes.
func (p *planner) keepsSpread(s seat, node uint32, to []uint32) bool {
	nodes := slices.Clone(to)
	for at, piece := range s.Pieces {
		if to[at] == 0 || piece.Node != 0 && p.waitsForRoom(seat{s.stripe, at}, to[at]) {
			nodes[at] = piece.Node
		}
	}
	nodes[s.at] = node
	return p.canHoldStripe(s.code, nodes)
}

// waitsForRoom reports whether a shard cannot move to this node now, because the node is full.
func (p *planner) waitsForRoom(s seat, node uint32) bool {
	return p.lacksSpace(node) && copyOn(p.blocksOf(s.stripe)[s.at], node) == nil && !p.isOrdered(s.hashAt(s.at), node)
}
