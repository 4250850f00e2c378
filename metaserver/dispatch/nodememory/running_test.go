package nodememory

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestARunningTransferStaysInFlightWhileItsNodeResponds(t *testing.T) {
	var r seeded.Result
	rows, machine := r.Load(state.Open, nil)
	r.Apply(machine, 1, 0, &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: seeded.IDOf("cluster"), Settings: &record.Settings{Redundancy: 1, Quorum: 1},
	}}})
	r.Apply(machine, 1, 0, &record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
		Identity: seeded.IDOf("node"), Start: seeded.IDOf("start"), Address: "node:1", Disks: []*pb.DiskInfo{{Disk: seeded.IDOf("disk"), CapacityBytes: 1 << 30}},
	}}})
	cluster, err := state.ClusterRow(rows)
	if err != nil {
		t.Fatal(err)
	}
	now, seen := time.Unix(1, 0), Sight{Reachable: true}
	m := New(Timing{}, func(protocol.NodeID) Sight { return seen })
	observe := func() (obs schedule.Observation) {
		if err := m.Observe(rows, now, &obs); err != nil {
			t.Fatal(err)
		}
		return obs
	}
	a, b := protocol.Hash{1}, protocol.Hash{2}
	survey := &pb.Order{Kind: pb.OrderKind_ORDER_KIND_SURVEY, Hash: a[:], Recipe: &pb.Recipe{Pieces: []*pb.RecipePiece{{Hash: a[:]}, {Hash: b[:]}}}}
	running := &pb.OrdersAnswer{FreeSlots: 8, Answers: []*pb.OrderAnswer{{Id: 1, Outcome: pb.Outcome_OUTCOME_HANDED_BACK, Running: true}}}
	for _, plan := range []schedule.Plan{{Orders: []schedule.NodeOrders{{Node: 1, Orders: []*pb.Order{survey}}}}, {}, {}} {
		batches := m.BeginBatches(now, observe(), plan, cluster)
		if len(batches) != 1 || len(batches[0].Orders) != 1 {
			t.Fatalf("sent %v", batches)
		}
		m.EndBatch(now, batches[0], running, nil, 0)
		if obs := observe(); len(obs.InFlight) != 1 || len(obs.Surveyed) != 2 {
			t.Fatalf("between the batches: %+v", obs)
		}
	}
	seen.Reachable = false
	if obs := observe(); len(obs.InFlight)+len(obs.Surveyed) > 0 {
		t.Errorf("on a node that does not respond: %+v", obs)
	}
}
