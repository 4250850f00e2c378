package schedule

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// A change of redundancy adds before it drops, so no block falls below the lower of its old and new redundancy. The log
// ensures that for what a block's record asks for. In these cases, the record asks for less than the block is about to get.

const whyConversionKeepsCopies = "a running conversion may ask for the copies that would be dropped"

// awaitsConversion reports whether a conversion may be about to raise the block's replication factor. When the cluster's
// factor falls, objects still follow it although their bucket has a higher one. A block does not know its buckets, so all
// that follow the cluster's factor wait.
func (p *planner) awaitsConversion(b *record.Block) bool {
	if !state.FollowsCluster(b) {
		return false
	}
	if p.conversionTarget == nil {
		copies, err := state.HighestConversionTarget(p.r, p.cluster)
		p.noteError(err)
		p.conversionTarget = &copies
	}
	return p.redundancy(b) < int(*p.conversionTarget)
}

// keepsCopiesUntilCoded reports whether a block has the cluster's replication factor only until it is erasure coded, and
// would lose working copies that its code is worth.
func (p *planner) keepsCopiesUntilCoded(b *record.Block, s *state.Standing) bool {
	dropsWorkingCopy := slices.ContainsFunc(s.Elsewhere, func(node uint32) bool { return !p.isAway(node) })
	// A drain does not wait for a fourth copy.
	hasFewCopies := p.redundancy(b) < protocol.DefaultRedundancy
	return (dropsWorkingCopy || hasFewCopies) && p.redundancy(b) < int(state.CopiesUntilCoded(b))
}

// keepCopies raises the replication factor of such a block to what its code is worth, so that the rebalancing scan need not
// wait for the coding. The log would ignore that while the block's stripes keep it from joining another.
func (p *planner) keepCopies(w state.DueWork, b *record.Block) verdict {
	if len(b.Stripes) > 0 && !state.CanJoinStripe(b, state.BlockCode(b)) {
		p.addWaiting(state.ClassMove, w.Lane, 1, "their stripes to be sealed or dissolved")
		return blocked
	}
	return p.leaveOver(w.Hash, b)
}

// leaveOverBeforeDissolving does the same for the blocks that were converted back to an erasure code after their stripe
// had begun to end. It reports whether the stripe must stay, because they would have only the cluster's factor without it.
func (p *planner) leaveOverBeforeDissolving(s *stripe) (stays bool) {
	for at, b := range p.blocksOf(s)[:s.code.Data()] {
		switch {
		case p.redundancy(b) >= int(state.CopiesUntilCoded(b)):
		case len(b.Stripes) == 1:
			p.leaveOver(s.hashAt(at), b)
			stays = true
		case slices.ContainsFunc(b.Stripes, isFormingLink):
			stays = true
		}
	}
	return stays
}
