package schedule

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxDescriptors bounds the parity computations and shard reconstructions (orders with a stripe descriptor) in one
// node's batch of work. Each makes the node read k blocks.
const maxDescriptors = 32

// rebuildStripe orders nodes to rebuild the missing shards of a stripe that is in use: one that awaits its parity
// check, is finalized (sealed), or is being retired.
func (p *planner) rebuildStripe(w state.DueWork) (verdict, error) {
	s := p.readStripe(state.StripeOfWork(w.Hash))
	switch {
	case s == nil:
		return acted, p.failed
	case w.Lane == 0 && s.replacesCopies():
		// The stripe no longer gives any redundancy, so its remaining blocks need copies.
		return addStripe(&p.ends, s.id), nil
	case !p.hasCopySlot():
		return full, nil
	case p.isAboutToGo(s):
		return blocked, p.failed
	}
	return p.orderMissingPieces(s, w), p.failed
}

// isAboutToGo reports whether the stripe is about to be dissolved, so that rebuilding its shards would be wasted work.
func (p *planner) isAboutToGo(s *stripe) bool {
	_, due, err := state.FindWork(p.r, state.StripeWorkHash(s.id), state.ClassRecode, state.RecodeDissolve)
	p.noteError(err)
	return due && !p.isPaused(state.ClassRecode) && p.mayDissolve(s)
}

// orderMissingPieces orders nodes to create the stripe's missing shards. A stripe under construction that can never be
// completed is dissolved.
func (p *planner) orderMissingPieces(s *stripe, w state.DueWork) verdict {
	if p.areFreeNodesBusy(s) {
		return busy
	}
	result := blocked
	for at, node := range p.assignNodes(s) {
		if node == 0 || s.Pieces[at].Node != 0 {
			continue
		}
		result = addOutcome(result, p.orderMake(seat{s, at}, p.blocksOf(s)[at], node, w), busy)
	}
	if result == blocked {
		if p.isBrokenForming(s) {
			return addStripe(&p.dissolves, s.id)
		}
		p.addReason(w.Class, w.Lane, 1, p.whyNoPiece(s))
	}
	return result
}

// areFreeNodesBusy reports whether all nodes that could take a shard of s accept no more work in this plan. Callers
// check this first, to avoid reading the stripe's block records.
func (p *planner) areFreeNodesBusy(s *stripe) bool {
	free := p.usableFreeNodes(s)
	return len(free) > 0 && !slices.ContainsFunc(free, p.takesDescriptor)
}

// movePieces orders the target nodes to fetch the misplaced shards of one block.
func (p *planner) movePieces(b *record.Block, w state.DueWork, links []*record.StripeLink) verdict {
	if !p.hasCopySlot() {
		return full
	}
	result := blocked
	for _, s := range p.seatsOf(links) {
		v := blocked
		if p.areFreeNodesBusy(s.stripe) {
			v = full
		} else if node := p.destinationOf(s, b); node != 0 {
			v = p.orderMake(s, b, node, w)
		}
		if result = addOutcome(result, v, busyPiece); v == blocked {
			p.addReason(state.ClassMove, w.Lane, 1, p.whyNoMove(s))
		}
	}
	return result
}

// destinationOf returns the node to which a misplaced shard moves, or 0.
func (p *planner) destinationOf(s seat, b *record.Block) uint32 {
	if node := p.assignNodes(s.stripe)[s.at]; p.hasSpaceForShard(s, b, node) {
		return node
	}
	return 0
}

// orderMake orders a node to fetch or rebuild a shard.
func (p *planner) orderMake(s seat, b *record.Block, node uint32, w state.DueWork) verdict {
	h, at := s.hashAt(s.at), p.batchFor(node)
	switch {
	case p.isOrdered(h, node):
		return acted
	case !p.makesPieces(node) || !p.hasSpaceForShard(s, b, node):
		return blocked
	case !p.takesDescriptor(node) || at.hasDeleteOrder(h):
		return full
	}
	o := p.newMakeOrder(&p.obs, s, b, node, w.Attempts > 0)
	if o == nil {
		return blocked
	}
	at.addOrder(o)
	p.actions++
	return acted
}

// takesDescriptor reports whether the node's batch has room for another order, also for one with a stripe descriptor.
func (p *planner) takesDescriptor(node uint32) bool {
	at := p.batchFor(node)
	return at != nil && len(at.orders) < at.copySlots(p.obs.Chance) && at.descriptors < maxDescriptors
}

func (b *batch) addOrder(o *pb.Order) {
	if b.orders = append(b.orders, o); o.Recipe != nil {
		b.descriptors++
	}
}

// whyNoMove says why a misplaced shard stays.
func (p *planner) whyNoMove(s seat) reason {
	free := p.placing.FreeNodes(s.Stripe)
	isUnsafe := func(node uint32) bool { return !p.keepsZoneSurvival(s, node) }
	if p.whyNodesTakeNoPiece(free, false).text == "" && slices.ContainsFunc(free, isUnsafe) && p.assignNodes(s.stripe)[s.at] == 0 {
		return reason{text: whyZoneIsKept}
	}
	return p.whyNoPiece(s.stripe)
}

// whyNoPiece says why the shards of a stripe that need a node do not get one.
func (p *planner) whyNoPiece(s *stripe) reason {
	if why := p.whyNodesTakeNoPiece(p.placing.FreeNodes(s.Stripe), p.freesSpace(s)); why.text != "" {
		return why
	}
	if len(p.placing.WantedForStripe(s.code, s.Partition)) < s.code.Pieces() {
		return reason{text: fmt.Sprintf("more nodes: a stripe of the code %s needs %d", s.code, s.code.Pieces())}
	}
	return reason{text: fmt.Sprintf("fewer than %d shards of the stripe are on nodes that respond", s.code.Data())}
}

// whyNodesTakeNoPiece names the nodes that take no new shard, or returns no text if all do.
func (p *planner) whyNodesTakeNoPiece(nodes []uint32, freesSpace bool) reason {
	var silent, filled []uint32
	for _, node := range nodes {
		switch n := p.obs.node(node); {
		case n == nil || !n.Reachable || n.Flaps:
			silent = append(silent, node)
		case n.lacksSpaceFor(freesSpace):
			filled = append(filled, node)
		}
	}
	list := func(nodes []uint32) string {
		slices.Sort(nodes)
		return strings.Join(formatNodes(nodes), ", ")
	}
	switch {
	case len(silent) > 0:
		return reason{text: "these nodes do not respond: " + list(silent)}
	case len(filled) > 0:
		return describeFullNodes(list(filled))
	}
	return reason{}
}

// addStripe adds a stripe id to the list for a log command. It returns full if the list has reached the limit for one
// plan.
func addStripe(list *[]uint64, id uint64) verdict {
	if len(*list) >= maxCommands*state.MaxStripeBatch {
		return full
	}
	if !slices.Contains(*list, id) {
		*list = append(*list, id)
	}
	return acted
}

// stripeChanges collects the stripes that change their state.
type stripeChanges struct{ seals, ends, dissolves []uint64 }

func (c *stripeChanges) takeCommands() (out []*record.Command) {
	for ids := range slices.Chunk(c.seals, state.MaxStripeBatch) {
		out = append(out, &record.Command{Body: &record.Command_SealStripes{SealStripes: &record.StripeList{Stripes: ids}}})
	}
	for ids := range slices.Chunk(c.ends, state.MaxStripeBatch) {
		out = append(out, &record.Command{Body: &record.Command_EndStripes{EndStripes: &record.StripeList{Stripes: ids}}})
	}
	for ids := range slices.Chunk(c.dissolves, state.MaxStripeBatch) {
		out = append(out, &record.Command{Body: &record.Command_DissolveStripes{DissolveStripes: &record.StripeList{Stripes: ids}}})
	}
	*c = stripeChanges{}
	return out
}
