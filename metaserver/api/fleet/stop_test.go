//go:build scenarios

package fleet

import (
	"bytes"
	"context"
	"testing"

	"github.com/ashlar/ashlar/metaserver/api/stopping"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol/pb"
)

type idleLeader struct{ Leader }

func (idleLeader) StartRound() {}

// Another server got its yes between the check and the change. It is still about to stop, or has stopped already.
func TestAnOvertakenMaintenanceIsWithdrawn(t *testing.T) {
	rows := table.NewMemory()
	machine, err := state.Open(rows)
	if err != nil {
		t.Fatal(err)
	}
	apply := func(_ context.Context, c *record.Command) (*record.Result, error) {
		entry, _ := (&record.Entry{Commands: []*record.Command{c}}).MarshalVT()
		index, _ := machine.Applied()
		results, err := machine.Apply(index+1, 1, entry)
		if err != nil || results[0].GetKind() != 0 {
			t.Fatal(results, err)
		}
		return results[0], nil
	}
	id := bytes.Repeat([]byte{1}, 16)
	_, _ = apply(t.Context(), &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: id, Settings: &record.Settings{Redundancy: 1, Quorum: 1},
	}}})
	_, _ = apply(t.Context(), &record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
		Identity: id, Address: "127.0.0.1:1", Start: id, Disks: []*pb.DiskInfo{{Disk: id, CapacityBytes: 1 << 30}},
	}}})
	isUp := func() bool {
		n, err := nodeRow(rows, 1)
		return err == nil && n.GetState() == pb.NodeState_NODE_STATE_UP
	}
	for _, obstacle := range []stopping.Obstacle{stopping.OtherStop, stopping.Fault, stopping.None} {
		v := New(Config{
			View:    func(context.Context, pb.Level) (state.View, error) { return rows.View(), nil },
			Propose: apply, Leader: idleLeader{},
			JudgeStop: func(context.Context, []uint32, []string) (stopping.Verdict, error) {
				if isUp() {
					return stopping.Verdict{}, nil
				}
				return stopping.Verdict{Obstacle: obstacle}, nil
			},
		})
		_, err := v.NodeSet(t.Context(), &pb.NodeSetRequest{Node: 1, State: pb.NodeState_NODE_STATE_MAINTENANCE})
		if isAllowed := obstacle == stopping.None; (err == nil) != isAllowed || isUp() == isAllowed {
			t.Fatalf("after obstacle %d, the node is up: %v; %v", obstacle, isUp(), err)
		}
	}
}
