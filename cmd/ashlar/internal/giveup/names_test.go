package giveup

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAHostNamesOnlyItsOwnMachine(t *testing.T) {
	const removed = pb.NodeState_NODE_STATE_REMOVED
	var nodes []*pb.NodeInfo
	for _, n := range []*pb.BlockNode{
		{Zone: "old-0", Address: "pod-0.ns:1"},
		{Zone: "old-0", Address: "pod-0.ns:2"},
		{Zone: "old-1", Address: "pod-1.ns:1", State: removed},
		{Zone: "rack", Address: "a.ns:1"},
		{Zone: "rack", Address: "b.ns:1"},
		{Zone: "rack", Address: "c.ns:1", State: removed},
		{Zone: "east", Address: "twin.east:1"},
		{Zone: "west", Address: "twin.west:1"},
		{Zone: "ip", Address: "10.0.0.1:1"},
	} {
		nodes = append(nodes, &pb.NodeInfo{Node: n})
	}
	for name, want := range map[string]string{
		"old-0": "old-0", "pod-0": "old-0", "pod-0.ns": "old-0", "pod-1": "old-1", "a": "a", "c": "c", "rack": "rack",
		"twin": "twin", "twin.west": "west", "10": "10", "10.0.0.1": "ip", "pod": "pod", "": "",
	} {
		if got := resolveName(name, nodes); got != want {
			t.Errorf("%q stands for %q", name, got)
		}
	}
}
