package machine

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestOneMetaserverMovesAtATime(t *testing.T) {
	// Three machines have a plain voter each. The plain nodes of b and c are drained.
	newStatus := func() *pb.ClusterStatus {
		status := &pb.ClusterStatus{}
		for _, name := range []string{"a", "b", "c"} {
			status.Members = append(status.Members, &pb.MetaMember{Machine: name, Voter: true})
			status.Nodes = append(status.Nodes, &pb.BlockNode{Zone: name, Reachable: true, State: pb.NodeState_NODE_STATE_DRAINED})
		}
		status.Nodes[0].State = pb.NodeState_NODE_STATE_UP
		return status
	}
	moved := &pb.FolderEncryption{State: pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED}
	for _, c := range []struct {
		why, machine string
		change       func(*pb.ClusterStatus)
		may          bool
	}{
		{"it is first", "b", func(*pb.ClusterStatus) {}, true},
		{"another is first", "c", func(*pb.ClusterStatus) {}, false},
		{"the other has drained an encrypted disk", "c", func(s *pb.ClusterStatus) { s.Nodes[1].Encryption = moved }, true},
		{"a member is silent", "b", func(s *pb.ClusterStatus) { s.Members[0].Silent = true }, false},
		{"the other has no vote yet", "c", func(s *pb.ClusterStatus) { s.Members[1].Encryption, s.Members[1].Voter = moved, false }, false},
		{"the other has moved", "c", func(s *pb.ClusterStatus) { s.Members[1].Encryption = moved }, true},
	} {
		status := newStatus()
		c.change(status)
		if got := mayMoveMetaserver(status, c.machine); got != c.may {
			t.Errorf("%s: %s may move: %t", c.why, c.machine, got)
		}
	}
}
