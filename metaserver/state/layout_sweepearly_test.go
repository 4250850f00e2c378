package state_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// sweptCluster has more blocks than one step of a sweep looks at. All are in their places.
type sweptCluster struct{ *machine }

func newSweptCluster(t *testing.T, level uint32, nodes int) sweptCluster {
	m := newMachine(t)
	m.unchecked = true
	m.bootstrapAt(level, nodes)
	placing, err := state.ReadPlacing(m.table)
	if err != nil {
		t.Fatal(err)
	}
	for page := range 25 {
		blocks := manyBlocks(fmt.Sprint(page, " "), protocol.MaxBlocksPerPage)
		var claims []*pb.Claim
		for i, hash := range slices.Collect(slices.Chunk(blocks.Hashes, protocol.HashSize)) {
			claims = append(claims, claimsOfBlock(i, m.Version(), placing.WantedNodes(hash, nil))...)
		}
		q := blocksRequest(blocks, claims)
		q.Name = fmt.Sprint(page)
		m.mustApply(commitCommand(q))
	}
	return sweptCluster{m}
}

func (c sweptCluster) sweep() *record.Sweep {
	_, s, err := state.RunningSweep(c.table)
	if err != nil || s == nil {
		c.tb.Fatal("no sweep runs", err)
	}
	return s
}

func (c sweptCluster) earlyPartitions() (list []int) {
	for p := range slices.Chunk(c.sweep().EarlyPartitions, 2) {
		list = append(list, int(binary.BigEndian.Uint16(p)))
	}
	return list
}

func (c sweptCluster) sendAway(node uint32) {
	for _, q := range []*record.SetNodeState{{IfState: up, State: down}, {IfState: down, State: down, Away: true}} {
		q.Node, q.IfIncarnation = node, 1
		c.mustApply(&record.Command{Body: &record.Command_SetNodeState{SetNodeState: q}})
	}
}

// stepWhile carries out steps, which each mark only a few blocks.
func (c sweptCluster) stepWhile(more func(*record.Sweep) bool) {
	for steps := 0; more(c.sweep()); steps++ {
		if steps == 1000 {
			c.tb.Fatalf("the sweep does not go on: %v", c.sweep())
		}
		c.stepSweep(50)
	}
}

func isEarly(s *record.Sweep) bool { return len(s.EarlyPartitions) > 0 }

// TestSweepBeginsWithChangedPartitions: all blocks that have to move are marked before most records were read.
func TestSweepBeginsWithChangedPartitions(t *testing.T) {
	tier.Need(t, tier.CI)
	for name, change := range map[string]func(sweptCluster){
		"away":  func(c sweptCluster) { c.sendAway(7) },
		"drain": func(c sweptCluster) { c.changeLayout(&pb.NodeChange{Node: 7, Kind: pb.NodeChange_DRAIN}) },
		"two nodes away": func(c sweptCluster) {
			c.sendAway(7)
			c.stepSweep(50)
			c.sendAway(8)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newSweptCluster(t, 3, 30)
			change(c)
			c.stepWhile(isEarly)
			early := c.sweep()
			if early.BlocksMarked == 0 || early.BlocksSeen > 2500 || len(early.Cursor) > 0 {
				t.Errorf("after the early partitions: %v", early)
			}
			c.wantInvariants()
			c.stepWhile(func(s *record.Sweep) bool { return !s.Walked })
			if all := c.sweep(); all.BlocksMarked != early.BlocksMarked || all.BlocksSeen != early.BlocksSeen+5000 {
				t.Errorf("after the early partitions: %v; after all: %v", early, all)
			}
			c.wantInvariants()
		})
	}
}

// TestSweepGoesOnWhereTheLastOneWas: the partitions that a replaced sweep has not reached come before the low
// hashes, but after those of the new change.
func TestSweepGoesOnWhereTheLastOneWas(t *testing.T) {
	tier.Need(t, tier.CI)
	c := newSweptCluster(t, 3, 30)
	c.sendAway(7)
	c.stepWhile(func(s *record.Sweep) bool { return len(s.Cursor) == 0 })
	cursor := c.sweep().Cursor
	c.sendAway(8)
	early := c.earlyPartitions()
	for p := int(binary.BigEndian.Uint16(cursor) >> 4); p < protocol.Partitions; p++ {
		if !slices.Contains(early, p) {
			t.Fatalf("partition %d is behind the cursor %x, and not early", p, cursor)
		}
	}
	placing, err := state.ReadPlacing(c.table)
	if err != nil {
		t.Fatal(err)
	}
	hash := append(binary.BigEndian.AppendUint16(nil, uint16(early[0]<<4)), bytes.Repeat([]byte{0}, 30)...)
	if nodes := placing.PartitionNodes(hash, nil); !slices.Contains(nodes, 8) {
		t.Errorf("the first partition has the nodes %v", nodes)
	}
	c.stepWhile(func(s *record.Sweep) bool { return !s.Walked })
	c.wantInvariants()
}

// TestEarlyPartitionsMissNothing: nodes go, return and drain at random, while sweeps are anywhere. Whenever the
// early partitions end, every copy and piece that has to move is marked. All began in their places.
func TestEarlyPartitionsMissNothing(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, level := range []uint32{3, 5} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) { testEarlyPartitionsMissNothing(t, level) })
	}
}

func testEarlyPartitionsMissNothing(t *testing.T, level uint32) {
	const nodes = 40
	random := chance.New(t)
	c := newSweptCluster(t, level, nodes)
	b := &stripeBed{machine: c.machine}
	b.mustApply(bucketCodeCommand("coded", sixThree))
	// The first and the last partition are edges, and one has more stripes than a page.
	partitions := append(slices.Repeat([]int{random.IntN(protocol.Partitions)}, 260), 0, protocol.Partitions-1)
	for n, p := range append(partitions, random.Perm(protocol.Partitions)[:60]...) {
		blocks := madeUpBlocks(fmt.Sprint("stripe ", n, " "), sixThree.Data())
		b.put(fmt.Sprint(n), blocks)
		b.lastStripe = uint64(p)<<state.StripeIDRandomBits + uint64((n+1)*protocol.Partitions+p) - 1
		b.encode(sixThree, blocks.Hashes)
	}
	crowded := b.placing().StripeNodes(sixThree, uint32(partitions[0]))
	for round := range 12 {
		node := uint32(1 + random.IntN(nodes))
		if round == 0 {
			node = crowded[0]
		}
		switch was := b.placing().Nodes[node-1]; {
		case was.State == up && round%4 == 3:
			c.changeLayout(&pb.NodeChange{Node: node, Kind: pb.NodeChange_DRAIN})
		case was.State == up:
			c.sendAway(node)
		case was.State == down:
			c.mustApply(&record.Command{Body: &record.Command_SetNodeState{SetNodeState: &record.SetNodeState{Node: node, IfIncarnation: 1, IfState: down, State: up}}})
		}
		for steps := random.IntN(3) * random.IntN(40); steps > 0 && !c.sweep().Walked; steps-- {
			early := isEarly(c.sweep())
			if c.stepSweep(uint32(1 + random.IntN(state.MaxBatch))); early && !isEarly(c.sweep()) {
				c.wantAllMarked(b.placing())
			}
		}
	}
	c.stepWhile(isEarly)
	c.wantAllMarked(b.placing())
	c.wantInvariants()
}

func (c sweptCluster) wantAllMarked(p *state.Placing) {
	c.tb.Helper()
	err := state.ScanBlocks(c.table, protocol.Hash{}, math.MaxInt, func(h protocol.Hash, b *record.Block) bool {
		if s, err := p.ReadStanding(c.table, h[:], b); err != nil || !s.IsInPlace() && b.Moving == 0 {
			c.tb.Fatalf("block %s is not marked: %v, %+v, %v", h.Short(), b, s, err)
		}
		return true
	})
	if err != nil {
		c.tb.Fatal(err)
	}
}

// TestSweepTakesTurnsAfterAnUpgrade: a sweep that began at level 4 goes on at level 5, and misses nothing.
func TestSweepTakesTurnsAfterAnUpgrade(t *testing.T) {
	tier.Need(t, tier.CI)
	c := newSweptCluster(t, 4, 30)
	c.sendAway(7)
	if c.stepSweep(50); len(c.sweep().EarlyProgress) > 0 {
		t.Fatal("the sweep has a field that level 4 does not know")
	}
	raise, err := state.PlanLevelRaise(c.table, nil)
	if err != nil {
		t.Fatal(err)
	}
	c.mustApply(raise)
	if c.stepSweep(50); len(c.sweep().EarlyProgress) == 0 {
		t.Error("the partitions take no turns")
	}
	c.stepWhile(isEarly)
	c.wantAllMarked((&stripeBed{machine: c.machine}).placing())
	c.wantInvariants()
}

func TestNoEarlyPartitionsAtLevel2(t *testing.T) {
	tier.Need(t, tier.CI)
	c := newSweptCluster(t, 2, 30)
	if c.sendAway(7); isEarly(c.sweep()) || c.sweep().BlocksTotal != 5000 {
		t.Errorf("the sweep is not that of the released version: %v", c.sweep())
	}
}

func (c sweptCluster) wantInvariants() {
	c.tb.Helper()
	if err := state.Check(c.table); err != nil {
		c.tb.Fatal(err)
	}
}

// TestSweepResumesInsideAPartition: when a second node goes, the blocks that the first sweep has not reached come first.
func TestSweepResumesInsideAPartition(t *testing.T) {
	tier.Need(t, tier.CI)
	const count, turn = 100, 16
	c := newSweptCluster(t, 5, 30)
	blocks := manyBlocks("first partition ", count)
	hashes := slices.Collect(slices.Chunk(blocks.Hashes, protocol.HashSize))
	wanted := (&stripeBed{machine: c.machine}).placing().WantedNodes(make([]byte, protocol.HashSize), nil)
	var claims []*pb.Claim
	for i, hash := range hashes {
		binary.BigEndian.PutUint64(hash, uint64(i)<<state.StripeIDRandomBits/count)
		claims = append(claims, claimsOfBlock(i, c.Version(), wanted)...)
	}
	c.mustApply(commitCommand(blocksRequest(blocks, claims)))
	onLastCopy := func() (list []int) {
		for i, hash := range hashes {
			if b, _, err := state.BlockRow(c.table, protocol.Hash(hash)); err == nil && b.GetMoving() == 2 {
				list = append(list, i)
			}
		}
		return list
	}
	for _, node := range wanted[:2] {
		c.sendAway(node)
		c.stepSweep(turn)
	}
	if list := onLastCopy(); len(list) == 0 || list[0] < turn/2 {
		t.Errorf("the second sweep begins with the blocks %v", list)
	}
	if left := state.EstimateUnmarked(c.sweep()); left < count/2 || left > 2*count {
		t.Errorf("the estimate is %d blocks, and %d are left", left, count-turn)
	}
	if c.stepWhile(isEarly); len(onLastCopy()) != count {
		t.Errorf("only these blocks are marked as urgent: %v", onLastCopy())
	}
	c.wantInvariants()
}
