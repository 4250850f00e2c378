package api

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/internal/health/lastcopies"
	"github.com/ashlar/ashlar/metaserver/api/stopping"
	"github.com/ashlar/ashlar/metaserver/api/survival"
	"github.com/ashlar/ashlar/metaserver/replica/catchup"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// rollCallTimeout bounds the questions to all servers before a stop, and maxRollCalls those that are open at once.
	rollCallTimeout, maxRollCalls = 2 * time.Second, 256
	// stopCopiesTimeout bounds the wait for copies that clients are writing.
	stopCopiesTimeout = 4 * time.Second
)

// judgeStop collects the facts for stopping.Decide. It ignores nodes and members that the cluster does not have.
func (a *API) judgeStop(ctx context.Context, nodes []uint32, members []string) (stopping.Verdict, error) {
	facts, err := a.readStopFacts(ctx, nodes, members)
	if err != nil {
		return stopping.Verdict{}, err
	}
	verdict := stopping.Decide(facts)
	if verdict.Obstacle != stopping.LastCopies {
		return verdict, nil
	}
	haveArrived, err := a.awaitLastCopies(ctx, &a.copiesForStop, facts.Stop.Nodes, stopCopiesTimeout)
	if err != nil {
		return verdict, err
	}
	if !haveArrived {
		facts.RepairLacksSpace, err = a.lacksSpaceForRepair(ctx)
		return stopping.Decide(facts), err
	}
	// Another server may have failed meanwhile.
	facts, err = a.readStopFacts(ctx, nodes, members)
	facts.HaveArrived = true
	return stopping.Decide(facts), err
}

func (a *API) lacksSpaceForRepair(ctx context.Context) (bool, error) {
	nodes, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, false, state.NodeInfos)
	if err == nil {
		err = a.cfg.Work.DescribeNodes(ctx, nodes)
	}
	return slices.ContainsFunc(nodes, func(n *pb.NodeInfo) bool { return n.GetClassesWithoutSpace()&stopping.RepairClasses != 0 }), err
}

// awaitLastCopies reports whether the blocks that cannot spare these nodes now get another copy within timeout.
func (a *API) awaitLastCopies(ctx context.Context, waiter *lastcopies.Waiter, nodes []uint32, timeout time.Duration) (bool, error) {
	listLacking := func(ctx context.Context, _ *pb.WorkListRequest) (*pb.WorkListAnswer, error) {
		lacking, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, nodes, stopping.ListLacking)
		return lacking.Work, err
	}
	return waiter.Await(ctx, &pb.ClusterStatus{AtRiskIsListed: true}, listLacking, timeout)
}

func (a *API) readStopFacts(ctx context.Context, nodes []uint32, members []string) (stopping.Facts, error) {
	status, err := a.status(ctx, &pb.ClusterStatusRequest{Level: pb.Level_LEVEL_LINEARIZABLE})
	if err != nil {
		return stopping.Facts{}, err
	}
	roll := a.callRoll(ctx, status, len(nodes) > 0)
	return readAnyway(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, struct{}{}, func(r state.Reader, _ struct{}) (f stopping.Facts, err error) {
		hardware, err := a.readHardware(r, struct{}{})
		if err != nil {
			return f, err
		}
		// Package stopping counts the weakest blocks, so it needs no assumption about those outside the sample.
		hardware.FewestCopies = 0
		// This list has the order of hardware.Metaservers.
		known, err := state.Status(r)
		if err != nil {
			return f, err
		}
		var own []int
		for i, m := range known.GetMembers() {
			hardware.Metaservers[i].Down = roll.members[m.GetId()] == isSilent
			if slices.Contains(members, m.GetId()) {
				own = append(own, i)
			}
		}
		for i, n := range hardware.Nodes {
			// The write quorum may depend on a node in question that is only slow.
			hasJustEnded := roll.nodes[n.ID] == isSilent && !slices.Contains(nodes, n.ID)
			hardware.Nodes[i].Down = n.Down || hasJustEnded
		}
		// A node without blocks is in no promise, but it stops with the other servers of its process.
		for _, n := range known.GetNodes() {
			isJudged := slices.ContainsFunc(hardware.Nodes, func(judged survival.Node) bool { return judged.ID == n.GetNode() })
			if !isJudged && slices.Contains(nodes, n.GetNode()) {
				hardware.Nodes = append(hardware.Nodes, survival.Node{
					ID: n.GetNode(), Host: survival.HostOf(n.GetAddress()), Machine: n.GetMachine(), Zone: n.GetZone(),
				})
			}
		}
		f = stopping.Facts{Stop: survival.JudgeStop(*hardware, nodes, own), AtRisk: status.GetAtRiskBlocks()}
		for i, m := range known.GetMembers() {
			if hardware.Metaservers[i].Voter && roll.members[m.GetId()] == isLeaving && !slices.Contains(f.Stop.Metaservers, i) {
				f.LeavingVoter = m.GetClientAddress()
			}
		}
		if f.Nodes, err = a.describeForStop(r, status, roll); err != nil {
			return f, err
		}
		if f.Cluster, err = state.ClusterRow(r); err != nil {
			return f, err
		}
		f.Lacking, err = stopping.ListLacking(r, f.Stop.Nodes)
		return f, err
	})
}

func (a *API) describeForStop(r state.Reader, status *pb.ClusterStatus, roll rollCall) ([]stopping.Node, error) {
	rows, err := state.Nodes(r)
	nodes := make([]stopping.Node, len(rows))
	for i, row := range rows {
		id := uint32(i + 1)
		nodes[i] = stopping.Node{Node: row, ID: id, IsSilent: roll.nodes[id] == isSilent, IsLeaving: roll.nodes[id] == isLeaving}
	}
	for _, n := range status.GetNodes() {
		if at := int(n.GetNode()) - 1; at < len(nodes) {
			nodes[at].IsNoticed, nodes[at].IsFull = !n.GetReachable(), n.GetReachable() && n.GetFull()
		}
	}
	return nodes, err
}

// presence is how a server has responded to a rollCall. The zero value also stands for one that was not asked.
type presence int

const (
	isPresent presence = iota
	isSilent
	isLeaving
)

// rollCall has fresh responses, because the leader's regular checks need seconds to notice a server that has ended.
type rollCall struct {
	members map[string]presence
	nodes   map[uint32]presence
}

func (a *API) callRoll(ctx context.Context, status *pb.ClusterStatus, withNodes bool) rollCall {
	ctx, cancel := context.WithTimeout(ctx, rollCallTimeout)
	defer cancel()
	members, nodes := make([]presence, len(status.GetMembers())), make([]presence, len(status.GetNodes()))
	var asking errgroup.Group
	asking.SetLimit(maxRollCalls)
	behind := a.cfg.Group().CatchingUp
	for i, m := range status.GetMembers() {
		asking.Go(func() error { members[i] = a.callMember(ctx, m, behind); return nil })
	}
	for i, n := range status.GetNodes() {
		if withNodes && n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			asking.Go(func() error { nodes[i] = a.callNode(ctx, n); return nil })
		}
	}
	_ = asking.Wait() // A failure is a response.
	roll := rollCall{members: map[string]presence{}, nodes: map[uint32]presence{}}
	for i, m := range status.GetMembers() {
		roll.members[m.GetId()] = members[i]
	}
	for i, n := range status.GetNodes() {
		roll.nodes[n.GetNode()] = nodes[i]
	}
	return roll
}

func (a *API) findSilentNodes(ctx context.Context) (map[uint32]bool, error) {
	status, err := a.status(ctx, &pb.ClusterStatusRequest{Level: pb.Level_LEVEL_LINEARIZABLE})
	if err != nil {
		return nil, err
	}
	silent := map[uint32]bool{}
	for node, found := range a.callRoll(ctx, status, true).nodes {
		silent[node] = found == isSilent
	}
	return silent, nil
}

func (a *API) callMember(ctx context.Context, m *pb.MetaMember, behind []catchup.Progress) presence {
	switch {
	case m.GetId() == a.cfg.Self:
		return presenceOf(a.cfg.IsStopping(), nil)
	case m.GetSilent(), slices.ContainsFunc(behind, func(p catchup.Progress) bool { return p.ID == m.GetId() }):
		return isSilent // A voter acknowledges nothing until it has caught up.
	case a.cfg.AskMember == nil || !m.GetVoter():
		return isPresent
	}
	list, err := a.cfg.AskMember(ctx, m.GetClientAddress())
	if err == nil && list.GetAnsweredBy() != m.GetId() {
		err = protocol.Errorf(protocol.NotFound, "another metaserver responds at %s", m.GetClientAddress())
	}
	return presenceOf(list.GetIsStopping(), err)
}

func (a *API) callNode(ctx context.Context, n *pb.BlockNode) presence {
	switch {
	case !n.GetReachable():
		return isSilent
	case a.cfg.AskNode == nil:
		return isPresent
	}
	status, err := a.cfg.AskNode(ctx, n.GetAddress())
	if status.GetRegistered() && status.GetNode() != n.GetNode() {
		return isSilent // Another node has taken its address.
	}
	return presenceOf(status.GetIsStopping(), err)
}

func presenceOf(isStopping bool, err error) presence {
	switch {
	case err != nil:
		return isSilent
	case isStopping:
		return isLeaving
	}
	return isPresent
}

// checkStopRequest keeps the hashes of blocks from blockservers, which ask without a single node.
func checkStopRequest(ctx context.Context, q *pb.NodeStopRequest) error {
	switch {
	case len(q.GetNodes()) > protocol.MaxNodes || len(q.GetMembers()) > protocol.MaxNodes:
		return invalidArgument("a question about a stop names at most %d nodes and as many metaservers", protocol.MaxNodes)
	case q.GetNode() != 0 && !isOperator(ctx):
		return protocol.RefusedRole.Errorf("only an operator may list the blocks that need a node")
	}
	return nil
}
