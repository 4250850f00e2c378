package health

import (
	"cmp"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Defaults of the settings that this package uses.
const (
	// DefaultDownAfter is how long a node may be unreachable before it counts as down. After DefaultAwayAfter its
	// blocks are re-replicated on other nodes.
	DefaultDownAfter = 30 * time.Second
	DefaultAwayAfter = 10 * time.Minute
)

// Sight is the health of one node, as this leader has observed it in its term.
type Sight struct {
	// Answers is true if the node responded to its last ping. A node that was not pinged yet counts as neither
	// responding nor unreachable.
	Answers bool
	// Silent is how long the node has not responded.
	Silent time.Duration
	// Flaps means that the node keeps coming back for seconds (flaps.go). The Loop sets it.
	Flaps bool
}

// View is the input of [Decide].
type View struct {
	// Nodes[i] is node i+1.
	Nodes    []*record.Node
	Settings *record.Settings
	See      func(protocol.NodeID) Sight
}

// DownAfter returns how long a node may be unreachable before it counts as down: the setting, or its default.
func DownAfter(s *record.Settings) time.Duration {
	return cmp.Or(time.Duration(s.GetDownAfterMs())*time.Millisecond, DefaultDownAfter)
}

// AwayAfter returns how long a node may be unreachable before its blocks are re-replicated on other nodes.
func AwayAfter(s *record.Settings) time.Duration {
	return max(cmp.Or(time.Duration(s.GetAwayAfterMs())*time.Millisecond, DefaultAwayAfter), DownAfter(s))
}

// Decide returns the commands that change the nodes' states, in the order of the nodes'
// numbers, with at most one command for each node.
func Decide(v View) (commands []*record.SetNodeState) {
	for i, n := range v.Nodes {
		if q := v.nextState(protocol.NodeID(i+1), n); q != nil {
			q.Node, q.IfState, q.IfIncarnation = uint32(i+1), n.State, n.Incarnation
			commands = append(commands, q)
		}
	}
	return commands
}

// nextState returns the command that changes one node's state; nil if the state stays.
func (v View) nextState(id protocol.NodeID, n *record.Node) *record.SetNodeState {
	seen := v.See(id)
	hasWaited := func(limit time.Duration) bool { return seen.Silent >= limit || seen.Flaps }
	switch n.State {
	case pb.NodeState_NODE_STATE_UP:
		if !seen.Answers && (hasWaited(DownAfter(v.Settings)) || v.hasSuccessor(id, n)) {
			return &record.SetNodeState{State: pb.NodeState_NODE_STATE_DOWN}
		}
	case pb.NodeState_NODE_STATE_DOWN:
		switch {
		case seen.Answers && seen.Flaps && n.Away && v.canRebuildElsewhere(id): // The repair goes on.
		case seen.Answers:
			return &record.SetNodeState{State: pb.NodeState_NODE_STATE_UP}
		case !n.Away && (hasWaited(AwayAfter(v.Settings)) && v.canRebuildElsewhere(id) || v.hasSuccessor(id, n)):
			return &record.SetNodeState{State: pb.NodeState_NODE_STATE_DOWN, Away: true}
		}
	case pb.NodeState_NODE_STATE_MAINTENANCE:
		if v.hasSuccessor(id, n) { // The log has no direct step to down.
			return &record.SetNodeState{State: pb.NodeState_NODE_STATE_UP}
		}
	case pb.NodeState_NODE_STATE_DRAINING:
		if n.Copies == 0 && n.OwedDeletes == 0 {
			return &record.SetNodeState{State: pb.NodeState_NODE_STATE_DRAINED}
		}
	}
	return nil
}

// PlanJoins returns the changes that add joining nodes to the layout, if the settings ask
// for automatic layout. It adds only nodes that respond, and at most as many as one change
// may have.
func PlanJoins(v View) (changes []*pb.NodeChange) {
	for i, n := range v.Nodes {
		if v.Settings.GetAutoLayout() && n.State == pb.NodeState_NODE_STATE_JOINING && v.See(protocol.NodeID(i+1)).Answers {
			changes = append(changes, &pb.NodeChange{Node: uint32(i + 1), Kind: pb.NodeChange_ADD})
		}
	}
	return changes[:min(len(changes), state.MaxLayoutChanges)]
}

// canRebuildElsewhere reports whether enough other nodes are up and respond to take new
// copies of this node's blocks.
func (v View) canRebuildElsewhere(id protocol.NodeID) bool {
	standing := 0
	for i, n := range v.Nodes {
		other := protocol.NodeID(i + 1)
		if other != id && n.State == pb.NodeState_NODE_STATE_UP && v.See(other).Answers {
			standing++
		}
	}
	return standing >= int(v.Settings.GetRedundancy())
}
