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

func TestTheLastInventorySaysWhetherARecopyLacksSpace(t *testing.T) {
	var r seeded.Result
	rows, machine := r.Load(state.Open, nil)
	r.Apply(machine, 1, 0, &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: seeded.IDOf("cluster"), Settings: &record.Settings{Redundancy: 1, Quorum: 1},
	}}})
	r.Apply(machine, 1, 0, &record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
		Identity: seeded.IDOf("node"), Start: seeded.IDOf("start"), Address: "node:1", Disks: []*pb.DiskInfo{{Disk: seeded.IDOf("disk"), CapacityBytes: 1 << 30}},
	}}})
	now := time.Unix(1, 0)
	m := New(Timing{}, func(protocol.NodeID) Sight { return Sight{Reachable: true, BadDisks: 1} })
	for _, lacksSpace := range []bool{true, false} {
		w := &Walk{Node: 1}
		for _, page := range []schedule.Walk{{LacksSpace: lacksSpace}, {}} {
			if err := w.noteResult(rows, page); err != nil {
				t.Fatal(err)
			}
		}
		m.EndWalk(now, w, nil)
		var obs schedule.Observation
		if err := m.Observe(rows, now, &obs); err != nil || obs.Nodes[0].RecopyLacksSpace != lacksSpace {
			t.Errorf("after an inventory that lacks space (%t): %+v, %v", lacksSpace, obs.Nodes, err)
		}
	}
}
