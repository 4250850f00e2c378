//go:build scenarios

package integration_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// operator changes a cluster while clients use it.
type operator struct {
	t   *testing.T
	ctx context.Context
	c   *cluster.Cluster
	*admin.Client
}

func newOperator(t *testing.T, ctx context.Context, c *cluster.Cluster) *operator {
	t.Helper()
	sdk, err := c.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = sdk.Close() })
	return &operator{t, ctx, c, admin.New(sdk)}
}

// nodeInfo returns the metadata's description of a blockserver, or nil if the metadata
// does not know its address.
func (o *operator) nodeInfo(m *cluster.Member) *pb.NodeInfo {
	list, err := o.Nodes(o.ctx, false, true)
	if err != nil {
		return nil
	}
	for _, n := range list {
		if n.GetNode().GetAddress() == m.Address {
			return n
		}
	}
	return nil
}

func (o *operator) nodeID(m *cluster.Member) uint32 {
	o.t.Helper()
	n := o.nodeInfo(m)
	if n == nil {
		o.t.Fatalf("%s is no node", m.Name)
	}
	return n.GetNode().GetNode()
}

// awaitState waits until the member is in the state.
func (o *operator) awaitState(m *cluster.Member, state pb.NodeState) {
	o.t.Helper()
	wait.Within(o.t, o.ctx, fmt.Sprintf("%s to be %v", m.Name, state), func() bool { return o.nodeInfo(m).GetNode().GetState() == state })
}

// changeLayout plans a change of the layout and applies it. If something else has changed
// the layout in between, it tries again.
func (o *operator) changeLayout(reason string, changes ...*pb.NodeChange) {
	o.t.Helper()
	wait.Within(o.t, o.ctx, reason, func() bool {
		plan, err := o.Plan(o.ctx, changes)
		if err == nil {
			_, err = o.Apply(o.ctx, plan, reason)
		}
		switch protocol.KindOf(err) {
		case 0:
			return true
		case protocol.Changed, protocol.Unavailable, protocol.UnknownOutcome:
			return false
		}
		o.t.Fatalf("%s: %v", reason, err)
		return false
	})
	o.t.Logf("%s", reason)
}

// restartLeader kills the leader and starts it again.
func (o *operator) restartLeader() {
	o.t.Helper()
	var leader *cluster.Member
	wait.Within(o.t, o.ctx, "a leader", func() bool {
		var err error
		leader, err = o.c.Leader(o.ctx)
		return err == nil
	})
	if err := leader.Restart(); err != nil {
		o.t.Fatal(err)
	}
}

// runCommand runs the `ashlar` command and returns its output.
func (o *operator) runCommand(args ...string) string {
	o.t.Helper()
	text, err := o.c.Command(o.ctx, args...).CombinedOutput()
	if err != nil {
		o.t.Fatalf("%v: %v: %s", args, err, text)
	}
	return string(text)
}

// awaitAllPlaced waits until every block is on the nodes that the layout chooses, all
// older layouts are retired, and no block is left to delete. Each running node must then
// have exactly the files that the metadata counts on it.
func (o *operator) awaitAllPlaced() {
	o.t.Helper()
	sdk, err := o.c.Client(o.ctx)
	if err != nil {
		o.t.Fatal(err)
	}
	defer func() { _ = sdk.Close() }()
	var last string
	defer func() { o.t.Logf("at last: %s", last) }()
	wait.Within(o.t, o.ctx, "everything to stand where it belongs", func() bool {
		status, err := sdk.Status(o.ctx)
		if err != nil {
			return false
		}
		n := status.GetCounters()
		if n.GetMovingBlocks()+n.GetUnderReplicatedBlocks()+n.GetUnreferencedBlocks()+n.GetCondemnedBlocks() > 0 {
			last = fmt.Sprintf("%d moving, %d under-replicated, %d unreferenced, %d condemned", n.GetMovingBlocks(), n.GetUnderReplicatedBlocks(), n.GetUnreferencedBlocks(), n.GetCondemnedBlocks())
			return false
		}
		if last = o.unretiredLayout(); last != "" {
			return false
		}
		last = o.miscountedNode()
		return last == ""
	})
	last = "settled"
}

func (o *operator) unretiredLayout() string {
	layouts, err := o.Layouts(o.ctx)
	if err != nil {
		return err.Error()
	}
	for i, l := range layouts {
		if i > 0 && l.GetState() != "retired" {
			return fmt.Sprintf("layout %d is %s", l.GetLayoutVersion(), l.GetState())
		}
	}
	return ""
}

// miscountedNode describes a running node whose files differ from the copies that the
// metadata counts on it. It returns "" if there is none.
func (o *operator) miscountedNode() string {
	for _, m := range o.c.Block {
		if !m.Running() {
			continue
		}
		if n := o.nodeInfo(m); n == nil || uint64(countMemberFiles(o.t, m)) != n.GetCopies() || n.GetOwedDeletes() > 0 {
			return fmt.Sprintf("%s has %d files, %d counted, %d deletes owed", m.Name, countMemberFiles(o.t, m), n.GetCopies(), n.GetOwedDeletes())
		}
	}
	return ""
}

// TestGrowAndShrinkUnderLoad changes a cluster while clients put, read and delete objects.
// The cluster grows from four to six nodes, one node is drained, one is lost for good and
// removed, and a zone and a weight change. Each change begins before the previous one has
// ended, and the leader is killed during each. Every acknowledged object can be read all
// the time. At the end every block has exactly the copies that it should have, on the
// right nodes.
func TestGrowAndShrinkUnderLoad(t *testing.T) {
	tier.Need(t, tier.Full)
	seed := chance.Seed(t)
	c, ctx := startCluster(t, cluster.Config{Blockservers: 4})
	o := newOperator(t, ctx, c)
	o.runCommand("gc", "set", "--grace", "0s")
	o.runCommand("node", "settings", "--down-after", "1s", "--away-after", "2s", "--auto-layout=false")
	load := startLoad(t, ctx, c, seed)
	load.awaitMore(150)

	for range 2 {
		m, err := c.AddBlockserver()
		if err != nil {
			t.Fatal(err)
		}
		o.awaitState(m, pb.NodeState_NODE_STATE_JOINING)
	}
	fifth, sixth := c.Block[4], c.Block[5]
	o.changeLayout("two are added", &pb.NodeChange{Node: o.nodeID(fifth), Kind: pb.NodeChange_ADD}, &pb.NodeChange{Node: o.nodeID(sixth), Kind: pb.NodeChange_ADD})
	o.restartLeader()
	load.awaitMore(50)

	drained, lost, moved, heavy := c.Block[1], c.Block[2], c.Block[3], c.Block[0]
	o.changeLayout("one is drained", &pb.NodeChange{Node: o.nodeID(drained), Kind: pb.NodeChange_DRAIN})
	o.restartLeader()
	load.awaitMore(50)

	lost.Kill()
	o.awaitState(lost, pb.NodeState_NODE_STATE_DOWN)
	o.restartLeader()
	load.awaitMore(50)
	o.removeNode(lost)
	o.restartLeader()

	weight := 2 * (o.nodeInfo(heavy).GetNode().GetCapacityBytes() >> 30)
	o.changeLayout("one is heavier, another elsewhere", &pb.NodeChange{Node: o.nodeID(heavy), Kind: pb.NodeChange_WEIGHT, Weight: weight},
		&pb.NodeChange{Node: o.nodeID(moved), Kind: pb.NodeChange_ZONE, Zone: "zone-elsewhere"})
	o.restartLeader()
	load.awaitMore(50)

	o.awaitState(drained, pb.NodeState_NODE_STATE_DRAINED)
	if n := countMemberFiles(t, drained); n > 0 {
		t.Errorf("a drained node has %d files", n)
	}
	o.removeNode(drained)
	drained.Kill()
	load.awaitMore(50)
	load.finish()
	o.awaitAllPlaced()
	load.checkAll()
	if a, b := o.nodeInfo(heavy).GetPlaces(), o.nodeInfo(fifth).GetPlaces(); a <= b {
		t.Errorf("the heavier node has %d places, another %d", a, b)
	}
}

// removeNode removes a node as soon as every block has enough copies without it.
func (o *operator) removeNode(m *cluster.Member) {
	o.t.Helper()
	id := o.nodeID(m)
	var last error
	wait.Within(o.t, o.ctx, "removal of "+m.Name, func() bool {
		last = o.Remove(o.ctx, id, false)
		return last == nil
	})
	o.t.Logf("%s is removed", m.Name)
}

// TestDrainNamesWhatItWaitsFor: if a drain has to move data to a node that is down, its
// status names this node, and the drain ends when the node returns. After a canceled
// drain, the node is as it was before.
func TestDrainNamesWhatItWaitsFor(t *testing.T) {
	tier.Need(t, tier.Full)
	seed := chance.Seed(t)
	c, ctx := startCluster(t, cluster.Config{Blockservers: 4})
	o := newOperator(t, ctx, c)
	o.runCommand("gc", "set", "--grace", "0s")
	o.runCommand("node", "settings", "--down-after", "1h")
	load := startLoad(t, ctx, c, seed)
	load.awaitMore(100)
	load.finish()
	// A write that found a node slow may have left a copy on another node. This change
	// moves all copies to the right nodes.
	o.changeLayout("balanced anew")
	o.awaitAllPlaced()

	going, away := c.Block[0], c.Block[1]
	before := o.nodeInfo(going)
	away.Kill()
	wait.Within(t, ctx, "the leader to miss it", func() bool { n := o.nodeInfo(away); return n != nil && !n.GetNode().GetReachable() })
	o.changeLayout("drain", &pb.NodeChange{Node: o.nodeID(going), Kind: pb.NodeChange_DRAIN})
	want := fmt.Sprintf("do not respond: %d", o.nodeID(away))
	wait.Within(t, ctx, "the drain to name what it waits for", func() bool { return contains(o.nodeInfo(going).GetWaitsFor(), want) })
	load.checkAll()
	if text := o.runCommand("node", "show", fmt.Sprint(o.nodeID(going))); !contains(text, want) {
		t.Errorf("node show says nothing of it:\n%s", text)
	}
	if err := away.Start(); err != nil {
		t.Fatal(err)
	}
	o.awaitState(going, pb.NodeState_NODE_STATE_DRAINED)
	o.awaitAllPlaced()
	load.checkAll()

	o.changeLayout("the drain is taken back", &pb.NodeChange{Node: o.nodeID(going), Kind: pb.NodeChange_CANCEL_DRAIN})
	o.awaitAllPlaced()
	after := o.nodeInfo(going)
	if after.GetPlaces() != before.GetPlaces() || after.GetCopies() != before.GetCopies() || after.GetNode().GetState() != pb.NodeState_NODE_STATE_UP {
		t.Errorf("before the drain: %v\nafter it was taken back: %v", before, after)
	}
	load.checkAll()
}

// timeout limits the time of one operation of the load.
const timeout = time.Minute
