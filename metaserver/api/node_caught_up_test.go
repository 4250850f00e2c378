package api

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestANodeWaitsForCopiesOnlyIfTheyCanArrive(t *testing.T) {
	newStatus := func() *pb.ClusterStatus {
		status := &pb.ClusterStatus{Redundancy: 3}
		for range 3 {
			status.Nodes = append(status.Nodes, &pb.BlockNode{State: pb.NodeState_NODE_STATE_UP, Reachable: true})
		}
		return status
	}
	if !canRestoreCopies(newStatus()) {
		t.Error("a healthy cluster restores no copies")
	}
	for _, unplaced := range []pb.NodeState{pb.NodeState_NODE_STATE_JOINING, pb.NodeState_NODE_STATE_DRAINED, pb.NodeState_NODE_STATE_REMOVED} {
		status := newStatus()
		status.Nodes = append(status.Nodes, &pb.BlockNode{State: unplaced})
		if !canRestoreCopies(status) {
			t.Errorf("with a silent node in the state %s, which gets no blocks, no node waits for its copies", unplaced)
		}
	}
	status := newStatus()
	status.Nodes = append(status.Nodes, &pb.BlockNode{State: pb.NodeState_NODE_STATE_DRAINING, Reachable: true, Full: true})
	if !canRestoreCopies(status) {
		t.Error("while a full node drains, no node waits for its copies")
	}
	for name, change := range map[string]func(*pb.ClusterStatus){
		"a silent node":   func(s *pb.ClusterStatus) { s.Nodes[1].Reachable = false },
		"a full node":     func(s *pb.ClusterStatus) { s.Nodes[1].Full = true },
		"a missing disk":  func(s *pb.ClusterStatus) { s.Nodes[1].BadDisks = 1 },
		"too few nodes":   func(s *pb.ClusterStatus) { s.Redundancy = 4 },
		"a paused repair": func(s *pb.ClusterStatus) { s.PausedClasses = 1 << state.ClassRedundancy },
		"a silent node that drains": func(s *pb.ClusterStatus) {
			s.Nodes = append(s.Nodes, &pb.BlockNode{State: pb.NodeState_NODE_STATE_DRAINING})
		},
		"a node in maintenance": func(s *pb.ClusterStatus) {
			s.Nodes = append(s.Nodes, &pb.BlockNode{State: pb.NodeState_NODE_STATE_MAINTENANCE, Reachable: true})
		},
	} {
		status := newStatus()
		change(status)
		if canRestoreCopies(status) {
			t.Errorf("with %s, a node would never become ready", name)
		}
	}
}
