package schedule_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestBlocksWaitAndAreGroupedByCommit(t *testing.T) {
	b := newStripeBed(t, 8)
	texts := b.commitBlocks(9)
	b.pass(codeAfterMs / 2)
	b.wantCopies(3, texts...)
	b.wantWaiting("--code-after")
	b.wantExplanation(texts[0], "it is to join a stripe of the erasure code 4+3 in ")
	if wait, waits, err := state.TimeToNextDue(b.table, b.elapsed); err != nil || !waits || wait > codeAfterMs/2 {
		t.Errorf("the log counts time for %d ms: %v, %v", wait, waits, err)
	}

	b.pass(codeAfterMs)
	b.wantCoded(texts[:8]...)
	for i, text := range texts[:8] {
		if _, s := b.stripeOf(text); state.PositionOf(s, hashBytes(text)) != i%4 || state.PositionOf(s, hashBytes(texts[i/4*4])) != 0 {
			t.Errorf("%s is in %v", text, s)
		}
	}
	b.wantCopies(4, texts[8])
	b.wantExplanation(texts[8], "when 3 more blocks")
	b.wantExplanation(texts[0], "nothing")
}

func TestBlockIsNotLeftOverWhilePartnersRipen(t *testing.T) {
	b := newStripeBed(t, 8)
	texts := b.commitBlocks(4)
	b.pass(codeAfterMs - 2)
	b.wantCopies(3, texts...)
	b.pass(2)
	b.wantCoded(texts...)
}

func TestShortLivedPartnersDoNotKeepBlockWaiting(t *testing.T) {
	b := newStripeBed(t, 8)
	stays := b.commitBlocks(1)
	var young []string
	for range 3 {
		for _, text := range young {
			b.deleteObject(text)
		}
		b.wantCopies(3, stays...)
		young = b.commitBlocks(3)
		b.pass(codeAfterMs * 3 / 4)
	}
	b.wantCopies(4, stays...)
}

func TestBlocksAreLeftOverWhileNodesAreTooFew(t *testing.T) {
	b := newStripeBed(t, 7)
	texts := b.commitBlocks(8)
	b.down[2] = true
	b.pass(2 * codeAfterMs)
	if n := b.counters(); n.WaitingBlocks != 8 {
		t.Fatalf("a node is only silent: %v", n)
	}

	b.setAway(true, 2)
	b.full = map[protocol.NodeID]bool{3: true}
	if b.pass(0); b.counters().WaitingBlocks != 8 {
		t.Fatalf("a node is full: %v", b.counters())
	}
	b.full = nil
	b.pass(0)
	b.wantCopies(4, texts...)
	b.wantExplanation(texts[0], "needs 7, and 6 are left")

	b.setAway(false, 2)
	b.pass(0)
	b.wantCoded(texts...)
}

func TestFewBlocksAreLeftOverAtATime(t *testing.T) {
	b := newStripeBed(t, 7)
	b.commitBlocks(8)
	b.setAway(true, 2)
	b.pass(0)
	b.changeSettings(func(s *record.Settings) { s.PausedClasses = 1 << state.ClassRedundancy })
	b.elapsed += 2 * codeAfterMs
	for range 3 {
		obs := b.sight()
		obs.Limits.Batch, obs.Limits.Marked = 1, 1
		for _, c := range b.plan(obs).Commands {
			b.mustApply(c)
		}
	}
	if n := b.counters().WaitingBlocks; n == 0 || n == 8 {
		t.Errorf("%d of 8 blocks are not left over", n)
	}
}

func TestOldStripeStaysWhileNodesAreTooFewForNewCode(t *testing.T) {
	const fourFour protocol.Code = 4<<8 | 4
	b, texts := codedBed(t, 8, 4)
	b.setCode("wide", fourFour)
	b.setAway(true, 2)
	for _, text := range texts {
		b.commitTo("wide", text, nil)
		b.deleteObject(text)
	}
	for range 2 {
		b.pass(2 * codeAfterMs)
	}
	b.wantCoded(texts...)
	b.setAway(false, 2)
	b.pass(0)
	b.wantCoded(texts...)
	if _, s := b.stripeOf(texts[0]); protocol.Code(s.Code) != fourFour {
		t.Errorf("the stripe is %v", s)
	}
}

func TestBlockThatIsSharedWithCopiesIsLeftOver(t *testing.T) {
	b := newStripeBed(t, 8)
	texts := b.commitBlocks(4)
	b.commitTo("plain", texts[0], nil)
	b.wantExplanation(texts[0], "so it is to get 4 copies in ")
	b.pass(2 * codeAfterMs)
	b.wantCopies(4, texts...)
}

func TestCodingLeavesDataWhereItIs(t *testing.T) {
	b := newStripeBed(t, 7)
	texts := b.commitBlocks(4)
	b.pass(2 * codeAfterMs)
	b.wantCoded(texts...)
	// Three copies on seven nodes give at least three blocks a node of their own.
	if most := 4*(3+1) + 1; b.reads > most {
		t.Errorf("%d reads, not at most %d", b.reads, most)
	}
}

func TestSurveyInFlightIsNotRepeated(t *testing.T) {
	b := newStripeBed(t, 8)
	b.commitBlocks(4)
	b.elapsed += 2 * codeAfterMs
	obs := b.sight()
	p := b.plan(obs)
	if len(p.Orders) != 1 || len(p.Orders[0].Orders) != 1 {
		t.Fatalf("planned:\n%s", p)
	}
	obs.Surveyed = schedule.SurveyedBlocks(p.Orders[0].Orders[0])
	slices.SortFunc(obs.Surveyed, protocol.Hash.Compare)
	if p := b.plan(obs); !p.IsEmpty() {
		t.Errorf("planned again:\n%s", p)
	}
}

func TestWhatKeepsCodingFromBeginning(t *testing.T) {
	b := newStripeBed(t, 7)
	b.commitBlocks(4)
	b.elapsed += 2 * codeAfterMs
	for why, change := range map[string]func(*schedule.Node){
		"do not respond: 2": func(n *schedule.Node) { n.Reachable = false },
		"are full: 2":       func(n *schedule.Node) { n.Full = true },
	} {
		obs := b.sight()
		change(&obs.Nodes[1])
		if p := b.plan(obs); !p.IsEmpty() || !hasWaiting(p, state.ClassCode, why) {
			t.Errorf("want %q; planned:\n%s", why, p)
		}
	}
	obs := b.sight()
	obs.SkipsCoding = true
	if p := b.plan(obs); !p.IsEmpty() || p.Coding {
		t.Errorf("coding is not skipped:\n%s", p)
	}
	b.changeSettings(func(s *record.Settings) { s.PausedClasses = 1 << state.ClassCode })
	if p := b.plan(b.sight()); !p.IsEmpty() || !hasWaiting(p, state.ClassCode, "paused") {
		t.Errorf("coding is not paused:\n%s", p)
	}
}

func TestSealWaitsForBackupThatHasThePieces(t *testing.T) {
	b := newStripeBed(t, 8)
	b.makesBackups = true
	texts := b.commitBlocks(4)
	early := b.mustApply(&record.Command{Body: &record.Command_BeginBackup{BeginBackup: &record.BeginBackup{}}}).Version
	b.pass(2 * codeAfterMs)
	b.mustApply(&record.Command{Body: &record.Command_CompleteBackup{CompleteBackup: &record.CompleteBackup{Begun: early}}})
	b.pass(0)
	if p := b.plan(b.sight()); b.counters().FormingStripes != 1 || p.Backup != schedule.BackupSoon || !hasWaiting(p, state.ClassSeal, "backup") {
		t.Fatalf("need %d; planned:\n%s", p.Backup, p)
	}
	b.backUp()
	b.pass(0)
	b.wantCoded(texts...)
}

func TestUnreadableBlockDoesNotHoldUpItsPartners(t *testing.T) {
	b := newStripeBed(t, 8)
	texts := b.commitBlocks(5)
	for _, files := range b.files {
		delete(files, hashOf(texts[1]))
	}
	b.pass(2 * codeAfterMs)
	b.wantCoded(texts[0], texts[2], texts[3], texts[4])
	b.wantExplanation(texts[1], "it failed 1 times")
}

// The stripe has no parity yet, so it cannot give the block back.
func TestLostBlockDoesNotKeepItsPartnersInAFormingStripe(t *testing.T) {
	b := newStripeBedAt(t, 4, 8)
	texts := b.commitBlocks(4)
	b.elapsed += 2 * codeAfterMs
	b.step()
	b.stripeOf(texts[0])
	for _, node := range b.holdersOf(hashBytes(texts[0])) {
		delete(b.files[node-1], hashOf(texts[0]))
		b.takeInventory(protocol.NodeID(node))
	}
	b.pass(0)
	b.pass(2 * codeAfterMs)
	b.wantCopies(4, texts[1:]...)
	texts = append(texts, b.commitBlocks(1)...)
	b.pass(2 * codeAfterMs)
	b.wantCoded(texts[1:]...)
}

func TestLostPieceDoesNotWaitForAFullNode(t *testing.T) {
	for cause, lose := range map[string]func(*stripeBed, string){
		"a lost file": func(b *stripeBed, text string) {
			b.full[b.nodeOfPiece(text)] = true
			b.losePieces(text, 0)
		},
		"an away node": func(b *stripeBed, text string) {
			_, s := b.stripeOf(text)
			b.setAway(true, s.Pieces[0].Node)
			placing, err := state.ReadPlacing(b.table)
			b.require(err)
			b.full[protocol.NodeID(placing.FreeNodes(s)[0])] = true
			b.markBlocks()
		},
	} {
		b, texts := codedBed(t, 10, 4)
		b.full = map[protocol.NodeID]bool{}
		lose(b, texts[0])
		b.pass(0)
		if node := b.nodeOfPiece(texts[0]); node == 0 || b.full[node] || b.down[node] {
			t.Errorf("%s: the piece is on node %d, while %v are full", cause, node, b.full)
		}
		clear(b.full)
		b.pass(0)
		b.wantCoded(texts...)
	}
}

func TestStripeWithWrongParityIsDissolved(t *testing.T) {
	b := newStripeBed(t, 8)
	texts := b.commitBlocks(4)
	b.refuse = func(o *pb.Order) protocol.Kind {
		if o.Kind == pb.OrderKind_ORDER_KIND_MAKE && len(o.Form) == 0 {
			return protocol.HashMismatch
		}
		return 0
	}
	b.pass(2 * codeAfterMs)
	first, _ := b.stripeOf(texts[0])
	for range 6 {
		b.now += schedule.MaxBackoffMs
		b.pass(0)
	}
	b.wantCopies(3, texts...)
	b.refuse = nil
	b.pass(2 * codeAfterMs)
	b.wantCoded(texts...)
	if id, _ := b.stripeOf(texts[0]); id == first {
		t.Error("the stripe has the id, and so the parity, of the one that failed")
	}
}

// losePieces deletes the files of some pieces, and lets the inventories find that out.
func (b *stripeBed) losePieces(text string, positions ...int) {
	b.tb.Helper()
	_, s := b.stripeOf(text)
	for _, at := range positions {
		piece := s.Pieces[at]
		delete(b.files[piece.Node-1], protocol.Hash(piece.Hash))
		b.takeInventory(protocol.NodeID(piece.Node))
	}
}

func TestLostPiecesAreRebuiltWeakestFirst(t *testing.T) {
	b, texts := codedBed(t, 7, 8)
	b.losePieces(texts[0], 0)
	b.losePieces(texts[4], 0, 1, 2)
	b.wantExplanation(texts[0], "lacks shards")
	weakest, s := b.stripeOf(texts[4])
	obs := b.sight()
	for i := range obs.Nodes {
		obs.Nodes[i].FreeSlots = 1
	}
	ordered := 0
	for _, n := range b.plan(obs).Orders {
		if n.Orders[0].GetRecipe().GetStripe() == weakest {
			ordered++
		}
	}
	if ordered != 3 {
		t.Errorf("%d pieces of %v are ordered first", ordered, s)
	}
	b.pass(0)
	b.wantCoded(texts...)
	if b.reads != 4*4 {
		t.Errorf("%d reads for four pieces", b.reads)
	}
}

func TestStripeBelowKPiecesEnds(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	b.losePieces(texts[0], 0, 4, 5, 6)
	b.pass(0)
	for _, text := range texts[1:] {
		if holders := b.holdersOf(hashBytes(text)); len(holders) < 4 {
			t.Errorf("%s has files on %v", text, holders)
		}
	}
	b.deleteObject(texts[0])
	b.pass(0)
	b.wantCopies(4, texts[1:]...)
}

func TestPieceOfAwayNodeIsComputedAndReturns(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	node := b.nodeOfPiece(texts[0])
	b.down[node] = true
	var risk schedule.Risk
	obs := b.sight()
	if _, _, err := risk.AddBlocks(b.table, &obs, protocol.Hash{}, 100, nil); err != nil || risk != (schedule.Risk{Blocks: 4}) {
		t.Errorf("at risk: %+v, %v", risk, err)
	}
	nodes, err := state.Nodes(b.table)
	b.require(err)
	if bound := schedule.BoundRisk(b.counters(), nodes, obs.UnreliableNodes()); bound.Blocks != 4 || bound.Unreadable != 0 {
		t.Errorf("at risk at most: %+v", bound)
	}

	b.setAway(true, uint32(node))
	b.pass(0)
	b.wantCoded(texts...)
	if b.reads != 4 {
		t.Errorf("%d reads for one piece", b.reads)
	}

	b.setAway(false, uint32(node))
	b.pass(0)
	b.wantCoded(texts...)
	if b.nodeOfPiece(texts[0]) != node || b.reads != 4 {
		t.Errorf("the piece is on node %s, not %s, after %d reads", b.nodeOfPiece(texts[0]), node, b.reads)
	}
}

func TestPiecesAreSpreadAgainWhenZoneReturns(t *testing.T) {
	b := newStripeBed(t, 12)
	var zones []*pb.NodeChange
	for node := range uint32(12) {
		zones = append(zones, &pb.NodeChange{Node: node + 1, Kind: pb.NodeChange_ZONE, Zone: fmt.Sprint("room-", node/4)})
	}
	b.applyChanges(zones)
	texts := b.commitBlocks(12)
	b.pass(2 * codeAfterMs)
	mostInZone := func() (most int) {
		for _, text := range texts {
			var pieces [3]int
			_, s := b.stripeOf(text)
			for _, piece := range s.Pieces {
				pieces[(piece.Node-1)/4]++
			}
			most = max(most, slices.Max(pieces[:]))
		}
		return most
	}
	if b.wantCoded(texts...); mostInZone() != 3 {
		t.Fatalf("%d pieces in one zone", mostInZone())
	}

	b.setAway(true, 1, 2, 3, 4)
	if b.pass(0); mostInZone() != 4 {
		t.Fatalf("%d pieces in one zone while another is away", mostInZone())
	}
	b.reads = 0
	b.setAway(false, 1, 2, 3, 4)
	b.pass(0)
	if b.wantCoded(texts...); mostInZone() != 3 || b.reads != 0 {
		t.Errorf("%d pieces in one zone, after %d reads", mostInZone(), b.reads)
	}
}

func TestPieceOnMissingDiskIsComputed(t *testing.T) {
	b, texts := codedBed(t, 7, 4)
	_, s := b.stripeOf(texts[0])
	piece := s.Pieces[slices.IndexFunc(s.Pieces, func(p *record.Piece) bool { return p.Node == 1 })]
	b.registerNode(1, 2, 5)
	delete(b.files[0], protocol.Hash(piece.Hash))
	b.registerNode(1, 3, 0)
	w := b.compareWithDiskMissing(func(*schedule.Node) {})
	b.send(1, w.Orders)
	if b.wantCoded(texts...); b.reads != 4 {
		t.Errorf("%d reads for the orders %v", b.reads, w.Orders)
	}
}

func TestDrainMovesPiecesAndLeavesEnoughNodes(t *testing.T) {
	b, texts := codedBed(t, 8, 8)
	node := b.nodeOfPiece(texts[0])
	b.changeLayout(pb.NodeChange_DRAIN, uint32(node))
	pieces := len(b.files[node-1])
	b.pass(0)
	b.wantCoded(texts...)
	if len(b.files[node-1]) != 0 || b.reads != pieces {
		t.Errorf("%d of %d pieces are left after %d reads", len(b.files[node-1]), pieces, b.reads)
	}
	_, err := state.PlanLayout(b.table, []*pb.NodeChange{{Node: uint32(b.nodeOfPiece(texts[0])), Kind: pb.NodeChange_DRAIN}})
	if protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(err.Error(), "6 nodes would be left to hold the 7 shards") {
		t.Errorf("another drain: %v", err)
	}
}

func TestSuspectPieceIsTouchedWithItsForm(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	node := b.nodeOfPiece(texts[0])
	if w := b.takeInventory(node); len(w.Orders) != 0 {
		t.Fatalf("orders for a healthy node: %v", w.Orders)
	}
	b.registerNode(uint32(node), 2, 5)
	b.registerNode(uint32(node), 3, 0)
	if w := b.takeInventory(node); w.Open != 1 || len(w.Orders) != 1 || w.Orders[0].Kind != pb.OrderKind_ORDER_KIND_MAKE || len(w.Orders[0].Form) == 0 {
		t.Fatalf("%d open, orders %v", w.Open, w.Orders)
	}
	if w := b.takeInventory(node); w.Open != 0 || len(w.Orders) != 0 {
		t.Errorf("still %d open, orders %v", w.Open, w.Orders)
	}
	b.wantCoded(texts...)
}

func TestPieceInAnotherFormReplacesTheStripe(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	first, _ := b.stripeOf(texts[0])
	node := b.nodeOfPiece(texts[0])
	b.storeFiles(texts[0], node)
	b.otherForm[schedule.Ref{Hash: hashOf(texts[0]), Node: node}] = true
	b.takeInventory(node)
	if b.nodeOfPiece(texts[0]) != 0 {
		t.Fatal("the piece is still counted")
	}
	b.pass(0)
	b.wantCopies(4, texts...)
	if _, found, err := state.StripeRow(b.table, first); found || err != nil {
		t.Errorf("the stripe stays: %v", err)
	}
}

func TestDeletedStripeGoesWithoutReads(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	for _, text := range texts {
		b.deleteObject(text)
	}
	b.pass(0)
	n := b.counters()
	if b.reads != 0 || n.SealedStripes+n.LiveBlocks+n.UnreferencedBlocks+n.CondemnedBlocks != 0 ||
		slices.ContainsFunc(b.files, func(files map[protocol.Hash]protocol.Version) bool { return len(files) > 0 }) {
		t.Errorf("%d reads; left: %v, %v", b.reads, n, b.files)
	}
}

func TestSurvivorsJoinNewStripeOrGetCopies(t *testing.T) {
	b, texts := codedBed(t, 8, 8)
	for _, i := range []int{0, 4, 5} {
		b.deleteObject(texts[i])
	}
	b.pass(1)
	b.pass(2 * codeAfterMs)
	coded, copied := 0, 0
	for _, i := range []int{1, 2, 3, 6, 7} {
		if state.IsCoded(b.blockRow(texts[i])) {
			coded++
			b.wantCoded(texts[i])
		} else {
			copied++
			b.wantCopies(4, texts[i])
		}
	}
	if n := b.counters(); coded != 4 || copied != 1 || n.SealedStripes != 1 || n.EndingStripes+n.SpentBlocks != 0 {
		t.Errorf("%d blocks are coded, %d have copies: %v", coded, copied, n)
	}
}

func findSharedNode(first, second *record.Stripe) uint32 {
	return first.Pieces[slices.IndexFunc(first.Pieces, func(p *record.Piece) bool {
		return slices.ContainsFunc(second.Pieces, func(q *record.Piece) bool { return p.Node == q.Node })
	})].Node
}

func TestFullNodeShortensWaitOfSpentStripes(t *testing.T) {
	b, texts := codedBed(t, 10, 8)
	b.changeSettings(func(s *record.Settings) { s.GraceMs = 100 * codeAfterMs })
	for _, i := range []int{0, 1, 4, 5} {
		b.deleteObject(texts[i])
	}
	if b.pass(1); b.counters().SpentBlocks != 4 {
		t.Fatalf("within the grace period: %v", b.counters())
	}
	_, first := b.stripeOf(texts[2])
	_, second := b.stripeOf(texts[6])
	b.full = map[protocol.NodeID]bool{protocol.NodeID(findSharedNode(first, second)): true}
	b.pass(1)
	b.wantCoded(texts[2], texts[3], texts[6], texts[7])
	if n := b.counters(); n.SpentBlocks != 0 || n.SealedStripes != 1 {
		t.Errorf("with a full node: %v", n)
	}
}

func TestSurvivorsKeepTheirStripeWhileNodesAreBusy(t *testing.T) {
	b, texts := codedBed(t, 8, 12)
	for _, i := range []int{0, 4, 8} {
		b.deleteObject(texts[i])
	}
	b.elapsed += 3 * codeAfterMs
	obs := b.sight()
	for i := range obs.Nodes {
		obs.Nodes[i].FreeSlots = 0
	}
	if p := b.plan(obs); !p.IsEmpty() {
		t.Errorf("planned:\n%s", p)
	}
}

func TestAnotherCodeAndBackToCopies(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	b.setCode("small", twoOne)
	for _, text := range texts {
		b.commitTo("small", text, nil)
		b.deleteObject(text)
	}
	b.pass(1)
	b.wantCoded(texts...)
	b.pass(2 * codeAfterMs)
	b.wantCoded(texts...)
	if _, s := b.stripeOf(texts[0]); protocol.Code(s.Code) != twoOne || b.counters().SealedStripes != 2 {
		t.Errorf("the stripe is %v: %v", s, b.counters())
	}
	for _, text := range texts {
		b.commitTo("plain", text, nil)
	}
	b.pass(1)
	b.wantCopies(3, texts...)
	b.wantInPlace(texts)
}

// The old stripe has no node left for a piece, so the block of that piece has no file for a survey.
func TestSmallerCodeAfterLossOfNode(t *testing.T) {
	for _, removed := range []bool{false, true} {
		b, texts := codedBed(t, 7, 4)
		old, _ := b.stripeOf(texts[0])
		node := uint32(b.nodeOfPiece(texts[0]))
		if b.setAway(true, node); removed {
			b.mustApply(&record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: node, AcceptLoss: true}}})
		}
		b.setCode("small", twoOne)
		for _, text := range texts {
			b.commitTo("small", text, nil)
			b.deleteObject(text)
		}
		for range 3 {
			b.pass(2 * codeAfterMs)
		}
		if _, found, err := state.StripeRow(b.table, old); found || err != nil {
			t.Fatalf("removed %t: the old stripe stays: %v; planned:\n%s", removed, err, b.plan(b.sight()))
		}
		b.wantCoded(texts...)
	}
}

func TestFailedSurveyPausesAlsoWhileNodeIsFull(t *testing.T) {
	b, texts := codedBed(t, 10, 8)
	for _, i := range []int{0, 1, 4, 5} {
		b.deleteObject(texts[i])
	}
	_, first := b.stripeOf(texts[2])
	_, second := b.stripeOf(texts[6])
	b.full = map[protocol.NodeID]bool{protocol.NodeID(findSharedNode(first, second)): true}
	parityOrders := 0
	b.refuse = func(o *pb.Order) protocol.Kind {
		if o.Kind != pb.OrderKind_ORDER_KIND_SURVEY {
			return 0
		}
		parityOrders++
		return protocol.Unavailable
	}
	if b.pass(1); parityOrders != 1 {
		t.Errorf("%d surveys", parityOrders)
	}
	b.refuse = nil
	b.pass(codeAfterMs / 2)
	b.wantCoded(texts[2], texts[3], texts[6], texts[7])
}

func TestDrainSaysThatStripesNeedMoreNodes(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	node := b.nodeOfPiece(texts[0])
	b.changeLayout(pb.NodeChange_DRAIN, uint32(node))
	b.setAway(true, uint32(b.nodeOfPiece(texts[1])), uint32(b.nodeOfPiece(texts[2])))
	b.pass(0)
	if why, err := schedule.ExplainNode(b.table, b.sight(), node); err != nil || !strings.Contains(why, "4+3 needs 7, and 5 are left") {
		t.Errorf("the drain waits for %q, %v", why, err)
	}
}

func TestLowerWeightEndsTheWaitOfADrainForAFullNode(t *testing.T) {
	tier.Need(t, tier.CI)
	for name, wait := range map[string]int64{"copies": 0, "pieces": 2 * codeAfterMs} {
		t.Run(name, func(t *testing.T) {
			const nodes, drained, filled = 10, 1, 2
			b := newStripeBed(t, nodes)
			weigh := func(node uint32, weight uint64) {
				b.applyChanges([]*pb.NodeChange{{Node: node, Kind: pb.NodeChange_WEIGHT, Weight: weight}})
			}
			for node := range uint32(nodes) {
				weigh(node+1, 100)
			}
			b.commitBlocks(100)
			b.pass(wait)
			capacity := len(b.files[filled-1])
			work := func() {
				for range 100 {
					if b.full = map[protocol.NodeID]bool{filled: len(b.files[filled-1]) >= capacity}; !b.step() {
						return
					}
				}
			}

			b.changeLayout(pb.NodeChange_DRAIN, drained)
			work()
			why, err := schedule.ExplainNode(b.table, b.sight(), drained)
			if err != nil || !strings.Contains(why, "full: 2 (") || !strings.Contains(why, "change the layout") {
				t.Fatalf("the drain waits for %q, %v", why, err)
			}
			weigh(filled, 50)
			if work(); len(b.files[drained-1]) > 0 {
				t.Errorf("%d files are left; planned:\n%s", len(b.files[drained-1]), b.plan(b.sight()))
			}
		})
	}
}

func TestWeakBlocksAreThoseOfStripesUnderRepair(t *testing.T) {
	b, texts := codedBed(t, 8, 12)
	want := func(limit int, stripes ...uint64) {
		t.Helper()
		weak, err := state.ListWeakBlocks(b.table, limit)
		b.require(err)
		var got []uint64
		for _, row := range weak {
			got = append(got, row.Stripes[0].Stripe)
		}
		if slices.Sort(stripes); len(got) != 4*len(stripes) || !slices.Equal(slices.Compact(got), stripes) {
			t.Errorf("%d blocks of the stripes %x, want those of %x", len(weak), got, stripes)
		}
	}
	want(10)
	weaker, _ := b.stripeOf(texts[0])
	weakest, _ := b.stripeOf(texts[4])
	b.losePieces(texts[0], 5)
	b.losePieces(texts[4], 0, 6)
	want(1, weakest)
	want(10, weaker, weakest)
	b.pass(0)
	want(10)

	moving, _ := b.stripeOf(texts[8])
	b.changeLayout(pb.NodeChange_DRAIN, uint32(b.nodeOfPiece(texts[8])))
	b.refuse = func(o *pb.Order) protocol.Kind {
		if protocol.Hash(o.Hash) == hashOf(texts[8]) {
			return protocol.Unavailable
		}
		return 0
	}
	b.pass(0)
	want(10, moving)
}

func TestInventoryFindsFileThatFitsOneOfTwoStripes(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	node, h := b.nodeOfPiece(texts[0]), hashOf(texts[0])
	order := &pb.Order{Recipe: &pb.Recipe{Stripe: 2, Code: uint32(fourThree)}}
	for _, text := range texts {
		order.Recipe.Pieces = append(order.Recipe.Pieces, &pb.RecipePiece{Hash: hashBytes(text), Sources: []string{"n" + b.nodeOfPiece(text).String()}})
	}
	second, other := b.parityOrder(order).Surveyed, protocol.FormOf(nil)
	second.Pieces[0].Form = other[:]
	b.mustApply(&record.Command{Body: &record.Command_AddStripes{AddStripes: &record.AddStripes{Stripes: []*record.NewStripe{{Recipe: second, Surveyor: 1}}}}})
	b.storeFiles(texts[0], node)
	ack := &pb.Ack{Hash: h[:], Node: uint32(node), Incarnation: b.incarnation(node), Version: state.VersionToPB(b.m.Version()), Form: other[:]}
	b.mustApply(&record.Command{Body: &record.Command_PlacePieces{PlacePieces: &record.PlacePieces{Items: []*record.PieceClaim{{Stripe: 2, Ack: ack}}}}})
	nodeOfSecond := func() uint32 { return b.blockRow(texts[0]).Stripes[1].Node }
	if nodeOfSecond() != uint32(node) {
		t.Fatalf("the second stripe has no piece: %v", b.blockRow(texts[0]))
	}
	b.takeInventory(node)
	if b.takeInventory(node); nodeOfSecond() != 0 {
		t.Errorf("a file in another form stays a piece: %v", b.blockRow(texts[0]))
	}
}
