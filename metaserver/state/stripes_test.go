package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestSizesOfACodeLaneDifferByAnEighth(t *testing.T) {
	smallest, lane := uint32(protocol.MinCodedSize), state.CodeLane(sixThree, protocol.MinCodedSize)
	for size := smallest; size <= protocol.MaxCodedSize; size += 511 {
		next := state.CodeLane(sixThree, size)
		if next == lane+1 {
			smallest, lane = size, next
		}
		if code, _ := state.SplitCodeLane(next); next != lane || code != sixThree || size > smallest+smallest/8 {
			t.Fatalf("%d bytes are in lane %#x, and lane %#x begins at %d", size, next, lane, smallest)
		}
	}
}

func TestCodeMustFitTheNodes(t *testing.T) {
	for _, c := range []struct {
		zones          string
		accepts, works bool
	}{
		{"aaaaaaaa", true, false},
		{"aaaaaaaaa", false, true},
		{"aaabbbccc", false, true},
		{"aaaaaaaabbbcc", false, false},
		{"aaaaabbbbb", false, false},
		{"aaaaabbbbb", true, true},
		{"abcdefghi", false, true},
	} {
		p := &state.Placing{}
		for _, zone := range c.zones {
			p.Nodes = append(p.Nodes, &record.Node{Zone: string(zone), State: pb.NodeState_NODE_STATE_UP})
		}
		if err := p.CheckCode(sixThree, c.accepts); (err == nil) != c.works {
			t.Errorf("6+3 in the zones %s, zone loss accepted %v: %v", c.zones, c.accepts, err)
		}
	}
}

func TestBlockThatIsNotCodedSurvivesAsMuch(t *testing.T) {
	b := newStripeBed(t, 10)
	small, alone := madeUpBlocks("small", 1), madeUpBlocks("alone", 1)
	small.StoredSizes[0] = protocol.MinCodedSize - 1
	b.put("small", small)
	b.put("alone", alone)
	copies := func(blocks *pb.Blocks) int {
		return len(b.placing().WantedNodes(blocks.Hashes, b.block(blocks.Hashes)))
	}
	if copies(small) != 4 || copies(alone) != 3 || b.counters().WaitingBlocks != 1 {
		t.Fatalf("a small block wants %d copies and a waiting one %d, with %v", copies(small), copies(alone), b.counters())
	}
	b.mustApply(leaveOverCommand(alone.Hashes))
	if copies(alone) != 4 || b.counters().WaitingBlocks != 0 {
		t.Fatalf("a left-over block wants %d copies, with %v", copies(alone), b.counters())
	}
	b.expectLanes("with two blocks that lack a copy", state.ClassRedundancy, 3, 3)
	b.expectLanes("with a left-over block", state.ClassCode, state.CodeLane(sixThree, pieceSize))
}

func TestPieceLeavesANodeThatIsAway(t *testing.T) {
	b, blocks := newStripeBed(t, 10), madeUpBlocks("a", 6)
	b.put("a", blocks)
	id := b.encode(sixThree, blocks.Hashes)
	piece := b.stripe(id).Pieces[7]
	b.stop(piece.Node)
	b.stop(piece.Node)
	b.walkSweep()
	b.expectLanes("with 8 of 9 pieces", state.ClassMove, 3)
	free := b.placing().FreeNodes(b.stripe(id))
	if len(free) != 1 {
		t.Fatalf("the nodes %d are free", free)
	}
	b.mustApply(placePiecesCommand(pieceClaimOf(id, piece.Hash, free[0], b.Version())))
	b.expectLanes("after the move", state.ClassMove)
	b.mustApply(placePiecesCommand(pieceClaimOf(id, piece.Hash, piece.Node, state.PieceVersion(piece))))
	if now := b.stripe(id).Pieces[7].Node; now != free[0] {
		t.Fatalf("a late claim has taken the piece from node %d to node %d", free[0], now)
	}
}

func TestPieceWithoutAFreeNodeHoldsUpNoSweep(t *testing.T) {
	b, blocks := newStripeBed(t, 9), madeUpBlocks("a", 6)
	b.put("a", blocks)
	b.encode(sixThree, blocks.Hashes)
	b.stop(1)
	b.stop(1)
	b.walkSweep()
	if _, sweep, err := state.RunningSweep(b.table); sweep != nil || err != nil {
		t.Fatalf("the sweep runs: %v, %v", sweep, err)
	}
}

func TestDropLeavesAStripeOnNodesThatAreUp(t *testing.T) {
	b, blocks := newStripeBed(t, 10), madeUpBlocks("a", 6)
	b.put("a", blocks)
	s := b.stripe(b.encode(sixThree, blocks.Hashes))
	cluster, err := state.ClusterRow(b.table)
	b.require(err)
	for down, want := range []uint32{0, 0, 0, 3} {
		if got, err := b.placing().CopiesForDrop(b.table, cluster, b.block(s.Pieces[0].Hash)); got != want || err != nil {
			t.Fatalf("with %d nodes down, a drop must leave %d copies, not %d: %v", down, got, want, err)
		}
		b.stop(s.Pieces[1+down].Node)
	}
}

func TestLookupNamesStandInsWhileABlockCanBeComputed(t *testing.T) {
	b, blocks := newStripeBed(t, 10), madeUpBlocks("a", 6)
	b.put("a", blocks)
	s := b.stripe(b.encode(sixThree, blocks.Hashes))
	for lost, want := range []int{4, 4, 4, 1} {
		answer, err := state.LookupObject(b.table, &pb.LookupRequest{Bucket: "coded", Name: "a", Length: 1})
		b.require(err)
		nodes := map[uint32]bool{}
		for i, c := range answer.Copies {
			if nodes[c.Node] = true; c.Trusted != (i == 0) || c.StandIn == c.Trusted {
				t.Fatalf("with %d pieces lost, the lookup has %v", lost, answer.Copies)
			}
		}
		if len(nodes) != want || answer.Object.Code != uint32(sixThree) || answer.Object.Redundancy != 0 {
			t.Fatalf("with %d pieces lost, the lookup has %v for %v", lost, answer.Copies, answer.Object)
		}
		b.lose(s.Pieces[1+lost])
	}
}

func TestRecipeAndDamageOfALostBlock(t *testing.T) {
	b, blocks := newStripeBed(t, 10), madeUpBlocks("a", 6)
	b.put("a", blocks)
	s := b.stripe(b.encode(sixThree, blocks.Hashes))
	for lost := 1; lost <= 4; lost++ {
		b.lose(s.Pieces[lost-1])
		b.expectLanes("after a loss", state.ClassRebuild, uint32(4-lost))
		answer, err := state.ReadRecipe(b.table, &pb.RecipeRequest{Hash: s.Pieces[0].Hash})
		b.require(err)
		sources := 0
		for _, piece := range answer.Recipes[0].Pieces {
			sources += len(piece.Sources)
		}
		damaged, err := state.FindDamagedObjects(b.table, nil, 10)
		b.require(err)
		if len(answer.Sources) != 0 || sources != 9-lost || (len(damaged.Holders) > 0) != (lost == 4) {
			t.Fatalf("with %d pieces lost, the recipe is %v, and %v are damaged", lost, answer, damaged.Holders)
		}
	}
}

func TestOnlyOneOfTwoStripesDissolves(t *testing.T) {
	const threeTwo protocol.Code = 3<<8 | 2
	b, blocks := newStripeBed(t, 10), madeUpBlocks("a", 6)
	b.put("a", blocks)
	old := b.encode(sixThree, blocks.Hashes)
	b.mustApply(bucketCodeCommand("other", threeTwo))
	b.reuse("other", "a", blocks)
	b.expectLanes("while the stronger code is asked for", state.ClassCode)
	b.remove("coded", "a")
	b.expectLanes("after the code has changed", state.ClassRecode, state.RecodeSoon)
	first := b.encode(threeTwo, blocks.Hashes[:3*protocol.HashSize])
	if b.applies(dissolveStripesCommand(old)) {
		t.Fatal("a stripe is dissolved that three blocks need")
	}
	second := b.encode(threeTwo, blocks.Hashes[3*protocol.HashSize:])
	b.expectLanes("with both new stripes", state.ClassRecode, state.RecodeDissolve)
	if effect := b.mustApply(dissolveStripesCommand(old, first, second)).GetEffect(); effect.Applied != 1 || b.stripe(old) != nil {
		t.Fatalf("of an old stripe and two new ones: %v", effect)
	}
	b.dropSurplus(blocks.Hashes)
	if c := b.counters(); c.CodedBlocks != 6 || c.StripedCopiesBytes != 10*pieceSize || c.UnreferencedBlocks != 3 || c.MovingBlocks != 0 {
		t.Fatalf("after the change of code: %v", c)
	}
}

func TestSpentBlocksDecideWhenAStripeIsReplaced(t *testing.T) {
	b := newStripeBed(t, 10)
	var data []byte
	for _, name := range strings.Split("abcdef", "") {
		b.put(name, madeUpBlocks(name, 1))
		data = append(data, madeUpBlocks(name, 1).Hashes...)
	}
	b.encode(sixThree, data)
	b.remove("coded", "a")
	b.expectLanes("with one spent block", state.ClassRecode, state.RecodeLater)
	b.reuse("coded", "a", madeUpBlocks("a", 1))
	b.expectLanes("after it is used again", state.ClassRecode)
	for i, lane := range []uint32{state.RecodeLater, state.RecodeSoon, state.RecodeSoon, state.RecodeSoon, state.RecodeSoon, state.RecodeDissolve} {
		b.remove("coded", "abcdef"[i:i+1])
		b.expectLanes(fmt.Sprintf("with %d spent blocks", i+1), state.ClassRecode, lane)
	}
}

func TestRemovedNodeLeavesItsStripes(t *testing.T) {
	b, blocks := newStripeBed(t, 10), madeUpBlocks("a", 6)
	b.put("a", blocks)
	node := b.stripe(b.encode(sixThree, blocks.Hashes)).Pieces[0].Node
	b.mustApply(removeNodeCommand(node, false))
	b.mustApply(&record.Command{Body: &record.Command_CleanNode{CleanNode: &record.CleanNode{Node: node, Count: state.MaxBatch}}})
	b.expectLanes("without one of nine nodes", state.ClassRebuild, 3)
}

// A coded block may take 280 bytes of metadata. A young cluster has shorter versions than an old one.
func TestRowsOfAFullPageOfCodedBlocks(t *testing.T) {
	const count, limit = 198, 280
	b, blocks := newStripeBed(t, 10), madeUpBlocks("a", count)
	b.unchecked = true
	b.put("a", blocks)
	var ids []uint64
	for data := range slices.Chunk(blocks.Hashes, 6*protocol.HashSize) {
		ids = append(ids, b.encode(sixThree, data))
	}
	size := 0
	for _, table := range []byte("boqwx") {
		b.require(b.table.Scan([]byte{table}, []byte{table + 1}, func(key, value []byte) bool { size += len(key) + len(value); return true }))
	}
	if t.Logf("%d bytes for each block", size/count); size > count*limit {
		t.Errorf("that is more than %d", limit)
	}

	b.unchecked = false
	b.remove("coded", "a")
	b.reuse("coded", "a", blocks)
	b.remove("coded", "a")
	for batch := range slices.Chunk(ids, state.MaxStripeBatch) {
		b.mustApply(dissolveStripesCommand(batch...))
	}
	if c := b.counters(); c.LiveBlocks != 0 || c.SealedStripes != 0 || c.UnreferencedBlocks != count*3/2 {
		t.Fatalf("after everything is deleted: %v", c)
	}
}

func TestMalformedStripes(t *testing.T) {
	for what, change := range map[string]func(s *record.NewStripe){
		"no survey":           func(s *record.NewStripe) { s.Recipe = nil },
		"no id":               func(s *record.NewStripe) { s.Recipe.Stripe = 0 },
		"no surveyor":         func(s *record.NewStripe) { s.Surveyor = 0 },
		"no such partition":   func(s *record.NewStripe) { s.Partition = protocol.Partitions },
		"too few blocks":      func(s *record.NewStripe) { s.Recipe.Pieces = s.Recipe.Pieces[:8] },
		"a block twice":       func(s *record.NewStripe) { s.Recipe.Pieces[5] = s.Recipe.Pieces[0] },
		"data without a form": func(s *record.NewStripe) { s.Recipe.Pieces[0].Form = nil },
		"parity without size": func(s *record.NewStripe) { s.Recipe.Pieces[8].StoredSize = 0 },
	} {
		c := addStripeCommand(1, sixThree, 1, madeUpBlocks("a", 9).Hashes)
		if err := state.Validate(c); err != nil {
			t.Fatal(err)
		}
		change(c.GetAddStripes().Stripes[0])
		if err := state.Validate(c); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestCheckFindsBrokenStripes(t *testing.T) {
	b, blocks := newStripeBed(t, 9), madeUpBlocks("a", 6)
	b.put("a", blocks)
	id := b.encode(sixThree, blocks.Hashes)
	good := marshal(t, b.stripe(id))
	for what, change := range map[string]func(s *record.Stripe){
		"another state":          func(s *record.Stripe) { s.State = pb.StripeState_STRIPE_STATE_ENDING },
		"two pieces on one node": func(s *record.Stripe) { s.Pieces[1].Node = s.Pieces[0].Node },
		"a piece that is newer":  func(s *record.Stripe) { s.Pieces[0].Counter++ },
		"a wrong use":            func(s *record.Stripe) { s.Pieces[0].Use = pb.PieceUse_PIECE_USE_UNUSED },
		"an unknown block":       func(s *record.Stripe) { s.Pieces[0].Hash[0]++ },
	} {
		s := &record.Stripe{}
		b.require(s.UnmarshalVT(good))
		change(s)
		b.require(b.table.Write([]state.Mutation{{Key: state.KeyStripe(id), Value: marshal(t, s)}}))
		if err := state.Check(b.table); err == nil || !strings.Contains(err.Error(), "invariant stripes") {
			t.Errorf("%s: %v", what, err)
		}
	}
}
