package giveup

import (
	"fmt"
	"strings"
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

func TestSeparateRolesAreFoundByTheirHost(t *testing.T) {
	status := &pb.ClusterStatus{
		Nodes: []*pb.BlockNode{
			{Node: 1, Zone: "rack", Address: "a:1"},
			{Node: 2, Zone: "rack", Address: "b:1", Reachable: true, Answered: true},
			{Node: 3, Address: "c:1"},
			{Node: 4, Zone: "one", Address: "d:1"},
			{Node: 5, Zone: "two", Address: "one:1"},
		},
		Members: []*pb.MetaMember{
			{Id: "ma", ClientAddress: "a:2", Silent: true},
			{Id: "md", Machine: "one", ClientAddress: "d:2", Silent: true},
			{Id: "me", ClientAddress: "e:2", Silent: true},
			{Id: "mf", ClientAddress: "f:2"},
		},
	}
	var all []*pb.NodeInfo
	for _, n := range status.GetNodes() {
		all = append(all, &pb.NodeInfo{Node: n})
	}
	for name, want := range map[string]string{
		"a": "[1] [ma]", "c": "[3] []", "d": "[4] [md]", "one": "[4] [md]", "e": "[] [me]",
		"b": "responds", "f": "responds", "rack": "responds", "g": "no machine", "": "no machine",
	} {
		l, err := findMachines(status, all, []string{name})
		got := fmt.Sprint(l.Nodes, l.Members)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", name, got, want)
		}
	}
}

func TestAMachineIsNotItsWholeZone(t *testing.T) {
	status := &pb.ClusterStatus{Nodes: []*pb.BlockNode{
		{Node: 1, Zone: "home", Machine: "home", Address: "a:1"},
		{Node: 2, Zone: "home", Machine: "second", Address: "b:1"},
		{Node: 3, Zone: "rack", Machine: "c", Address: "c:1"},
		{Node: 4, Zone: "rack", Machine: "d", Address: "d:1"},
		{Node: 5, Zone: "shed", Machine: "e", Address: "e:1"},
	}}
	all := []*pb.NodeInfo{{Node: &pb.BlockNode{Node: 6, Zone: "shed", Machine: "shed", Address: "f:1", State: pb.NodeState_NODE_STATE_REMOVED}}}
	for _, n := range status.GetNodes() {
		all = append(all, &pb.NodeInfo{Node: n})
	}
	for name, want := range map[string]string{"home": "[1]", "a": "[1]", "second": "[2]", "b": "[2]", "rack": "[3 4]", "shed": "[]"} {
		if loss, err := findMachines(status, all, []string{name}); err != nil || fmt.Sprint(loss.Nodes) != want {
			t.Errorf("%s has the nodes %v, want %s: %v", name, loss.Nodes, want, err)
		}
	}
}

func TestTheNameOfAZoneTakesNoOtherDisksSilently(t *testing.T) {
	var all []*pb.NodeInfo
	for i, n := range []*pb.BlockNode{
		{Zone: "home", Machine: "home"},
		{Zone: "home", Machine: "second"},
		{Zone: "shed", Machine: "shed", State: pb.NodeState_NODE_STATE_REMOVED},
		{Zone: "shed", Machine: "successor"},
		{Zone: "shelf", Machine: "split"},
		{Zone: "split", Machine: "split"},
		{Zone: "gone", Machine: "gone", State: pb.NodeState_NODE_STATE_REMOVED},
	} {
		n.Node, n.Address = uint32(i+1), n.Machine+"-host:1"
		all = append(all, &pb.NodeInfo{Node: n})
	}
	const unknown = "there is no machine"
	for names, want := range map[string]struct{ drained, removed string }{
		"home":        {"[1] [home means one machine, not its zone. For the whole zone, also name second.]", "[1] [home means"},
		"home,second": {"[1 2] []", "[1 2] []"},
		"shed":        {unknown, "[] [shed means"},
		"shelf":       {unknown, unknown},
		"gone":        {"[] []", "[] []"},
	} {
		expect := func(nodes []uint32, notes []string, err error, want string) {
			t.Helper()
			got := fmt.Sprint(nodes, notes)
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, want) {
				t.Errorf("%s: got %s, want %s", names, got, want)
			}
		}
		found, notes, err := FindNodes(strings.Split(names, ","), all)
		var nodes []uint32
		for _, n := range found {
			nodes = append(nodes, n.GetNode())
		}
		expect(nodes, notes, err, want.drained)
		loss, err := findMachines(&pb.ClusterStatus{Nodes: listMembers(all)}, all, strings.Split(names, ","))
		expect(loss.Nodes, loss.notes, err, want.removed)
	}
}

func TestAMachineIsRemovedWithItsNodesBeforeTheUpgradeIsFinalized(t *testing.T) {
	status := &pb.ClusterStatus{
		Nodes:   []*pb.BlockNode{{Node: 1, Zone: "home", Address: "a:1"}, {Node: 2, Zone: "home", Address: "b:1"}},
		Members: []*pb.MetaMember{{Id: "mb", Machine: "b", ClientAddress: "b:2", Silent: true}},
	}
	all := []*pb.NodeInfo{{Node: status.Nodes[0]}, {Node: status.Nodes[1]}}
	if loss, err := findMachines(status, all, []string{"b"}); err != nil || fmt.Sprint(loss.Nodes, loss.Members) != "[2] [mb]" {
		t.Errorf("b is %+v: %v", loss, err)
	}
}
