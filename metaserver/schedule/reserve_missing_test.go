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

func TestRecopyOfAMissingDiskWithoutSpace(t *testing.T) {
	for _, c := range []struct {
		name         string
		holders      []protocol.NodeID
		full, orders bool
	}{
		{"two copies left", []protocol.NodeID{1, 2, 3}, false, false},
		{"one copy left", []protocol.NodeID{1, 2}, false, true},
		{"one copy left on a full node", []protocol.NodeID{1, 2}, true, true},
	} {
		b := newBed(t, len(c.holders), func(s *record.Settings) { s.Redundancy = uint32(len(c.holders)) })
		b.commitBlock("a", c.holders...)
		w := restartWithoutDisk(t, b, "a", func(n *schedule.Node) { n.NearlyFull, n.Full = true, c.full })
		usesReserve := slices.ContainsFunc(w.Orders, func(o *pb.Order) bool { return o.Kind == pb.OrderKind_ORDER_KIND_COPY && !o.CanWait })
		obs := nearlyFull(b.observe())
		obs.Nodes[0].Missing, obs.Nodes[0].RecopyLacksSpace = true, w.LacksSpace
		waiting, err := schedule.FindClassesWithoutSpace(b.table, obs)
		if err != nil || usesReserve != c.orders || (waiting == 1<<state.ClassRedundancy) == c.orders {
			t.Errorf("%s: ordered %v, waiting %b, %v", c.name, w.Orders, waiting, err)
		}
	}
}

func TestShardOfAMissingDiskWaitsForSpace(t *testing.T) {
	b, texts := codedBed(t, 7, 4)
	_, s := b.stripeOf(texts[0])
	piece := s.Pieces[slices.IndexFunc(s.Pieces, func(p *record.Piece) bool { return p.Node == 1 })]
	b.registerNode(1, 2, 5)
	delete(b.files[0], protocol.Hash(piece.Hash))
	b.registerNode(1, 3, 0)
	if w := b.compareWithDiskMissing(func(n *schedule.Node) { n.NearlyFull = true }); !w.LacksSpace {
		t.Errorf("%+v", w)
	}
}
