package state_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// someCodes fit on someNodes.
var someCodes = []protocol.Code{2<<8 | 1, 2<<8 | 2}

// stripeGenerator mixes commands about stripes with those of a generator.
type stripeGenerator struct {
	*generator
	*stripeBed
}

// TestRandomStripes applies random commands to clusters with codes. Every invariant must hold after each, and no command
// of the leader may weaken a block that objects use.
func TestRandomStripes(t *testing.T) {
	tier.Need(t, tier.CI)
	const steps, mostRuns = 300, 25
	draw := rand.New(rand.NewPCG(chance.Seed(t), 0)).IntN
	effects := map[string]int{}
	kinds := []string{"AddStripes", "PlacePieces", "SealStripes", "EndStripes", "DissolveStripes", "LeaveOver", "Drop"}
	for run := 0; run < runLength(500) || slices.ContainsFunc(kinds, func(kind string) bool { return effects[kind] == 0 }); run++ {
		if run == runLength(500)+mostRuns {
			t.Fatalf("only these commands have had an effect: %v", effects)
		}
		b := &stripeBed{machine: newMachine(t)}
		b.bootstrapAt(3, someNodes)
		b.mustApply(bucketCodeCommand("random", someCodes[draw(len(someCodes))]))
		g := stripeGenerator{newGenerator(b.machine, draw), b}
		g.storedSize = pieceSize
		for range steps {
			c, before := g.withAnyTime(g.anyMixedCommand()), g.readStrengths()
			r := b.applyOne(c)
			g.learnResult(c, r)
			g.checkStrengths(c, before)
			if r.GetEffect().GetApplied() > 0 {
				effects[fmt.Sprintf("%T", c.Body)[len("*record.Command_"):]]++
			}
		}
	}
	t.Log(effects)
}

func blockHash(i int) []byte { return blocksOf(fmt.Sprint("block", i)).Hashes }

func (g stripeGenerator) readStrengths() (strengths [someBlocks]int) {
	for i := range strengths {
		var err error
		strengths[i], err = state.Strength(g.table, g.cluster(), g.block(blockHash(i)))
		g.require(err)
	}
	return strengths
}

// checkStrengths fails if a command has weakened a block below what its copies or its weakest sealed stripe are worth.
// The removal of a node may weaken it to the quorum.
func (g stripeGenerator) checkStrengths(c *record.Command, before [someBlocks]int) {
	limit := protocol.MaxRedundancy
	switch c.Body.(type) {
	case *record.Command_AddStripes, *record.Command_PlacePieces, *record.Command_SealStripes, *record.Command_EndStripes,
		*record.Command_DissolveStripes, *record.Command_LeaveOver, *record.Command_Drop, *record.Command_Condemn:
	case *record.Command_RemoveNode:
		if c.GetRemoveNode().AcceptLoss {
			return
		}
		limit = int(g.cluster().Settings.Quorum)
	default:
		return
	}
	for i, now := range g.readStrengths() {
		b := g.block(blockHash(i))
		if now >= before[i] || b.GetRefs() == 0 {
			continue
		}
		var sealed []int
		for _, l := range b.Stripes {
			if l.State == pb.StripeState_STRIPE_STATE_SEALED {
				sealed = append(sealed, protocol.Code(l.Code).Parity()+1)
			}
		}
		worth := int(g.placing().RedundancyOf(b))
		if worth == 0 {
			worth = slices.Min(sealed)
			// Beside a stripe that is not whole, a drop leaves the cluster's replication factor (DropNeedsWhole).
			if c.GetDrop() != nil && !slices.ContainsFunc(b.Stripes, g.isWhole) {
				worth = min(worth, int(g.cluster().Settings.Redundancy))
			}
		}
		if now < min(worth, limit) {
			g.tb.Fatalf("%v has taken the strength of block%d from %d to %d: %v", c, i, before[i], now, b)
		}
	}
}

func (g stripeGenerator) isWhole(l *record.StripeLink) bool {
	s, _, err := state.StripeRow(g.table, l.Stripe)
	g.require(err)
	return s.State == pb.StripeState_STRIPE_STATE_SEALED && g.placing().IsWhole(g.cluster(), s)
}

func (g stripeGenerator) anyMixedCommand() *record.Command {
	id, s := g.anyStripe()
	switch n := g.draw(100); {
	case n < 40:
		c := g.anyUntimedCommand()
		if q := c.GetPutBucket(); q != nil && g.chance(85) {
			q.Redundancy, q.Code, q.AcceptZoneLoss = 0, uint32(someCodes[g.draw(len(someCodes))]), g.chance(50)
		}
		return c
	case n < 46:
		return g.anyRepair()
	case n < 49:
		return g.anyInventoryTaken()
	case n < 51:
		return leaveOverCommand(g.anyBlocks().Hashes)
	case n < 58 || s == nil:
		return g.anyAddStripe()
	case n < 78:
		return g.anyPlacePieces(id, s)
	case n < 86:
		return sealStripesCommand(id)
	case n < 87:
		return endStripesCommand(id)
	case n < 89:
		return dissolveStripesCommand(id)
	case n < 90:
		piece := s.Pieces[g.draw(len(s.Pieces))]
		lost := &record.NodeBlock{Hash: piece.Hash, Node: max(piece.Node, 1), Version: versionPB(state.PieceVersion(piece))}
		return &record.Command{Body: &record.Command_Lost{Lost: &record.Lost{Items: []*record.NodeBlock{lost}}}}
	}
	drop := &record.Drop{}
	for range 1 + g.draw(6) {
		drop.Items = append(drop.Items, &record.NodeBlock{Hash: s.Pieces[g.draw(len(s.Pieces))].Hash, Node: g.anyNode()})
	}
	return &record.Command{Body: &record.Command_Drop{Drop: drop}}
}

// anyStripe returns a random stripe; nil if there is none.
func (g stripeGenerator) anyStripe() (uint64, *record.Stripe) {
	var ids []uint64
	g.require(state.ScanStripes(g.table, 0, 2*someBlocks, func(id uint64, _ *record.Stripe) bool { ids = append(ids, id); return true }))
	if len(ids) == 0 {
		return 0, nil
	}
	id := ids[g.draw(len(ids))]
	return id, g.stripe(id)
}

// anyRepair commits or copies blocks with claims of most nodes.
func (g stripeGenerator) anyRepair() *record.Command {
	blocks, members := g.anyBlocks(), g.findNodes(state.IsMember)
	var claims []*pb.Claim
	for i := range blocks.PlainSizes {
		for _, node := range members[:min(len(members), protocol.MaxClaimsPerBlock)] {
			claims = append(claims, &pb.Claim{Block: uint32(i), Node: node, Incarnation: g.incarnation[node], Generation: 1, Counter: g.Version().Counter})
		}
	}
	if g.chance(40) {
		return &record.Command{Body: &record.Command_Copied{Copied: &pb.ClaimsRequest{Blocks: blocks, Claims: claims}}}
	}
	return commitCommand(&pb.CommitRequest{Bucket: "random", Name: g.anyName("name", someNames), Blocks: blocks, Claims: claims, Size: 100 * uint64(len(blocks.PlainSizes))})
}

// anyAddStripe takes two different blocks, mostly with the code of the first.
func (g stripeGenerator) anyAddStripe() *record.Command {
	first := g.draw(someBlocks)
	hashes := slices.Concat(blockHash(first), blockHash((first+1+g.draw(someBlocks-1))%someBlocks))
	code := state.BlockCode(g.block(blockHash(first)))
	if code == 0 || g.chance(10) {
		code = someCodes[g.draw(len(someCodes))]
	}
	if g.lastStripe == 0 || g.chance(95) {
		g.lastStripe++
	}
	parity := madeUpBlocks(fmt.Sprintf("parity %d ", g.lastStripe), code.Parity())
	return addStripeCommand(g.lastStripe, code, g.anyNode(), append(hashes, parity.Hashes...))
}

// anyPlacePieces mostly claims pieces on the nodes where they are, or on free ones.
func (g stripeGenerator) anyPlacePieces(id uint64, s *record.Stripe) *record.Command {
	var claims []*record.PieceClaim
	free, wanted := g.placing().FreeNodes(s), g.placing().WantedForStripe(protocol.Code(s.Code), s.Partition)
	for _, piece := range s.Pieces {
		node := piece.Node
		if !slices.Contains(wanted, node) && len(free) > 0 {
			at := g.draw(len(free))
			node, free = free[at], slices.Concat(free[:at], free[at+1:])
		}
		if node == 0 || g.chance(10) {
			node = g.anyNode()
		}
		claim := pieceClaimOf(id, piece.Hash, node, g.Version())
		switch claim.Ack.Incarnation = g.incarnation[node]; g.draw(15) {
		case 0:
			claim.Ack.Form[0]++
		case 1:
			claim.Ack.Version.Counter -= min(claim.Ack.Version.Counter, uint64(g.draw(30)))
		}
		claims = append(claims, claim)
	}
	return placePiecesCommand(claims...)
}
