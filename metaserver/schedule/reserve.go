package schedule

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A node stops taking background work well before it refuses clients, so that the loss of a machine does not end all
// writes. The rest of its space is its reserve. The node enforces this for each order (Order.CanWait), because the
// leader's view of its space is seconds old.

// lacksSpace reports whether the node has no space for background work that can wait.
func (n *Node) lacksSpace() bool { return n.Full || n.NearlyFull }

func respondsWithoutSpace(n Node) bool { return n.Reachable && n.lacksSpace() }

func (p *planner) lacksSpace(node uint32) bool {
	n := p.obs.node(node)
	return n != nil && n.lacksSpace()
}

func (p *planner) refusesClients(node uint32) bool {
	n := p.obs.node(node)
	return n != nil && n.Full
}

// lacksSpaceFor is lacksSpace for work that may free space. Such work goes on until clients are refused.
func (n *Node) lacksSpaceFor(freesSpace bool) bool { return n.Full || n.NearlyFull && !freesSpace }

// freesSpace reports whether the work on a stripe lets deleted blocks go: it ends with such blocks, or it is forming to
// replace another of its code.
func (p *planningState) freesSpace(s *stripe) bool {
	if s.State == pb.StripeState_STRIPE_STATE_ENDING {
		return slices.ContainsFunc(s.Pieces, func(piece *record.Piece) bool { return piece.Use == pb.PieceUse_PIECE_USE_UNUSED })
	}
	isReplaced := func(l *record.StripeLink) bool { return l.Code == s.Code && !isFormingLink(l) }
	return s.isForming() && slices.ContainsFunc(p.blocksOf(s), func(b *record.Block) bool { return slices.ContainsFunc(b.Stripes, isReplaced) })
}

// mayFreeSpace is freesSpace, but reads no block records while all nodes have space.
func (p *planner) mayFreeSpace(s *stripe) bool {
	return !slices.ContainsFunc(p.obs.Nodes, respondsWithoutSpace) || p.freesSpace(s)
}

// replacesStripe reports whether a block of the group comes from a stripe that has deleted blocks.
func replacesStripe(group []member) bool {
	return slices.ContainsFunc(group, func(m member) bool { return m.replaces })
}

// keepsItsFiles returns a test for nodes that are not given up. One that only restarts opens no reserve.
func (p *planningState) keepsItsFiles(obs *Observation) func(*Node) bool {
	return func(n *Node) bool { return !n.Overdue && !p.isNodeLost(obs, uint32(n.ID)) }
}

// isOnLastCopy reports whether one more failure would destroy a block that has lost its redundancy.
func (p *planningState) isOnLastCopy(obs *Observation, b *record.Block) bool {
	if b.GetPhase() != record.Block_LIVE {
		return false
	}
	strength, wanted := p.strengthOn(obs, b, p.keepsItsFiles(obs))
	return strength <= 1 && wanted > 1 && hasLostRedundancy(b, strength)
}

// hasLostRedundancy tells a block that was weakened to this strength from one whose replication factor was raised. The
// copies of that one are merely wanted, and must not take the clients' space.
func hasLostRedundancy(b *record.Block, strength int) bool {
	hadStripe := slices.ContainsFunc(b.Stripes, func(l *record.StripeLink) bool { return !isFormingLink(l) })
	return b.LostRedundancy || len(b.Copies) > strength || hadStripe
}

// isLastShard reports whether a shard is lost, and its stripe would not survive the loss of another.
func (p *planningState) isLastShard(obs *Observation, s seat) bool {
	survives := func(piece *record.Piece) bool { return p.isShardOn(obs, piece, p.keepsItsFiles(obs)) }
	return !s.isForming() && !survives(s.piece()) && s.strengthBy(survives) <= 1
}

// hasSpaceForShard reports whether a shard may be ordered to the node. A node that has the block needs no space for it.
func (p *planner) hasSpaceForShard(s seat, b *record.Block, node uint32) bool {
	return !p.lacksSpace(node) || copyOn(b, node) != nil || p.isLastShard(&p.obs, s) || !p.refusesClients(node) && p.freesSpace(s.stripe)
}

// orderIntoReserve orders one copy of a block that no node with space takes, if the block may use a reserve.
func (p *planner) orderIntoReserve(b *record.Block, w state.DueWork, isUrgent bool) verdict {
	node := p.findReserve(b, w, isUrgent)
	if node == 0 {
		return blocked
	}
	return addOutcome(blocked, p.orderCopy(b, w, node, true), busy)
}

// findReserve returns the node whose reserve takes a copy of the block, or 0. Besides an urgent block, one that leaves a
// stripe with deleted blocks may use it, because the end of the stripe frees space. That does not hold for a block that is
// converted to copies or to another code.
func (p *planner) findReserve(b *record.Block, w state.DueWork, isUrgent bool) uint32 {
	ending := slices.DeleteFunc(slices.Clone(b.Stripes), func(l *record.StripeLink) bool {
		return l.State != pb.StripeState_STRIPE_STATE_ENDING || l.Code != uint32(state.BlockCode(b))
	})
	leavesStripe := slices.ContainsFunc(p.seatsOf(ending), func(s seat) bool { return p.freesSpace(s.stripe) })
	if !isUrgent && !leavesStripe {
		return 0
	}
	nodes := p.listRepairNodes(&p.obs, w.Hash, b)
	if p.allowsSubstitutes() {
		nodes = append(nodes, p.listUpNodes(w.Hash)...)
	}
	var nearlyFull, full []uint32
	for _, node := range nodes {
		switch n := p.obs.node(node); {
		case n == nil || !respondsWithoutSpace(*n) || copyOn(b, node) != nil:
		case p.obs.isInFlight(w.Hash, node):
			return node
		case n.Full:
			full = append(full, node)
		default:
			nearlyFull = append(nearlyFull, node)
		}
	}
	if usable := slices.Concat(rotate(nearlyFull, uint64(w.Attempts)), rotate(full, uint64(w.Attempts))); len(usable) > 0 {
		return usable[0]
	}
	return 0
}

// FindClassesWithoutSpace returns the classes that have work which waits for space, with the bit 1<<class for each. It
// costs one plan if a node lacks space, and nothing otherwise.
func FindClassesWithoutSpace(r state.Reader, obs Observation) (classes uint32, err error) {
	if !slices.ContainsFunc(obs.Nodes, respondsWithoutSpace) {
		return 0, nil
	}
	// A plan ends early if all nodes are busy.
	obs.Nodes, obs.SkipsCoding = slices.Clone(obs.Nodes), false
	for i := range obs.Nodes {
		obs.Nodes[i].FreeSlots = DefaultOrdersPerNode
	}
	plan, err := NextPlan(r, obs)
	for _, w := range plan.Waiting {
		if w.LacksSpace {
			classes |= 1 << w.Class
		}
	}
	// A copy on a missing disk stays counted, so no work queue has a row for it.
	if slices.ContainsFunc(obs.Nodes, func(n Node) bool { return n.Reachable && n.Missing && n.RecopyLacksSpace }) {
		classes |= 1 << state.ClassRedundancy
	}
	return classes, err
}
