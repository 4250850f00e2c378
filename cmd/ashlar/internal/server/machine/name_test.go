package machine

import (
	"testing"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/ports"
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
		"one during the upgrade": {2, 8, true, true},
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
