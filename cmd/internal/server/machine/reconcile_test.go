package machine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestOnlyASingleMachineAlignsItsStatusRequests(t *testing.T) {
	m := openTwoDisks(t, protocol.ID{1})
	close(m.ready)
	here := &pb.MetaMember{Machine: m.Name()}
	const afterTick = time.Second
	for name, c := range map[string]struct {
		status *pb.ClusterStatus
		want   time.Duration
	}{
		"alone":                  {&pb.ClusterStatus{Members: []*pb.MetaMember{here}}, reconcileEvery - afterTick},
		"a metaserver elsewhere": {&pb.ClusterStatus{Members: []*pb.MetaMember{here, {Machine: "other"}}}, reconcileEvery},
		"a node elsewhere":       {&pb.ClusterStatus{Members: []*pb.MetaMember{here}, Nodes: []*pb.BlockNode{{Node: 7, Machine: "other"}}}, reconcileEvery},
		"no status":              {nil, reconcileEvery},
	} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(afterTick) // The fake clock starts at midnight.
			if got := m.choosePause(c.status); got != c.want {
				t.Errorf("%s: the pause is %v, want %v", name, got, c.want)
			}
		})
	}
}
