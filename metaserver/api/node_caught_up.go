package api

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/api/stopping"
	"github.com/ashlar/ashlar/protocol/pb"
)

// startCopiesTimeout is below the time for which a blockserver waits for a response.
const startCopiesTimeout = 2 * time.Second

// nodeCaughtUp says whether the other nodes may stop, as far as that depends on the recent start of q.Node.
func (a *API) nodeCaughtUp(ctx context.Context, q *pb.NodeStopRequest) (*pb.NodeStopAnswer, error) {
	status, err := a.status(ctx, &pb.ClusterStatusRequest{Level: pb.Level_LEVEL_LINEARIZABLE})
	if err != nil {
		return nil, err
	}
	var own *pb.BlockNode
	var others []uint32
	for _, n := range status.GetNodes() {
		if n.GetNode() == q.GetNode() {
			own = n
		} else {
			others = append(others, n.GetNode())
		}
	}
	switch {
	case !own.GetReachable() || !own.GetAnswered():
		return &pb.NodeStopAnswer{Why: "the leader has not reached the node yet"}, nil
	case !canRestoreCopies(status):
		// Otherwise servers that are started one after the other would wait for each other.
		return &pb.NodeStopAnswer{MayStop: true}, nil
	case own.GetSuspect():
		return &pb.NodeStopAnswer{Why: "the inventory of the node is outstanding"}, nil
	}
	haveArrived, err := a.awaitLastCopies(ctx, &a.copiesForStart, others, startCopiesTimeout)
	if err != nil || !haveArrived {
		return &pb.NodeStopAnswer{Why: "the node lacks copies that were written while it was away"}, err
	}
	return &pb.NodeStopAnswer{MayStop: true}, nil
}

// canRestoreCopies reports whether waiting is enough for all blocks to get their copies.
func canRestoreCopies(status *pb.ClusterStatus) bool {
	up := slices.DeleteFunc(slices.Clone(status.GetNodes()), func(n *pb.BlockNode) bool { return n.GetState() != pb.NodeState_NODE_STATE_UP })
	isPaused := status.GetPausedClasses()&stopping.RepairClasses != 0
	return !isPaused && len(up) >= int(status.GetRedundancy()) && !slices.ContainsFunc(status.GetNodes(), mayHoldUpRepairs)
}

// mayHoldUpRepairs reports whether a repair may need the node, as its source or its target, and cannot use it.
func mayHoldUpRepairs(n *pb.BlockNode) bool {
	cannotServe := !n.GetReachable() || n.GetBadDisks() > 0
	switch n.GetState() {
	case pb.NodeState_NODE_STATE_JOINING, pb.NodeState_NODE_STATE_DRAINED, pb.NodeState_NODE_STATE_REMOVED:
		return false
	case pb.NodeState_NODE_STATE_MAINTENANCE:
		return true
	case pb.NodeState_NODE_STATE_DRAINING:
		return cannotServe
	}
	return cannotServe || n.GetFull()
}
