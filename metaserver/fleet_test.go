package metaserver_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestFleetVerbs tests the requests about nodes, layout and jobs over HTTP. The nodes only
// claim to have blocks.
func TestFleetVerbs(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 1, nil)
	nodes := []*node{g.registerNode(), g.registerNode(), g.registerNode(), g.registerNode()}
	s := g.openSession()
	b, claims := g.makeBlocks(20, nodes[0], nodes[1], nodes[2])
	g.mustCall(protocol.PathCommit, s.blocksCommit("some", b, claims), &pb.CommitAnswer{})

	g.mustCall(protocol.PathWorkSet, &pb.WorkSetRequest{AutoLayout: new(false)}, &pb.WorkSetAnswer{})
	late := g.registerNode()
	var list pb.NodeListAnswer
	g.mustCall(protocol.PathNodeList, &pb.NodeListRequest{}, &list)
	if n := list.Nodes[4]; len(list.Nodes) != 5 || n.Node.State != pb.NodeState_NODE_STATE_JOINING || n.Places != 0 || n.WaitsFor == "" {
		t.Fatalf("a node that joins a cluster with blocks is %v", n)
	}
	if n := list.Nodes[0]; n.Copies != 20 || n.CopiesStoredBytes != 20*600 || n.Places == 0 {
		t.Errorf("node 1 is %v", n)
	}
	testPlanAndApply(t, g, late)
	testStopping(t, g)

	b, claims = g.makeBlocks(5, nodes[0], nodes[1])
	g.mustCall(protocol.PathCommit, s.blocksCommit("few", b, claims), &pb.CommitAnswer{})
	testRemoveIsAsked(t, g)
	var stop pb.NodeStopAnswer
	g.mustCall(protocol.PathNodeStop, &pb.NodeStopRequest{Node: 2, Limit: 3}, &stop)
	if stop.AlwaysNeeded || stop.CriticalBlocks != 0 || len(stop.Critical) != 0 {
		t.Errorf("blocks with two copies speak against a stop of node 2: %v", &stop)
	}

	g.mustCall(protocol.PathNodeRemove, &pb.NodeRemoveRequest{Node: 4}, &pb.NodeRemoveAnswer{})
	g.mustCall(protocol.PathNodeRemove, &pb.NodeRemoveRequest{Node: 4}, &pb.NodeRemoveAnswer{})
	g.wantError(protocol.NotFound, protocol.PathNodeRemove, &pb.NodeRemoveRequest{Node: 9}, &pb.NodeSetAnswer{})
	var history pb.LayoutHistoryAnswer
	g.mustCall(protocol.PathLayoutHistory, &pb.LayoutHistoryRequest{}, &history)
	if l := history.Layouts; len(l) < 2 || l[0].State != "current" || l[0].LayoutVersion != l[1].LayoutVersion+1 {
		t.Errorf("the history is %v", l)
	}
	var jobs pb.JobListAnswer
	g.mustCall(protocol.PathJobList, &pb.JobListRequest{Ended: true}, &jobs)
	if !slices.ContainsFunc(jobs.Jobs, func(j *pb.JobInfo) bool { return j.Kind == "layout" && j.Id == "sweep-1" }) {
		t.Errorf("the jobs are %v", jobs.Jobs)
	}
	g.wantError(protocol.NotFound, protocol.PathJobCancel, &pb.JobCancelRequest{Id: "sweep-77"}, &pb.NodeSetAnswer{})
	g.wantError(protocol.InvalidArgument, protocol.PathJobCancel, &pb.JobCancelRequest{Id: "something"}, &pb.NodeSetAnswer{})
	g.wantError(protocol.PreconditionFailed, protocol.PathJobCancel, &pb.JobCancelRequest{Id: "drain-1"}, &pb.NodeSetAnswer{})
	g.wantError(protocol.NotFound, protocol.PathJobCancel, &pb.JobCancelRequest{Id: "delete-1.7777777"}, &pb.JobCancelAnswer{})
}

// testRemoveIsAsked: the removal of a node that answers is refused, with the number of
// copies that would be lost, until the caller accepts the loss. The log alone would allow
// the removal of node 3, because its blocks have two other copies.
func testRemoveIsAsked(t *testing.T, g *group) {
	for node, want := range map[uint32]string{3: "holds 20 copies", 2: "5 referenced blocks would keep fewer"} {
		err := g.callLeader(protocol.PathNodeRemove, &pb.NodeRemoveRequest{Node: node}, &pb.NodeRemoveAnswer{})
		if text := fmt.Sprint(err); protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(text, want) || !strings.Contains(text, "node drain") {
			t.Errorf("the removal of node %d, which answers, is %v", node, err)
		}
	}
}

// testPlanAndApply: apply makes exactly the change that the plan showed, only once, or
// none.
func testPlanAndApply(t *testing.T, g *group, late *node) {
	change := []*pb.NodeChange{{Node: late.number, Kind: pb.NodeChange_ADD}}
	var plan pb.LayoutPlanAnswer
	g.mustCall(protocol.PathLayoutPlan, &pb.LayoutPlanRequest{Changes: change}, &plan)
	if plan.LayoutVersion == 0 || len(plan.TableDigest) != 32 || plan.MovedPlaces == 0 || len(plan.Shares) != 5 || len(plan.Risks) == 0 {
		t.Fatalf("the plan is %v", &plan)
	}
	apply := &pb.LayoutApplyRequest{IfLayoutVersion: plan.LayoutVersion, Changes: plan.Changes, Algorithm: plan.Algorithm, TableDigest: plan.TableDigest, Reason: "grow"}
	other := &pb.LayoutApplyRequest{IfLayoutVersion: plan.LayoutVersion, Changes: plan.Changes, Algorithm: plan.Algorithm, TableDigest: make([]byte, 32)}
	g.wantError(protocol.Changed, protocol.PathLayoutApply, other, &pb.NodeSetAnswer{})
	var first, again pb.LayoutApplyAnswer
	g.mustCall(protocol.PathLayoutApply, apply, &first)
	g.mustCall(protocol.PathLayoutApply, apply, &again)
	if first.LayoutVersion != plan.LayoutVersion+1 || again.LayoutVersion != first.LayoutVersion || first.Sweep == 0 {
		t.Errorf("applied %v, then %v", &first, &again)
	}
	apply.Reason = "somebody else's"
	g.wantError(protocol.Changed, protocol.PathLayoutApply, apply, &pb.NodeSetAnswer{})
	g.wantError(protocol.PreconditionFailed, protocol.PathLayoutPlan, &pb.LayoutPlanRequest{Changes: change}, &pb.NodeSetAnswer{})
}

// testStopping: if two operators ask to stop a node for maintenance, only one may.
func testStopping(t *testing.T, g *group) {
	var stop pb.NodeStopAnswer
	// On a busy machine a node can miss a ping, and then no other may stop.
	wait.Until(t, "node 1 may stop", func() bool {
		stop.Reset()
		g.mustCall(protocol.PathNodeStop, &pb.NodeStopRequest{Node: 1}, &stop)
		return stop.MayStop && stop.Why == ""
	})
	set := func(node uint32, state pb.NodeState) *pb.NodeSetRequest {
		return &pb.NodeSetRequest{Node: node, State: state}
	}
	wait.Until(t, "node 1 is in maintenance", func() bool {
		return g.callLeader(protocol.PathNodeSet, set(1, pb.NodeState_NODE_STATE_MAINTENANCE), &pb.NodeSetAnswer{}) == nil
	})
	g.mustCall(protocol.PathNodeSet, set(1, pb.NodeState_NODE_STATE_MAINTENANCE), &pb.NodeSetAnswer{})
	g.wantError(protocol.PreconditionFailed, protocol.PathNodeSet, set(2, pb.NodeState_NODE_STATE_MAINTENANCE), &pb.NodeSetAnswer{})
	stop.Reset()
	g.mustCall(protocol.PathNodeStop, &pb.NodeStopRequest{Node: 2}, &stop)
	if stop.MayStop || stop.Why == "" {
		t.Errorf("node 2 may stop beside node 1: %v", &stop)
	}
	g.mustCall(protocol.PathNodeSet, set(1, pb.NodeState_NODE_STATE_UP), &pb.NodeSetAnswer{})
	g.wantError(protocol.InvalidArgument, protocol.PathNodeSet, set(1, pb.NodeState_NODE_STATE_DRAINING), &pb.NodeSetAnswer{})
	g.wantError(protocol.NotFound, protocol.PathNodeSet, set(99, pb.NodeState_NODE_STATE_UP), &pb.NodeSetAnswer{})
}

// TestSilentNodeSpeaksAgainstAStop: no node may stop while another does not respond, even if
// the log still says that the silent node is up.
func TestSilentNodeSpeaksAgainstAStop(t *testing.T) {
	g := startGroup(t, 1, nil)
	nodes := []*node{g.registerNode(), g.registerNode(), g.registerNode()}
	stop := func() *pb.NodeStopAnswer {
		ans := &pb.NodeStopAnswer{}
		g.mustCall(protocol.PathNodeStop, &pb.NodeStopRequest{Node: nodes[0].number}, ans)
		return ans
	}
	if ans := stop(); !ans.MayStop {
		t.Fatalf("while all answer: %v", ans)
	}
	if err := nodes[2].health.Shutdown(g.context()); err != nil {
		t.Fatal(err)
	}
	var ans *pb.NodeStopAnswer
	wait.Until(g.t, "the leader hears nothing of node 3", func() bool { ans = stop(); return !ans.MayStop })
	if !strings.Contains(ans.Why, "node 3 does not respond") {
		t.Errorf("the reason is %q", ans.Why)
	}
	maintain := &pb.NodeSetRequest{Node: nodes[0].number, State: pb.NodeState_NODE_STATE_MAINTENANCE}
	g.wantError(protocol.PreconditionFailed, protocol.PathNodeSet, maintain, &pb.NodeSetAnswer{})
	maintain.AcceptRisk = true
	g.mustCall(protocol.PathNodeSet, maintain, &pb.NodeSetAnswer{})
}

// TestDeleteIsAJob: a prefix deletion is in the list of jobs, with its progress, and can be
// canceled like other jobs.
func TestDeleteIsAJob(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 1, nil)
	g.commitObjects("gone/", 1000)
	s := g.openSession()
	var began pb.DeletePrefixAnswer
	g.mustCall(protocol.PathPrefixDelete, &pb.DeletePrefixRequest{Call: s.nextCall(), Bucket: "bucket", Prefix: "gone/"}, &began)
	id := fmt.Sprintf("delete-%d.%d", began.Job.GetGeneration(), began.Job.GetCounter())
	job := func() *pb.JobInfo {
		var ans pb.JobListAnswer
		g.mustCall(protocol.PathJobList, &pb.JobListRequest{Ended: true}, &ans)
		for _, j := range ans.Jobs {
			if j.Id == id {
				return j
			}
		}
		t.Fatalf("%s is not among %v", id, ans.Jobs)
		return nil
	}
	if j := job(); j.Kind != "delete" || !strings.Contains(j.About, `"bucket/gone/"`) || j.StartedUnixMs == 0 {
		t.Errorf("%v", j)
	}
	err := g.callLeader(protocol.PathJobCancel, &pb.JobCancelRequest{Id: id}, &pb.JobCancelAnswer{})
	switch j := job(); {
	case err == nil && j.State != "canceled":
		t.Errorf("canceled, and then %v", j)
	case err != nil && (protocol.KindOf(err) != protocol.PreconditionFailed || j.State != "done"):
		t.Errorf("%v, and then %v", err, j)
	}
}
