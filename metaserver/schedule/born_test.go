package schedule_test

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const bornID = 1

// bornBed returns a bed with one object, whose four blocks a gateway has written as a stripe. The survey of the bed's
// nodes gives parity with the text "parity ".
func bornBed(t *testing.T, nodes int, parity string) (*stripeBed, []string) {
	b := &stripeBed{bed: newBed(t, nodes, func(s *record.Settings) { s.FeatureLevel = state.BornLevel })}
	b.setCode("bucket", fourThree)
	placing, err := state.ReadPlacing(b.table)
	b.require(err)
	born := &pb.BornStripe{Recipe: &pb.Recipe{Stripe: bornID, Code: uint32(fourThree)}}
	q := &pb.CommitRequest{Bucket: "bucket", Name: "a", Size: 4 * codedSize, Blocks: &pb.Blocks{}, Stripes: []*pb.BornStripe{born}}
	var texts []string
	for at, node := range placing.WantedForStripe(fourThree, 0) {
		text := fmt.Sprint(parity, bornID, at-4)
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
	b, texts := bornBed(t, 8, "parity ")
	b.makesBackups = true
	b.wantExplanation(texts[0], "a node is to check the parity")
	b.pass(0)
	if b.wantCoded(texts...); b.reads != 4 {
		t.Errorf("the nodes have read %d files", b.reads)
	}
}

func TestBlocksWithWrongParityGetCopies(t *testing.T) {
	b, texts := bornBed(t, 8, "wrong ")
	b.pass(0)
	b.wantCopies(4, texts...)
}

func TestBornStripeIsRebuiltBeforeItsSurvey(t *testing.T) {
	b, texts := bornBed(t, 10, "parity ")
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
	b, texts := bornBed(t, 7, "parity ")
	b.setAway(true, uint32(b.nodeOfPiece(texts[0])))
	b.markBlocks()
	b.pass(0)
	b.wantCopies(4, texts...)
}

func TestBornStripeEndsAfterFailedRebuilds(t *testing.T) {
	b, texts := bornBed(t, 8, "wrong ")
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

func TestLateSurveyOfABornStripeBeginsNoOther(t *testing.T) {
	b, texts := bornBed(t, 8, "wrong ")
	late := b.plan(b.sight()).Orders[0]
	b.pass(0)
	b.send(late.Node, late.Orders)
	b.wantCopies(4, texts...)
}
