package findings

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestUnusableCapacity(t *testing.T) {
	for third, notes := range map[uint64]int{100: 0, 40: 0, 10: 1} {
		j := &judge{}
		for i, size := range []uint64{100, 100, third} {
			j.nodes = append(j.nodes, &pb.NodeInfo{Places: 4096, Node: &pb.BlockNode{Node: uint32(i + 1), CapacityBytes: size << 30}})
		}
		if j.noteUnusableCapacity(); len(j.out) != notes {
			t.Errorf("with a third node of %d GiB: %v", third, j.out)
		}
	}
}

func TestAFullNodeNamesTheFactorThatFillsIt(t *testing.T) {
	node := &pb.BlockNode{Node: 1, State: pb.NodeState_NODE_STATE_UP, Reachable: true, CapacityBytes: 100}
	full := &pb.NodeInfo{Node: node, Full: true, ObservedUsedBytes: 95, ObservedFreeBytes: 5, ClassesWithoutSpace: 1 << state.ClassRedundancy}
	j := &judge{nodes: []*pb.NodeInfo{full}}
	j.LackingCopies = &state.LackingCopies{Bytes: 5 << 30, Wanted: 3, Present: 1, Buckets: []string{"cache"}}
	say := func() string {
		j.out = nil
		j.judgeRoom()
		j.judgeWorkWithoutSpace()
		return fmt.Sprint(j.out)
	}
	if said := say(); !strings.Contains(said, "the replication factor 3 of bucket cache needs about 5") ||
		strings.Count(said, "--dry-run") < 2 || strings.Contains(said, "other programs") {
		t.Error(said)
	}
	full.ObservedUsedBytes = 40
	j.nodes = append(j.nodes, &pb.NodeInfo{Node: &pb.BlockNode{Node: 2, State: pb.NodeState_NODE_STATE_DOWN}})
	if said := say(); strings.Contains(said, "--dry-run") || !strings.Contains(said, "other programs") {
		t.Errorf("with other files, and a node that is down: %s", said)
	}
}
