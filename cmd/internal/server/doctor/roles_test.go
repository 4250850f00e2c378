//go:build scenarios

package doctor

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAnEndedTrialDoesNotConcernAClusterThatResponds(t *testing.T) {
	const address = "10.0.0.1:7400"
	cluster := protocol.ID{1}
	status := &pb.ClusterStatus{Members: []*pb.MetaMember{{Id: "one", ClientAddress: address}}}
	for _, one := range []struct {
		name     string
		change   func(*diagnosis.Machine)
		concerns bool
	}{
		{"was killed", func(*diagnosis.Machine) {}, false},
		{"has never started", func(m *diagnosis.Machine) { m.Cluster = protocol.ID{} }, false},
		{"runs", func(m *diagnosis.Machine) { m.IsRunning = true }, true},
		{"has a unit", func(m *diagnosis.Machine) { m.Place.Unit = &advice.Unit{} }, true},
		{"has a unit, and has never reached the cluster", func(m *diagnosis.Machine) {
			m.Place.Unit, m.Cluster, m.Peers = &advice.Unit{}, protocol.ID{}, []string{"mistyped:7400"}
		}, true},
		{"joins", func(m *diagnosis.Machine) { m.AdminPeers = []string{"10.0.0.1:7430"} }, true},
	} {
		m := diagnosis.Machine{Process: diagnosis.Process{Role: diagnosis.Gateway}, Cluster: cluster, Peers: []string{address}}
		one.change(&m)
		c := Checkup{App: &app.App{}}
		if got := c.concernsRole(monitor.Report{Machine: m}, cluster, status); got != one.concerns {
			t.Errorf("a gateway that %s concerns the cluster: %t", one.name, got)
		}
	}
}

func TestABlockserverThatTheLeaderCannotUseIsNotWell(t *testing.T) {
	// Each report is of node 1 of another cluster, whose node 2 is on another machine.
	report := func(cluster protocol.ID, reason pb.Link_Reason) monitor.Report {
		status, err := proto.Marshal(&pb.ClusterStatus{
			Cluster: cluster[:],
			Members: []*pb.MetaMember{{Id: "one", Leader: true}},
			Nodes:   []*pb.BlockNode{{Node: 1, Reachable: reason == pb.Link_NONE, Silence: reason}, {Node: 2, Silence: pb.Link_REJECTED}},
		})
		if err != nil {
			t.Fatal(err)
		}
		m := diagnosis.Machine{Process: diagnosis.Process{Role: diagnosis.Blockserver}, Cluster: cluster, Disks: []diagnosis.Disk{{Node: 1}}}
		return monitor.Report{Machine: m, Status: status, IsCurrent: true}
	}
	for reason, isReported := range map[pb.Link_Reason]bool{
		pb.Link_NONE: false, pb.Link_NO_COPIES: true, pb.Link_REJECTED: true, pb.Link_REPLACED: true, pb.Link_LATE: true,
	} {
		found, err := borrowFindings([]monitor.Report{report(protocol.ID{1}, pb.Link_NONE), report(protocol.ID{2}, reason)})
		if err != nil || slices.ContainsFunc(found, advice.BlockserverSilent.Is) != isReported {
			t.Errorf("for the reason %v, the findings are %v, and the error is %v", reason, found, err)
		}
	}
}
