package blockserver

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestDiskFailsWhileRunning: a disk fails during a put. The put succeeds on the other disk,
// and the node registers again without the failed one, so that the log knows about it.
func TestDiskFailsWhileRunning(t *testing.T) {
	t.Parallel()
	bad, good := crashfs.New(crashfs.Config{Capacity: 1 << 40}), crashfs.New(crashfs.Config{Capacity: 1 << 30})
	r := newRegistrar(t)
	cfg := configFor(t, r.addr)
	cfg.Data = []store.Dir{{Path: "bad", FS: bad}, {Path: "good", FS: good}}
	n := startNode(t, cfg)
	n.waitReady()
	old := n.mustPut([]byte("on the roomier disk"))
	// The failure begins when the put looks for its block. Background writes must not find it first.
	next := []byte("on the other one")
	var failing atomic.Bool
	bad.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if strings.Contains(op.Name, protocol.HashOf(next).String()) {
			failing.Store(true)
		}
		if failing.Load() && op.Verb.Changes() {
			return &crashfs.Fault{Err: syscall.EROFS}
		}
		return nil
	})
	n.mustPut(next)
	if !wait.For(func() bool { return len(r.registerRequests()) == 2 && n.Node() != 0 }) {
		t.Fatalf("it registered %d times", len(r.registerRequests()))
	}
	if q := r.registerRequests()[1]; len(q.GetDisks()) != 1 || string(q.GetDisks()[0].GetDisk()) == string(r.registerRequests()[0].GetDisks()[0].GetDisk()) {
		t.Errorf("registered anew with %v", q.GetDisks())
	}
	if a := n.do(http.MethodGet, old, nil); a.StatusCode != http.StatusOK {
		t.Errorf("what can still be read: %d %s", a.StatusCode, a.body)
	}
	n.mustPut([]byte("and on"))
	if s := n.Status(); len(s.GetDisks()) != 2 || s.GetDisks()[0].GetFailure() == "" {
		t.Errorf("status %v", s.GetDisks())
	}
}

// TestForgetDisk: a node lists its missing disks. It forgets one on request if all blocks can be
// read without it, or if the operator accepts the loss.
func TestForgetDisk(t *testing.T) {
	t.Parallel()
	r := newRegistrar(t)
	cfg := configFor(t, r.addr)
	cfg.Data = []store.Dir{{Path: t.TempDir()}, {Path: t.TempDir()}, {Path: t.TempDir()}}
	first := startNode(t, cfg)
	first.waitReady()
	first.stop()
	cfg.Data = []store.Dir{cfg.Data[0], {Path: t.TempDir()}, {Path: t.TempDir()}}
	n := startNode(t, cfg)
	n.waitReady()
	disks := n.Status().GetDisks()
	if len(disks) != 3 || !disks[1].GetMissing() || disks[1].GetFailure() == "" || !disks[2].GetMissing() {
		t.Fatalf("status %v", disks)
	}
	path := pathOf([]byte("somewhere"))
	n.wantKind(n.do(http.MethodGet, path, nil), protocol.Disk)
	forget := func(disk *pb.DiskStatus, acceptLoss bool) response {
		body := fmt.Sprintf(`{"disk": "%x", "accept_loss": %v}`, disk.GetDisk(), acceptLoss)
		return n.do(http.MethodPost, protocol.PathDiskForget, []byte(body), "Content-Type", "application/json")
	}
	r.leadWith(nil)
	n.wantKind(forget(disks[1], false), protocol.Unavailable)
	seen := func(change func(*pb.ClusterStatus)) {
		s := &pb.ClusterStatus{Nodes: []*pb.BlockNode{
			{Node: 7, Incarnation: 3, BadDisks: 2, Reachable: true, Answered: true},
			{Node: 8, Reachable: true, Answered: true},
			{Node: 9, Reachable: true, State: pb.NodeState_NODE_STATE_REMOVED},
		}}
		change(s)
		r.leadWith(s)
	}
	for _, c := range []struct {
		why    string
		change func(*pb.ClusterStatus)
		kind   protocol.Kind
	}{
		{"the leader does not know the node", func(s *pb.ClusterStatus) { s.Nodes = nil }, protocol.Unavailable},
		{"the leader has seen one disk missing", func(s *pb.ClusterStatus) { s.Nodes[0].BadDisks = 1 }, protocol.Unavailable},
		{"the leader knows an earlier start", func(s *pb.ClusterStatus) { s.Nodes[0].Incarnation = 2 }, protocol.Unavailable},
		{"a new leader has not heard from another node yet", func(s *pb.ClusterStatus) { s.Nodes[1].Answered = false }, protocol.Unavailable},
		{"blocks are being counted", func(s *pb.ClusterStatus) { s.UnreadableBlocks, s.AtRiskAtMost = 9, true }, protocol.PreconditionFailed},
		{"a block has no other copy", func(s *pb.ClusterStatus) { s.UnreadableBlocks = 1 }, protocol.PreconditionFailed},
	} {
		seen(c.change)
		if a := forget(disks[1], false); a.kind() != c.kind.String() {
			t.Errorf("%s: %d %s", c.why, a.StatusCode, a.body)
		}
	}
	if a := forget(disks[1], true); a.StatusCode != http.StatusOK {
		t.Errorf("with the loss accepted: %d %s", a.StatusCode, a.body)
	}
	// Another node is dead, and the leader has counted without it.
	seen(func(s *pb.ClusterStatus) { s.Nodes[1].Reachable, s.Nodes[1].Answered = false, false })
	if a := forget(disks[2], false); a.StatusCode != http.StatusOK {
		t.Errorf("with other copies of everything: %d %s", a.StatusCode, a.body)
	}
	n.wantKind(forget(disks[2], false), protocol.NotFound)
	n.wantKind(n.do(http.MethodGet, path, nil), protocol.NotFound)
	if disks := n.Status().GetDisks(); len(disks) != 1 {
		t.Errorf("status %v", disks)
	}
}
