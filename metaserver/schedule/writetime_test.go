package schedule_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const writeTimeID = 1

// writeTimeBed returns a bed with one object, whose four blocks a gateway has written as a stripe. The survey of the bed's
// nodes gives parity with the text "parity ".
func writeTimeBed(t *testing.T, nodes int, parity string) (*stripeBed, []string) {
	b := &stripeBed{bed: newBed(t, nodes, func(s *record.Settings) { s.FeatureLevel = state.BornLevel })}
	b.setCode("bucket", fourThree)
	placing, err := state.ReadPlacing(b.table)
	b.require(err)
	born := &pb.BornStripe{Recipe: &pb.Recipe{Stripe: writeTimeID, Code: uint32(fourThree)}}
	q := &pb.CommitRequest{Bucket: "bucket", Name: "a", Size: 4 * codedSize, Blocks: &pb.Blocks{}, Stripes: []*pb.BornStripe{born}}
	var texts []string
	for at, node := range placing.WantedForStripe(fourThree, 0) {
		text := fmt.Sprint(parity, writeTimeID, at-4)
		piece := &pb.RecipePiece{Hash: hashBytes(text), Size: codedSize, StoredSize: codedSize}
		if at < 4 {
			text = fmt.Sprint("block", at)
			texts, piece = append(texts, text), &pb.RecipePiece{Hash: hashBytes(text), Form: b.formOn(hashOf(text), protocol.NodeID(node)), Size: codedSize}
			q.Blocks.Hashes = append(q.Blocks.Hashes, piece.Hash...)
			q.Blocks.PlainSizes, q.Blocks.StoredSizes = append(q.Blocks.PlainSizes, codedSize), append(q.Blocks.StoredSizes, codedSize)
		}
		claim := b.storeFiles(text, protocol.NodeID(node))[0]
		claim.Block, claim.Form = uint32(at), piece.Form
		born.Recipe.Pieces, born.Claims = append(born.Recipe.Pieces, piece), append(born.Claims, claim)
	}
	b.mustApply(&record.Command{Body: &record.Command_Commit{Commit: q}})
	return b, texts
}

func TestBornStripeIsSealedByOneSurvey(t *testing.T) {
	b, texts := writeTimeBed(t, 8, "parity ")
	b.makesBackups = true
	b.wantExplanation(texts[0], "a node is to check the parity")
	b.pass(0)
	if b.wantCoded(texts...); b.reads != 4 {
		t.Errorf("the nodes have read %d files", b.reads)
	}
}

func TestBlocksWithWrongParityGetCopies(t *testing.T) {
	b, texts := writeTimeBed(t, 8, "wrong ")
	b.pass(0)
	b.wantCopies(4, texts...)
}

func TestBornStripeIsRebuiltBeforeItsSurvey(t *testing.T) {
	b, texts := writeTimeBed(t, 10, "parity ")
	lost := []uint32{uint32(b.nodeOfPiece(texts[0])), uint32(b.nodeOfPiece(texts[1])), uint32(b.nodeOfPiece(texts[2]))}
	for _, node := range lost {
		b.down[protocol.NodeID(node)] = true
	}
	b.pass(0)
	b.wantWaiting("nodes that do not respond")
	b.setAway(true, lost...)
	b.markBlocks()
	b.pass(0)
	b.wantCoded(texts...)
}

func TestBornStripeEndsIfItCannotBeRebuilt(t *testing.T) {
	b, texts := writeTimeBed(t, 7, "parity ")
	b.setAway(true, uint32(b.nodeOfPiece(texts[0])))
	b.markBlocks()
	b.pass(0)
	b.wantCopies(4, texts...)
}

func TestBornStripeEndsAfterFailedRebuilds(t *testing.T) {
	b, texts := writeTimeBed(t, 8, "wrong ")
	b.refuse = func(o *pb.Order) protocol.Kind {
		if o.Kind == pb.OrderKind_ORDER_KIND_MAKE && protocol.Hash(o.Hash) == hashOf(texts[0]) {
			return protocol.Corrupt
		}
		return 0
	}
	b.losePieces(texts[0], 0)
	for range 8 {
		b.pass(10 * 60_000)
	}
	if _, s := b.stripeOf(texts[1]); !s.Unchecked || len(b.holdersOf(hashBytes(texts[1]))) < 4 {
		t.Errorf("the neighbour of a lost block has files on %v, in %v", b.holdersOf(hashBytes(texts[1])), s)
	}
}

// wantLost checks what status and the list of damaged objects say.
func (b *stripeBed) wantLost(when string, blocks int) {
	b.tb.Helper()
	var risk schedule.Risk
	_, _, err := risk.AddBlocks(b.table, new(b.sight()), protocol.Hash{}, 100, nil)
	b.require(err)
	damage, err := state.FindDamage(b.table, &pb.DamagedRequest{Blocks: true}, state.Outage{}, 100)
	if b.require(err); int(risk.Lost) != blocks || len(damage.Blocks) != blocks {
		b.tb.Errorf("%s: want %d lost blocks; counted %+v, and listed %v", when, blocks, risk, damage.Blocks)
	}
}

func TestBlockThatWrongParityDoesNotGiveIsReportedLost(t *testing.T) {
	b, texts := writeTimeBed(t, 8, "wrong ")
	b.refuse = func(o *pb.Order) protocol.Kind {
		if o.Kind == pb.OrderKind_ORDER_KIND_MAKE && protocol.Hash(o.Hash) == hashOf(texts[0]) {
			return protocol.Corrupt
		}
		return 0
	}
	b.losePieces(texts[0], 0)
	b.wantLost("before a repair has tried", 0)
	for i := range 8 {
		b.pass(10 * 60_000)
		b.wantLost(fmt.Sprint("after attempt ", i+1), 1)
	}
}

// Each small put into a coded bucket asks for a fourth copy.
func TestSurveysTakeTurnsWithSafeBlocksAndMoves(t *testing.T) {
	tier.Need(t, tier.CI)
	for cause, drains := range map[string]bool{"fourth copies": false, "and a drain": true} {
		b, _ := writeTimeBed(t, 9, "parity ")
		b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "small", Redundancy: 4}}})
		for i := range 100 {
			text := fmt.Sprint("small", i)
			nodes := b.partitionNodes(text)
			b.commitTo("small", text, b.storeFiles(text, protocol.NodeID(nodes[0]), protocol.NodeID(nodes[1]), protocol.NodeID(nodes[2])))
		}
		if drains {
			b.changeLayout(pb.NodeChange_DRAIN, 2)
			b.markBlocks()
		}
		parityOrders := 0
		for chance := range uint64(16) {
			obs := b.sight()
			obs.Chance = chance
			for i := range obs.Nodes {
				obs.Nodes[i].FreeSlots = 1
			}
			if slices.ContainsFunc(b.plan(obs).Orders, func(n schedule.NodeOrders) bool { return n.Orders[0].Kind == pb.OrderKind_ORDER_KIND_SURVEY }) {
				parityOrders++
			}
		}
		if parityOrders < 4 || parityOrders > 12 {
			t.Errorf("%s: %d of 16 plans have the survey", cause, parityOrders)
		}
	}
}

func TestLateSurveyOfABornStripeBeginsNoOther(t *testing.T) {
	b, texts := writeTimeBed(t, 8, "wrong ")
	late := b.plan(b.sight()).Orders[0]
	b.pass(0)
	b.send(late.Node, late.Orders)
	b.wantCopies(4, texts...)
}
