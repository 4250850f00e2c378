package schedule

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// assignNodes returns, by stripe position, the target node of each missing or misplaced shard; 0 for the other shards,
// and if no node is left. Any shard may be on any of the stripe's nodes in the layout, as far as zones.go allows.
// The result does not depend on how busy the nodes are, so that successive plans for one stripe agree.
func (p *planner) assignNodes(s *stripe) []uint32 {
	to := p.assignTargets(s)
	// Handle shards with a transfer in flight first, so that the placement of the others accounts for their new zones.
	p.assignFallbacks(s, to, true)
	p.assignFallbacks(s, to, false)
	return to
}

// assignTargets distributes the missing and misplaced shards among the stripe's target nodes that respond.
func (p *planner) assignTargets(s *stripe) []uint32 {
	free := p.usableFreeNodes(s)
	if len(free) == 0 {
		return make([]uint32, len(s.Pieces))
	}
	slices.SortStableFunc(free, func(x, y uint32) int { return compareFalseFirst(p.lacksSpace(x), p.lacksSpace(y)) })
	open, to := p.openPositions(s), make([]uint32, len(s.Pieces))
	takeFirst := func(at int, fits func(node uint32) bool) {
		if to[at] != 0 {
			return
		}
		if i := slices.IndexFunc(free, func(node uint32) bool { return !slices.Contains(to, node) && fits(node) }); i >= 0 {
			to[at] = free[i]
		}
	}
	blocks, sources := p.blocksOf(s), p.paritySources(s)
	for _, at := range open {
		// An order on another node with a copy may be the parity computation, or belong to an earlier stripe.
		isForeign := func(node uint32) bool {
			return node != sources[at] && slices.Contains(free, sources[at]) && copyOn(blocks[at], node) != nil
		}
		takeFirst(at, func(node uint32) bool { return p.isOrdered(s.hashAt(at), node) && !isForeign(node) })
	}
	open = slices.DeleteFunc(open, func(at int) bool { return to[at] != 0 })
	for _, at := range open {
		takeFirst(at, func(node uint32) bool { return node == sources[at] })
	}
	isSafe := func(at int, node uint32) bool { return p.keepsZoneSurvival(seat{s, at}, node) }
	isBest := func(at int, node uint32) bool { return p.balancesZones(seat{s, at}, node, to) && isSafe(at, node) }
	holders := slices.Clone(to)
	matchHolders(blocks, slices.DeleteFunc(slices.Clone(open), func(at int) bool { return to[at] != 0 }), free, holders)
	for _, at := range open {
		takeFirst(at, func(node uint32) bool { return node == holders[at] && isBest(at, node) })
	}
	if slices.Contains(free, s.Surveyor) && !slices.Contains(to, s.Surveyor) {
		placeParityNode(s, open, to)
	}
	for _, at := range open {
		mayHold := func(node uint32) bool { return node != s.Surveyor || at < s.code.Data() || len(blocks[at].Copies) > 0 }
		// A lost or draining shard does not wait for its best zone.
		isUrgent := !p.isMember(s.Pieces[at].Node) || p.isAway(s.Pieces[at].Node)
		for _, full := range []bool{false, true} {
			takeFirst(at, func(node uint32) bool { return p.lacksSpace(node) == full && mayHold(node) && isBest(at, node) })
			takeFirst(at, func(node uint32) bool {
				return p.lacksSpace(node) == full && mayHold(node) && isUrgent && isSafe(at, node)
			})
		}
	}
	return to
}

// assignFallbacks sends a shard to another node if its target is full, or if it is lost and no target that responds is
// left for it. The shard moves to a target once that takes blocks again.
func (p *planner) assignFallbacks(s *stripe, to []uint32, onlyOrdered bool) {
	for at, node := range to {
		shard, isLost := seat{s, at}, p.isPieceLost(&p.obs, s.Pieces[at])
		isStranded := isLost && node == 0
		if !isStranded && !p.waitsForRoom(shard, node) {
			continue
		}
		var usable []uint32
		for _, spare := range p.sparesFor(&p.obs, shard) {
			if len(usable) == maxFallbacks {
				break
			}
			if onlyOrdered && !p.isOrdered(s.hashAt(at), spare) {
				continue
			}
			// One node stands for its zone, so that a large zone does not hide the others.
			if slices.ContainsFunc(usable, func(other uint32) bool { return p.sharesZone(other, spare) }) {
				continue
			}
			// A node's copy of the block may be encoded differently from the shard, and the order to create the shard
			// would then be retried forever.
			takesShard := p.makesPieces(spare) && !p.lacksSpace(spare) && !slices.Contains(to, spare) && copyOn(p.blocksOf(s)[at], spare) == nil
			if takesShard && (isLost || p.keepsSpread(shard, spare, to)) && p.keepsZoneSurvival(shard, spare) {
				usable = append(usable, spare)
			}
		}
		if len(usable) == 0 {
			continue
		}
		best := slices.IndexFunc(usable, func(spare uint32) bool { return p.keepsSpread(shard, spare, to) })
		to[at] = usable[max(best, 0)]
	}
}

// isPieceLost reports whether a shard is missing, or on a node that is lost.
func (p *planningState) isPieceLost(obs *Observation, piece *record.Piece) bool {
	return piece.Node == 0 || p.isNodeLost(obs, piece.Node)
}

// sparesFor returns the fallback nodes for a lost or draining shard that does not wait for one of its possible targets:
// the partition's spare nodes, and then any node that is up.
func (p *planningState) sparesFor(obs *Observation, s seat) []uint32 {
	isLost, drains := p.isPieceLost(obs, s.piece()), p.isDraining(s.piece().Node) && p.allowsSubstitutes()
	if !isLost && !drains || !s.replacesCopies() {
		return nil
	}
	if !slices.ContainsFunc(p.placing.FreeNodes(s.Stripe), func(node uint32) bool { return obs.skipsTarget(node, isLost) }) {
		return nil
	}
	wanted := p.placing.WantedForStripe(s.code, s.Partition)
	nodes := p.placing.StripeNodes(s.code, s.Partition)
	if p.allowsSubstitutes() {
		nodes = append(nodes, p.listUpNodes(s.hashAt(s.at))...)
	}
	return slices.DeleteFunc(nodes, func(node uint32) bool {
		return p.isAway(node) || slices.Contains(wanted, node) || slices.ContainsFunc(s.Pieces, func(piece *record.Piece) bool { return piece.Node == node })
	})
}

// openPositions lists the shards that need a node: the missing ones, then those that cannot be read, then the rest.
func (p *planner) openPositions(s *stripe) (open []int) {
	wanted := p.placing.WantedForStripe(s.code, s.Partition)
	for at, piece := range s.Pieces {
		if !slices.Contains(wanted, piece.Node) {
			open = append(open, at)
		}
	}
	slices.SortStableFunc(open, func(i, j int) int {
		x, y := s.Pieces[i].Node, s.Pieces[j].Node
		return cmp.Or(compareFalseFirst(x != 0, y != 0), compareFalseFirst(p.anyReachable([]uint32{x}), p.anyReachable([]uint32{y})))
	})
	return open
}

func compareFalseFirst(x, y bool) int {
	switch {
	case x == y:
		return 0
	case y:
		return -1
	}
	return 1
}

// matchHolders assigns as many open positions as possible to a free node that already has their block. It is Kuhn's
// algorithm for bipartite matching. Existing assignments in the slice to are kept.
func matchHolders(blocks []*record.Block, open []int, free, to []uint32) (matched int) {
	fixed := slices.Clone(to)
	var tried []uint32
	var match func(at int) bool
	match = func(at int) bool {
		for _, c := range blocks[at].Copies {
			if !slices.Contains(free, c.Node) || slices.Contains(fixed, c.Node) || slices.Contains(tried, c.Node) {
				continue
			}
			tried = append(tried, c.Node)
			if other := slices.Index(to, c.Node); other < 0 || match(other) {
				to[at] = c.Node
				return true
			}
		}
		return false
	}
	for _, at := range open {
		if tried = tried[:0]; match(at) {
			matched++
		}
	}
	return matched
}

// paritySources returns, for a stripe under construction, the node from which choosePartition has each data block
// read; otherwise zeros. That node should keep the shard, because other copies may be compressed differently.
func (p *planner) paritySources(s *stripe) []uint32 {
	sources := make([]uint32, len(s.Pieces))
	if s.isForming() {
		data := make([]int, s.code.Data())
		for at := range data {
			data[at] = at
		}
		matchHolders(p.blocksOf(s), data, p.placing.WantedForStripe(s.code, s.Partition), sources)
	}
	return sources
}

// placeParityNode assigns a data shard to the node that first computed the parity, because a second node must confirm the
// parity (stripes.md, ParityTwice). It prefers a block that has to be transferred anyway.
func placeParityNode(s *stripe, open []int, to []uint32) {
	data := slices.DeleteFunc(slices.Clone(open), func(at int) bool { return at >= s.code.Data() })
	if len(data) > 0 {
		to[data[max(slices.IndexFunc(data, func(at int) bool { return to[at] == 0 }), 0)]] = s.Surveyor
	}
}

func (p *planner) usableFreeNodes(s *stripe) []uint32 {
	return slices.DeleteFunc(p.placing.FreeNodes(s.Stripe), func(node uint32) bool { return !p.makesPieces(node) })
}

// makesPieces reports whether the node is a member that responds steadily.
func (p *planner) makesPieces(node uint32) bool {
	n := p.obs.node(node)
	return n != nil && n.Reachable && !n.Flaps && p.isMember(node)
}
