package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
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

func TestSharedBlockSurvivesAsMuch(t *testing.T) {
	b, blocks := newStripeBed(t, 10), madeUpBlocks("a", 1)
	b.put("a", blocks)
	b.reuse("plain", "a", blocks)
	want := func(when string, copies uint32, lanes ...uint32) {
		t.Helper()
		if got := b.placing().RedundancyOf(b.block(blocks.Hashes)); got != copies {
			t.Fatalf("%s, the block wants %d copies, not %d", when, got, copies)
		}
		b.expectLanes(when, state.ClassCode, lanes...)
	}
	want("while it waits", 3, state.CodeLane(sixThree, pieceSize))
	b.mustApply(leaveOverCommand(blocks.Hashes))
	want("when it is left over", 4)
	b.remove("coded", "a")
	want("without the code", 3)
	b.reuse("coded", "a", blocks)
	want("with the code again", 3, state.CodeLane(sixThree, pieceSize))
}

func TestNewCodeReplacesAnIdleOne(t *testing.T) {
	tier.Need(t, tier.CI)
	const twoOne, twoTwo, last protocol.Code = 2<<8 | 1, 2<<8 | 2, 3<<8 | 1
	b, waiting, coded := newZonedBed(t, "aaaaaa", twoOne), madeUpBlocks("waiting", 1), madeUpBlocks("coded", 2)
	b.put("waiting", waiting)
	b.setCode("coded", twoTwo, false)
	b.put("coded", coded)
	id := b.encode(twoTwo, coded.Hashes)
	b.setCode("coded", 0, false)
	for i, code := range []protocol.Code{2<<8 | 3, 2<<8 | 4, 3<<8 | 2, 3<<8 | 3, 4<<8 | 1, 4<<8 | 2} {
		b.setCode(fmt.Sprint("bucket", i), code, false)
	}
	if r := b.setCode("coded", last, false); protocol.Kind(r.Kind) != protocol.LimitExceeded {
		t.Fatalf("the ninth code: %v", r)
	}
	b.remove("coded", "coded")
	b.mustApply(dissolveStripesCommand(id))
	if r := b.setCode("coded", last, false); r.Kind != 0 {
		t.Fatalf("the ninth code after the stripes of one are gone: %v", r)
	}
	if p := b.placing(); p.StripeNodes(twoTwo, 0) != nil || p.StripeNodes(twoOne, 0) == nil || p.StripeNodes(last, 0) == nil {
		t.Fatalf("the codes are %v", b.cluster().Codes)
	}
}

func TestDrainKeepsStripesSpread(t *testing.T) {
	const fourTwo protocol.Code = 4<<8 | 2
	b, blocks := newZonedBed(t, "aabbccc", fourTwo), madeUpBlocks("a", 4)
	b.put("a", blocks)
	b.encode(fourTwo, blocks.Hashes)
	mayDrain := func(node uint32) bool {
		_, err := state.PlanLayout(b.table, []*pb.NodeChange{{Node: node, Kind: pb.NodeChange_DRAIN}})
		if err != nil && !strings.Contains(err.Error(), "--accept-zone-loss") {
			t.Fatal(err)
		}
		return err == nil
	}
	if mayDrain(1) || !mayDrain(7) {
		t.Fatal("only the zone with three nodes can lose one")
	}
	if b.setCode("coded", fourTwo, true); !mayDrain(1) {
		t.Fatal("the drain is refused although the loss of a zone is accepted")
	}
	if b.setCode("coded", fourTwo, false); mayDrain(1) {
		t.Fatal("the loss of a zone stays accepted")
	}
}

func TestAbsentNodeHasASpareInItsZone(t *testing.T) {
	tier.Need(t, tier.CI)
	for zones, code := range map[string]protocol.Code{"aabbcc": 2<<8 | 1, "aaabbbccc": 4<<8 | 2, "aaaabbbbcccc": sixThree} {
		b := newZonedBed(t, zones, code)
		p, cluster := b.placing(), b.cluster()
		for partition := range uint32(protocol.Partitions) {
			p.Away = p.StripeNodes(code, partition)[int(partition)%code.Pieces():][:1]
			s := &record.Stripe{Code: uint32(code)}
			for _, node := range p.WantedForStripe(code, partition) {
				s.Pieces = append(s.Pieces, &record.Piece{Node: node})
			}
			if len(s.Pieces) != code.Pieces() || !p.IsSpread(cluster, s) {
				t.Fatalf("%s in the zones %s, without node %d: %v", code, zones, p.Away, s)
			}
		}
	}
}

// A piece in a full zone is better than none. It leaves again when it can.
func TestCrowdedZoneIsUndone(t *testing.T) {
	const fourTwo protocol.Code = 4<<8 | 2
	b, blocks := newZonedBed(t, "aabbccc", fourTwo), madeUpBlocks("a", 4)
	b.put("a", blocks)
	id := b.encode(fourTwo, blocks.Hashes)
	at := slices.IndexFunc(b.stripe(id).Pieces, func(piece *record.Piece) bool { return piece.Node == 1 })
	moveIsSpread := func() bool {
		t.Helper()
		b.walkSweep()
		s := b.stripe(id)
		hash := s.Pieces[at].Hash
		if b.block(hash).Moving == 0 {
			t.Fatalf("the piece on node %d is not marked", s.Pieces[at].Node)
		}
		b.mustApply(placePiecesCommand(pieceClaimOf(id, hash, b.placing().FreeNodes(s)[0], b.Version())))
		isSpread := b.placing().IsSpread(b.cluster(), b.stripe(id))
		if found, err := state.FindCrowdedStripe(b.table); err != nil || (found == nil) != isSpread {
			t.Errorf("the search for crowded stripes returns %v, %v for %v", found, err, b.stripe(id))
		}
		return isSpread
	}
	b.stop(1)
	b.stop(1)
	if moveIsSpread() {
		t.Fatal("six pieces are spread over five nodes")
	}
	b.mustApply(&record.Command{Body: &record.Command_SetNodeState{SetNodeState: &record.SetNodeState{Node: 1, State: up, IfState: down, IfIncarnation: 1}}})
	if !moveIsSpread() {
		t.Fatalf("after the node is back: %v", b.stripe(id))
	}
}

func TestLookupNamesTwoZonesWhileShardsMove(t *testing.T) {
	const fourTwo protocol.Code = 4<<8 | 2
	b, blocks := newZonedBed(t, "aaabbbccc", fourTwo), madeUpBlocks("a", 4)
	b.put("a", blocks)
	id := b.encode(fourTwo, blocks.Hashes)
	move := func(at int, node uint32) {
		b.mustApply(placePiecesCommand(pieceClaimOf(id, b.stripe(id).Pieces[at].Hash, node, b.Version())))
	}
	find := func(node uint32) int {
		return slices.IndexFunc(b.stripe(id).Pieces, func(piece *record.Piece) bool { return piece.Node == node })
	}
	// The two shards after the first move to the other nodes of its zone.
	own := b.stripe(id).Pieces[0].Node
	zone := (own - 1) / 3
	for at := 1; at <= 2; at++ {
		node := zone*3 + (own-1+uint32(at))%3 + 1
		for free := uint32(1); free <= 9 && find(node) >= 0; free++ {
			if (free-1)/3 != zone && find(free) < 0 {
				move(find(node), free)
			}
		}
		move(at, node)
	}
	answer, err := state.LookupObject(b.table, &pb.LookupRequest{Bucket: "coded", Name: "a", Length: 1})
	b.require(err)
	if len(answer.Copies) != 4 || (answer.Copies[3].Node-1)/3 == zone {
		t.Errorf("the lookup has %v for %v", answer.Copies, b.stripe(id))
	}
}

func TestRemovalKeepsSurplusCopiesOfAWeakStripe(t *testing.T) {
	b, blocks := newStripeBed(t, 10), madeUpBlocks("a", 6)
	b.put("a", blocks)
	s := b.stripe(b.encode(sixThree, blocks.Hashes))
	spare := b.placing().StripeNodes(sixThree, s.Partition)[sixThree.Pieces()]
	first := &pb.Blocks{Hashes: s.Pieces[0].Hash, PlainSizes: blocks.PlainSizes[:1], StoredSizes: blocks.StoredSizes[:1]}
	b.mustApply(&record.Command{Body: &record.Command_Copied{Copied: &pb.ClaimsRequest{Blocks: first, Claims: claimsOf(1, b.Version(), spare)}}})
	for lost, refused := range []bool{false, false, true, true} {
		b.lose(s.Pieces[lost])
		_, err := state.PlanRemoval(b.table, spare, false)
		critical, _, _, failed := state.FindCriticalBlocks(b.table, spare, protocol.Hash{}, 100)
		if b.require(failed); (err != nil) != refused || (len(critical) == 1) != refused {
			t.Fatalf("with %d pieces lost, %d blocks are critical: %v", lost+1, len(critical), err)
		}
	}
	if r := b.applyOne(removeNodeCommand(spare, false)); protocol.Kind(r.Kind) != protocol.PreconditionFailed {
		t.Fatalf("the node with the last copy of a block: %v", r)
	}
}

// Without a third zone the automatic Q falls to 1, so a stripe may lose its spare piece, but no other.
func TestRemovalThatLowersTheQuorumKeepsEnoughPieces(t *testing.T) {
	const twoOne protocol.Code = 2<<8 | 1
	b, blocks := newZonedBed(t, "abc", twoOne), madeUpBlocks("a", 2)
	b.mustApply(setRedundancyCommand(b.cluster().SettingsVersion, &pb.ClusterSetRequest{AutoRedundancy: true, AutoQuorum: true}))
	b.put("a", blocks)
	s := b.stripe(b.encode(twoOne, blocks.Hashes))
	if _, err := state.PlanRemoval(b.table, s.Pieces[0].Node, false); err != nil {
		t.Fatalf("a node of a whole stripe: %v", err)
	}
	b.lose(s.Pieces[2])
	if r := b.applyOne(removeNodeCommand(s.Pieces[0].Node, false)); !strings.Contains(r.Detail, "1 stripes would be worth fewer copies than the write quorum (1)") || b.cluster().Settings.Quorum != 2 {
		t.Fatalf("a node with one of the last two pieces: %v, with %v", r, b.cluster().Settings)
	}
}

// TestGoldenLevel3Stripe has the digests that the life of a stripe leads to.
func TestGoldenLevel3Stripe(t *testing.T) {
	var out strings.Builder
	b, blocks, alone := newZonedBed(t, "aaabbbcccc", sixThree), madeUpBlocks("a", 6), madeUpBlocks("alone", 1)
	note := func(what string) { fmt.Fprintf(&out, "%s %x\n", what, digestOf(t, b.table)) }
	b.put("a", blocks)
	b.put("alone", alone)
	b.mustApply(leaveOverCommand(alone.Hashes))
	note("waiting")
	id := b.encode(sixThree, blocks.Hashes)
	note("sealed")
	b.lose(b.stripe(id).Pieces[0])
	b.mustApply(endStripesCommand(id))
	note("ending")
	b.remove("coded", "a")
	b.mustApply(dissolveStripesCommand(id))
	note("dissolved")
	compareGolden(t, "testdata/golden/level3stripe", out.String())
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
	cluster := b.cluster()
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
	for name := range strings.SplitSeq("abcdef", "") {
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

// A coded block may take 280 bytes of metadata, also in a cluster whose versions are long.
func TestRowsOfAFullPageOfCodedBlocks(t *testing.T) {
	tier.Need(t, tier.CI)
	const count, limit, age = 198, 280, 10_000_000_000
	b, blocks := newStripeBed(t, 10), madeUpBlocks("a", count)
	old := b.cluster()
	old.Counter = age
	b.require(b.table.Write([]state.Mutation{{Key: state.KeyCluster(), Value: marshal(t, old)}}))
	b.machine = newMachineOn(t, b.table)
	b.unchecked, b.lastStripe = true, protocol.Partitions/2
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
