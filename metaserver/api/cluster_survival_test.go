package api

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A leader that was elected after a removal would otherwise delay every health check.
func TestNoFirstPingOfARemovedNodeIsAwaited(t *testing.T) {
	neverAsked := func(protocol.NodeID) dispatch.Sighting { return dispatch.Sighting{Reachable: true} }
	a := &API{cfg: Config{Observed: neverAsked}}
	for state, want := range map[pb.NodeState]bool{pb.NodeState_NODE_STATE_UP: true, pb.NodeState_NODE_STATE_REMOVED: false} {
		if got := a.isFirstPingDue(&pb.BlockNode{Node: 1, State: state}); got != want {
			t.Errorf("the first ping of a node in the state %v is due: %v", state, got)
		}
	}
}
