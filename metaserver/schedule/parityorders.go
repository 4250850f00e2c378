package schedule

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// To place a new stripe, up to partitionTries random layout partitions are tried, and the best of the first
	// partitionChoices that can hold it is used. More choices would save transfers, but fill the nodes unevenly.
	partitionChoices = 8
	partitionTries   = 64
	// maxParityOrders bounds the parity computations in one node's batch of work, because each leads to k+m more orders
	// that store the shards.
	maxParityOrders = 8
)

// orderParity orders a node to compute the parity of k blocks. It returns blocked if no partition can take the
// stripe, and full if its nodes are busy.
func (p *planner) orderParity(code protocol.Code, group []member) verdict {
	if !p.hasCopySlot() {
		return full
	}
	seed := scramble(p.obs.Chance ^ seedOf(group[0].hash) ^ scramble(p.version.Counter))
	partition, holders := p.choosePartition(code, group, seed)
	if holders == nil {
		return blocked
	}
	parityNode := p.chooseParityNode(holders, group[0].hash)
	if parityNode == nil {
		return full
	}
	// The stripe id encodes the layout partition, so the response to the parity computation identifies the nodes for
	// the stripe.
	descriptor := &pb.Recipe{Stripe: protocol.StripeID(partition, seed), Code: uint32(code)}
	for i, m := range group {
		// Copies of a block may be encoded differently, and the shard takes the encoding of the first source. So list
		// first the node that will keep the shard.
		descriptor.Pieces = append(descriptor.Pieces, &pb.RecipePiece{
			Hash: m.hash[:], Size: m.row.StoredSize, Sources: p.sourcesFrom(&p.obs, m.row, holders[i], 0),
		})
	}
	parityNode.addOrder(&pb.Order{
		Kind: pb.OrderKind_ORDER_KIND_SURVEY, Hash: descriptor.Pieces[0].Hash, Version: state.VersionToPB(p.version), Recipe: descriptor,
		CanWait: true, // This tells the node that the leader asks again for a result that takes long.
	})
	return acted
}

// chooseParityNode returns the work batch of the least loaded of these nodes that can accept a parity computation, or
// nil. first is the hash of the stripe's first block.
func (p *planner) chooseParityNode(nodes []uint32, first protocol.Hash) (parityNode *batch) {
	for _, node := range nodes {
		at := p.batchFor(node)
		if p.takesDescriptor(node) && at.descriptors < maxParityOrders && !p.isOrdered(first, node) && !at.hasDeleteOrder(first) &&
			(parityNode == nil || len(at.orders) < len(parityNode.orders)) {
			parityNode = at
		}
	}
	return parityNode
}

// choosePartition prefers a partition whose nodes have many of the blocks already. It also returns the node of each
// data block; nil if it finds no partition.
func (p *planner) choosePartition(code protocol.Code, group []member, seed uint64) (partition uint32, holders []uint32) {
	blocks, open := make([]*record.Block, len(group)), make([]int, len(group))
	for at, m := range group {
		blocks[at], open[at] = m.row, at
	}
	var nodes []uint32
	best := -1
	for try, choices := 0, 0; try < partitionTries && choices < partitionChoices && best < len(group); try++ {
		seed = scramble(seed)
		candidate := uint32(seed % protocol.Partitions)
		wanted := p.placing.WantedForStripe(code, candidate)
		if p.whyNodesTakeNoPiece(wanted, replacesStripe(group)).text != "" || !p.canHoldStripe(code, wanted) {
			continue
		}
		choices++
		to := make([]uint32, len(group))
		if matched := matchHolders(blocks, open, wanted, to); matched > best {
			best, partition, holders, nodes = matched, candidate, to, wanted
		}
	}
	for at := range holders {
		if holders[at] == 0 {
			holders[at] = nodes[slices.IndexFunc(nodes, func(node uint32) bool { return !slices.Contains(holders, node) })]
		}
	}
	return partition, holders
}

// layoutFits reports whether the nodes that are eligible for placement can hold stripes of an erasure code. It does not
// check whether they are reachable now.
func (p *planner) layoutFits(code protocol.Code) bool {
	seed := p.obs.Chance
	for range partitionTries {
		seed = scramble(seed)
		if p.canHoldStripe(code, p.placing.WantedForStripe(code, uint32(seed%protocol.Partitions))) {
			return true
		}
	}
	return false
}

func (p *planner) whyLayoutDoesNotFit(code protocol.Code) string {
	if have := p.placing.CountPlaceable(); have < code.Pieces() {
		return fmt.Sprintf("more nodes: a stripe of the code %s needs %d, and %d are left", code, code.Pieces(), have)
	}
	return fmt.Sprintf("nodes in other zones: a stripe of the code %s would not survive the loss of one", code)
}

// whyNoPartition says why no nodes are found for a new stripe.
func (p *planner) whyNoPartition(code protocol.Code, freesSpace bool) reason {
	var nodes []uint32
	for _, n := range p.obs.Nodes {
		if !p.isAway(uint32(n.ID)) {
			nodes = append(nodes, uint32(n.ID))
		}
	}
	if why := p.whyNodesTakeNoPiece(nodes, freesSpace); why.text != "" && p.layoutFits(code) {
		return why
	}
	return reason{text: p.whyLayoutDoesNotFit(code)}
}
