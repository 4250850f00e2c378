package machine

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAJoiningMachineGetsAFreeName(t *testing.T) {
	m, _ := openPeer(t)
	usual, here := m.cfg.defaultName(), m.cfg.address(ports.Block(0))
	first := &pb.BlockNode{Zone: "a", Machine: "a", Address: "other:7420"}
	for what, c := range map[string]struct {
		nodes []*pb.BlockNode
		want  string
	}{
		"the first of its zone":   {[]*pb.BlockNode{{Zone: "b"}}, "a"},
		"the second":              {[]*pb.BlockNode{first}, usual},
		"a host of the same name": {[]*pb.BlockNode{first, {Zone: "a", Machine: usual}}, addSuffix(usual, m.disks.Record().Machine)},
		"the first, wiped":        {[]*pb.BlockNode{{Zone: "a", Address: here}, {Zone: "a", Machine: "second"}}, "a"},
		"the second, wiped":       {[]*pb.BlockNode{first, {Zone: "a", Machine: "second", Address: here}}, "second"},
	} {
		if name, zone := m.chooseNamesIn(&pb.ClusterStatus{Nodes: c.nodes}); name != c.want || zone != "a" {
			t.Errorf("%s is %q in %q, want %q", what, name, zone, c.want)
		}
	}
}

func TestTheOlderMachineKeepsASharedName(t *testing.T) {
	for what, c := range map[string]struct {
		node, level uint32
		responds    bool
		isRenamed   bool
	}{
		"an older one":           {2, 9, true, true},
		"a newer one":            {6, 9, true, false},
		"a silent one":           {2, 9, false, false},
		"one during a migration": {2, 8, true, true},
	} {
		m, status := openPeer(t)
		status.FeatureLevel = c.level
		other := &pb.BlockNode{Node: c.node, Zone: "a", Address: "other:7420", Reachable: c.responds, Answered: true}
		if c.node < 4 {
			status.Nodes[0] = other
		} else {
			status.Nodes = append(status.Nodes, other)
		}
		isRenamed, err := m.followName(status)
		if r := m.disks.Record(); err != nil || isRenamed != c.isRenamed || (r.Name != "a") != c.isRenamed || r.Zone() != "a" {
			t.Errorf("beside %s, it is %q in %q: %v", what, r.Name, r.Zone(), err)
		}
	}
}

func TestAnotherZoneRenamesAMachineIfTheNameIsFree(t *testing.T) {
	for zone, want := range map[string]string{"b": "a", "c": "c"} {
		m, status := openPeer(t)
		m.disks.Amend(func(r *disks.Record) {
			r.Cluster = protocol.ID{1}
			takeZone(r, zone)
		})
		if m.Name() != "a" {
			t.Errorf("it is %q before it has asked the cluster", m.Name())
		}
		status.Nodes[1].Zone, status.Nodes[2].Zone = zone, zone
		_, err := m.followName(status)
		if r := m.disks.Record(); err != nil || r.Name != want || r.Zone() != zone || r.WantsZoneAsName {
			t.Errorf("in %q, the record is %+v: %v", zone, r, err)
		}
	}
}

func TestARenamedMachineWaitsForItsRoles(t *testing.T) {
	m, status := openPeer(t)
	m.disks.Amend(func(r *disks.Record) { r.Disks[0].Meta.ID = "own" })
	node, member := status.Nodes[1], &pb.MetaMember{Id: "own"}
	status.Members = []*pb.MetaMember{member, {Id: "other", Machine: "b"}}
	for _, c := range []struct {
		node, member   string
		respond, waits bool
	}{{"a", "a", true, false}, {"", "a", true, false}, {"old", "a", true, true}, {"a", "old", true, true}, {"old", "old", false, false}} {
		node.Machine, node.Reachable = c.node, c.respond
		member.Machine, member.Silent = c.member, !c.respond
		if m.runsUnderFormerName(status) != c.waits {
			t.Errorf("%+v does not hold", c)
		}
	}
}

func TestAPredecessorIsFoundByItsZoneIfItRegisteredNoMachine(t *testing.T) {
	m, status := openPeer(t)
	m.disks.Amend(func(r *disks.Record) { r.SetNames("second", "a") })
	for _, n := range status.Nodes {
		n.State, n.Reachable = pb.NodeState_NODE_STATE_UP, true
	}
	status.Nodes = append(status.Nodes,
		&pb.BlockNode{Node: 2, Zone: "a", Address: "first:7420"}, &pb.BlockNode{Node: 3, Zone: "a", Address: m.cfg.address(ports.Block(0))})
	if nodes, _ := m.findPredecessor(status); !slices.Equal(nodes, []uint32{3}) {
		t.Errorf("the predecessor has the nodes %v", nodes)
	}
}

func TestNodesRegisterTheirMachineOnlyAfterTheMigration(t *testing.T) {
	m, status := openPeer(t)
	m.disks.Amend(func(r *disks.Record) { r.SetNames("second", "a") })
	status.Nodes[1].Reachable = true
	for _, level := range []uint32{featurelevel.Floor - 1, featurelevel.Floor} {
		status.FeatureLevel = level
		if _, err := m.followName(status); err != nil || m.registersAgain.Load() != (level == featurelevel.Floor) {
			t.Errorf("at level %d, registersAgain is %v: %v", level, m.registersAgain.Load(), err)
		}
	}
}
