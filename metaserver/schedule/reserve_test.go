package schedule_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func nearlyFull(obs schedule.Observation) schedule.Observation {
	for i := range obs.Nodes {
		obs.Nodes[i].NearlyFull = true
	}
	return obs
}

// runNearlyFull carries out plans until one is empty, while all nodes are nearly full. It returns the copies and shards
// that were ordered, and the classes that wait for space.
func (b *stripeBed) runNearlyFull() (stored []*pb.Order, waiting uint32) {
	b.tb.Helper()
	for range 100 {
		obs := nearlyFull(b.sight())
		p := b.plan(obs)
		if p.IsEmpty() {
			waiting, err := schedule.FindClassesWithoutSpace(b.table, obs)
			b.require(err)
			return stored, waiting
		}
		for _, n := range p.Orders {
			stored = append(stored, slices.DeleteFunc(slices.Clone(n.Orders), func(o *pb.Order) bool { return o.Kind == pb.OrderKind_ORDER_KIND_DELETE })...)
			b.send(n.Node, n.Orders)
		}
		for _, c := range p.Commands {
			b.mustApply(c)
		}
	}
	b.tb.Fatal("the plans do not end")
	return nil, 0
}

func TestOnlyALastCopyUsesTheReserve(t *testing.T) {
	b := &stripeBed{bed: newBed(t, 7, func(s *record.Settings) { s.FeatureLevel = state.FeatureLevel })}
	text := b.commitBlocks(1)[0]
	holders := b.partitionNodes(text)
	b.setAway(true, holders[0])
	if stored, waiting := b.runNearlyFull(); len(stored) > 0 || waiting != 1<<state.ClassMove {
		t.Fatalf("with two copies left: ordered %v, waiting %b", stored, waiting)
	}
	b.down[protocol.NodeID(holders[1])] = true
	if stored, _ := b.runNearlyFull(); len(stored) > 0 {
		t.Fatalf("while another node restarts: ordered %v", stored)
	}
	b.setAway(true, holders[1])
	if stored, waiting := b.runNearlyFull(); len(stored) != 1 || stored[0].CanWait || waiting == 0 {
		t.Fatalf("with one copy left: ordered %v, waiting %b", stored, waiting)
	}
	p := b.plan(b.sight())
	if len(p.Orders) == 0 || !p.Orders[0].Orders[0].CanWait {
		t.Errorf("the third copy, once there is space:\n%s", p)
	}
}

func TestOneOfTwoLostCopiesUsesTheReserve(t *testing.T) {
	b := newBed(t, 4, func(s *record.Settings) { s.FeatureLevel, s.Quorum = state.FeatureLevel, 1 })
	b.commitBlock("a", 1)
	var canWait []bool
	for _, n := range b.plan(b.observe()).Orders {
		canWait = append(canWait, n.Orders[0].CanWait)
	}
	if len(canWait) != 2 || canWait[0] == canWait[1] {
		t.Errorf("with space, the orders can wait: %v", canWait)
	}
	obs := nearlyFull(b.observe())
	p := b.plan(obs)
	if len(p.Orders) != 1 || p.Orders[0].Orders[0].CanWait {
		t.Fatalf("without space:\n%s", p)
	}
	obs.InFlight = []schedule.Ref{{Hash: hashOf("a"), Node: p.Orders[0].Node}}
	if p := b.plan(obs); len(p.Orders) > 0 {
		t.Errorf("while that copy is made:\n%s", p)
	}
}

func TestOnlyAStripeWithoutSpareShardsUsesTheReserve(t *testing.T) {
	b, texts := codedBed(t, 10, 4)
	row, _, err := state.StripeRow(b.table, b.blockRow(texts[0]).Stripes[0].Stripe)
	b.require(err)
	b.setAway(true, row.Pieces[0].Node, row.Pieces[1].Node)
	if stored, waiting := b.runNearlyFull(); len(stored) > 0 || waiting == 0 {
		t.Fatalf("with two of three shards lost: ordered %v, waiting %b", stored, waiting)
	}
	b.setAway(true, row.Pieces[2].Node)
	stored, _ := b.runNearlyFull()
	if len(stored) == 0 || slices.ContainsFunc(stored, (*pb.Order).GetCanWait) {
		t.Errorf("with three lost: ordered %v", stored)
	}
}

func TestCodingWaitsForSpace(t *testing.T) {
	b := newStripeBed(t, 8)
	b.commitBlocks(4)
	b.elapsed += 2 * codeAfterMs
	if stored, waiting := b.runNearlyFull(); len(stored) > 0 || waiting != 1<<state.ClassCode {
		t.Errorf("ordered %v, waiting %b", stored, waiting)
	}
}

// The last block of a stripe gets copies, so that the deleted ones can go.
func TestAFullClusterStillFreesAStripe(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	id := b.blockRow(texts[0]).Stripes[0].Stripe
	for _, text := range texts[1:] {
		b.deleteObject(text)
	}
	b.mustApply(&record.Command{Body: &record.Command_EndStripes{EndStripes: &record.StripeList{Stripes: []uint64{id}}}})
	b.full = map[protocol.NodeID]bool{}
	for i := range b.files {
		b.full[protocol.NodeID(i+1)] = true
	}
	b.runNearlyFull()
	if _, found, err := state.StripeRow(b.table, id); found || err != nil {
		t.Errorf("the stripe stays: %v\n%s", err, b.plan(b.sight()))
	}
}
