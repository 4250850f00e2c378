package dispatch

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// pingFailures is how many pings in a row must fail before a node counts as unreachable.
const pingFailures = 2

func TestPlanPings(t *testing.T) {
	nodes := []*pb.BlockNode{
		{Node: 1, Address: "a:1", State: pb.NodeState_NODE_STATE_UP},
		{Node: 2, Address: "b:1", State: pb.NodeState_NODE_STATE_REMOVED},
		{Node: 3, Address: "", State: pb.NodeState_NODE_STATE_UP},
		{Node: 4, Address: "d:1", State: pb.NodeState_NODE_STATE_DOWN, Incarnation: 6},
		{Node: 5, Address: "e:1", State: pb.NodeState_NODE_STATE_UP},
	}
	plan := planPings(nodes, func(n protocol.NodeID) bool { return n == 5 })
	want := []ping{{node: 1, address: "a:1"}, {node: 4, incarnation: 6, address: "d:1"}}
	if !slices.Equal(plan, want) {
		t.Errorf("planned %v, want %v", plan, want)
	}

	crowd := make([]*pb.BlockNode, protocol.MaxNodes+1)
	for i := range crowd {
		crowd[i] = &pb.BlockNode{Node: uint32(i + 1), Address: "x:1"}
	}
	if n := len(planPings(crowd, func(protocol.NodeID) bool { return false })); n != protocol.MaxNodes {
		t.Errorf("planned %d pings, want the limit of %d", n, protocol.MaxNodes)
	}
}

func TestSight(t *testing.T) {
	var s sight
	if !s.sightingOf(1).Reachable || s.isPingOpen(1) {
		t.Fatal("a node that was never asked is reachable and has no question open")
	}
	down := errors.New("no answer")
	early, late := time.UnixMilli(1000), time.UnixMilli(2000)
	s.beginPing(1, "", early)
	if !s.isPingOpen(1) || !reflect.DeepEqual(s.sightingOf(1), Sighting{Reachable: true, Since: early}) {
		t.Fatalf("a question was opened: %+v", s.sightingOf(1))
	}
	if changed, reachable := s.endPing(1, nil, down, late); changed || !reachable || s.isPingOpen(1) {
		t.Error("one failure is no news")
	}
	if changed, reachable := s.endPing(1, nil, down, late); !changed || reachable || s.sightingOf(1).Since != late {
		t.Error("the second failure in a row makes it unreachable")
	}
	if changed, _ := s.endPing(1, nil, down, early); changed || s.countUnreachable() != 1 || s.sightingOf(1).Since != late {
		t.Error("a third failure changes nothing")
	}
	if changed, reachable := s.endPing(1, nil, nil, early); !changed || !reachable || s.countUnreachable() != 0 {
		t.Error("one answer makes it reachable")
	}
}

func TestSightingTells(t *testing.T) {
	works := func(used, free uint64, full bool) *pb.DiskStatus {
		return &pb.DiskStatus{UsedBytes: used, FreeBytes: free, Full: full}
	}
	broken := &pb.DiskStatus{UsedBytes: 5, FreeBytes: 50, Failure: "it burnt"}
	failed := []*pb.DiskStatus{broken}
	for _, tc := range []struct {
		name  string
		disks []*pb.DiskStatus
		want  Sighting
	}{
		{"one disk", []*pb.DiskStatus{works(10, 90, false)}, Sighting{Known: true, Used: 10, Free: 90}},
		{"one of two is full", []*pb.DiskStatus{works(100, 1, true), works(10, 90, false)}, Sighting{Known: true, Used: 110, Free: 91, FullDisks: 1}},
		{"the one that works is full", []*pb.DiskStatus{works(100, 1, true), broken}, Sighting{Known: true, Used: 105, Free: 1, Full: true, BadDisks: 1, FullDisks: 1, FailedDisks: failed}},
		{"none works", []*pb.DiskStatus{broken}, Sighting{Known: true, Used: 5, Full: true, BadDisks: 1, FailedDisks: failed}},
	} {
		got := Sighting{Used: 1, Free: 1}
		got.update(&pb.BlockserverStatus{Disks: tc.disks})
		working := tc.disks[:len(tc.disks)-got.BadDisks]
		if len(got.Devices) != len(working) || !slices.Equal(got.Disks, working) {
			t.Errorf("%s: %d devices, and the disks %v", tc.name, len(got.Devices), got.Disks)
		}
		if got.Devices, got.Disks = nil, nil; !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s: %+v, want %+v", tc.name, got, tc.want)
		}
	}
}

// TestDeadDisksAreSilence: a node without a working disk answers pings, but counts as
// unreachable, because its copies have to be made again on other nodes.
func TestDeadDisksAreSilence(t *testing.T) {
	disks := []*pb.DiskStatus{{Failure: "it burnt"}, {Failure: "missing", Missing: true}}
	d := New(Config{Registry: prometheus.NewRegistry(), Ping: func(context.Context, string) (*pb.BlockserverStatus, error) {
		return &pb.BlockserverStatus{Registered: true, Node: 1, Disks: disks}, nil
	}})
	l := &leading{Dispatcher: d}
	d.leading.Store(l)
	ask := func() *pb.BlockNode {
		for range pingFailures {
			l.sight.beginPing(1, "", d.cfg.Now())
			l.pingNode(t.Context(), ping{node: 1, address: "a:1"})
		}
		n, seen := &pb.BlockNode{}, d.Observed(1)
		seen.Describe(n)
		return n
	}
	if n := ask(); n.Reachable || n.SilentSinceUnixMs == 0 {
		t.Errorf("without a disk it is %v", n)
	}
	disks = append(disks, &pb.DiskStatus{UsedBytes: 3})
	if n := ask(); !n.Reachable || n.SilentSinceUnixMs != 0 || n.BadDisks != 2 || n.UsedBytes != 3 {
		t.Errorf("with one of three it is %v", n)
	}
}

// followersLog is the log of a metaserver that does not lead.
type followersLog struct{ Log }

func (followersLog) LeadershipAge() (ms int64, term uint64) { return 0, 0 }

// TestAnotherNodeAtTheAddress: if another node responds at a node's address, that is no
// answer of the node.
func TestAnotherNodeAtTheAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := New(Config{Log: followersLog{}, Registry: prometheus.NewRegistry(), Ping: func(context.Context, string) (*pb.BlockserverStatus, error) {
			return &pb.BlockserverStatus{Registered: true, Node: 2}, nil
		}})
		l := &leading{Dispatcher: d}
		d.leading.Store(l)
		for range pingFailures {
			for _, n := range []protocol.NodeID{1, 2} {
				l.sight.beginPing(n, "", d.cfg.Now())
				l.pingNode(t.Context(), ping{node: n, address: "a:1"})
			}
		}
		if d.Observed(1).Reachable || !d.Observed(2).Reachable {
			t.Errorf("node 1 is seen as %+v, node 2 as %+v", d.Observed(1), d.Observed(2))
		}
		d.forgetLeadership()
		if !d.Observed(1).Reachable {
			t.Error("a server that does not lead knows nothing")
		}
	})
}
