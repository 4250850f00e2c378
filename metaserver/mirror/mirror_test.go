package mirror

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// draw makes a cluster whose machines a, b and so on are separated by blanks. V is a voter, M a metaserver without a vote,
// N a node, n one that does not respond, d one that is down, and D one that is drained.
func draw(drawing string) *pb.ClusterStatus {
	s := &pb.ClusterStatus{FeatureLevel: state.MirrorLevel, Redundancy: 2}
	states := map[rune]pb.NodeState{
		'N': pb.NodeState_NODE_STATE_UP, 'n': pb.NodeState_NODE_STATE_UP, 'd': pb.NodeState_NODE_STATE_DOWN, 'D': pb.NodeState_NODE_STATE_DRAINED,
	}
	for i, servers := range strings.Fields(drawing) {
		name := string(rune('a' + i))
		for at, kind := range servers {
			if nodeState, isNode := states[kind]; isNode {
				s.Nodes = append(s.Nodes, &pb.BlockNode{Node: uint32(len(s.Nodes) + 1), Machine: name, Zone: name, State: nodeState, Reachable: kind == 'N'})
			} else {
				s.Members = append(s.Members, &pb.MetaMember{Id: fmt.Sprint(name, at), Machine: name, Voter: kind == 'V'})
			}
		}
	}
	return s
}

func TestWhichClustersAreAMirror(t *testing.T) {
	oneZone := func(s *pb.ClusterStatus) {
		for _, n := range s.Nodes {
			n.Zone = "home"
		}
	}
	for _, c := range []struct {
		name, drawing string
		change        func(*pb.ClusterStatus)
		want          string
	}{
		{"one machine", "VNVN", nil, ""},
		{"two machines", "VN MN", nil, "b0"},
		{"several disks", "VNVNVN MNN", nil, "b0"},
		{"the second is down", "VN Md", nil, "b0"},
		{"the second is drained", "VN MD", nil, ""},
		{"a third has joined", "VN MN MN", nil, ""},
		{"a third is drained", "VN MD MN", nil, "c0"},
		{"both vote", "VN VN", nil, ""},
		{"the second has the third vote", "VNVN VN", nil, "b0"},
		{"the second is listed first", "VN VNVN", nil, "a0"},
		{"the mirror awaits its demotion", "VN VN", func(s *pb.ClusterStatus) { s.Mirror = &pb.MirrorStatus{Member: "a0"} }, "a0"},
		{"a third machine votes", "VNVN VN VD", nil, ""},
		{"one zone, and each node has every block", "VN MN", oneZone, "b0"},
		{"one zone, and some blocks avoid the second", "VNNN MN", oneZone, ""},
		{"one copy", "VN MN", func(s *pb.ClusterStatus) { s.Redundancy = 1 }, ""},
		{"during an upgrade", "VN MN", func(s *pb.ClusterStatus) { s.FeatureLevel-- }, ""},
		{"separate roles", "VN MN", func(s *pb.ClusterStatus) { s.Members[0].Machine, s.Members[1].Machine = "", "" }, ""},
	} {
		s := draw(c.drawing)
		if c.change != nil {
			c.change(s)
		}
		if got := Describe(s).GetMember(); got != c.want {
			t.Errorf("%s: the mirror is %q, want %q", c.name, got, c.want)
		}
	}
}

func TestAnotherMemberOrDiskIsNotInSync(t *testing.T) {
	for drawing, want := range map[string]pb.MirrorState{
		"VN MN":  pb.MirrorState_MIRROR_STATE_IN_SYNC,
		"VN MNN": pb.MirrorState_MIRROR_STATE_CATCHING_UP,
		"VN NM":  pb.MirrorState_MIRROR_STATE_CATCHING_UP,
	} {
		s := draw(drawing)
		s.Mirror = &pb.MirrorStatus{State: pb.MirrorState_MIRROR_STATE_IN_SYNC, Member: "b0", Nodes: []uint32{2}}
		if got := Describe(s).GetState(); got != want {
			t.Errorf("%s is %v", drawing, got)
		}
	}
}

func TestNext(t *testing.T) {
	logged := func(waitsSince uint64, counted, confirmed bool) *record.Mirror {
		return &record.Mirror{Member: "b0", Nodes: []uint32{2}, WaitsSince: waitsSince, Counted: counted, Confirmed: confirmed}
	}
	well, paused, inSync := Sight{IsCaughtUp: true, Stored: 9}, logged(0, true, false), logged(5, true, true)
	for _, c := range []struct {
		name, drawing string
		logged        *record.Mirror
		member        Sight
		want          string
	}{
		{"one machine", "VN", nil, Sight{}, ""},
		{"the second has joined", "VN MN", nil, well, "START"},
		{"it lags", "VN MN", paused, Sight{Stored: 1}, ""},
		{"it has caught up", "VN MN", paused, well, "START"},
		{"a large store", "VN MN", logged(5, false, false), well, "COUNT"},
		{"it lacks the start", "VN MN", logged(10, true, false), well, ""},
		{"it has the start", "VN MN", logged(9, true, false), well, "CONFIRM"},
		{"all is well", "VN MN", inSync, well, ""},
		{"its metaserver is silent", "VN MN", inSync, Sight{IsSilent: true}, "PAUSE"},
		{"its node is silent", "VN Mn", inSync, well, "PAUSE"},
		{"its only node is down", "VN Md", paused, well, ""},
		{"one of its nodes is down", "VN MdN", paused, well, "START"},
		{"it has got a disk", "VN MNN", inSync, well, "START"},
		{"three machines", "VN VN VN", inSync, well, "END"},
	} {
		s, got := draw(c.drawing), ""
		if next := Next(c.logged, Describe(s), s.Nodes, c.member); next != nil {
			got = next.Step.String()
		}
		if got != c.want {
			t.Errorf("%s: the next step is %q, want %q", c.name, got, c.want)
		}
	}
}
