package metaserver

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestClientsAreRelayedToNodesOnlyBetweenTwoZones(t *testing.T) {
	up := func(zone string) *record.Node {
		return &record.Node{Address: zone + ":7420", Zone: zone, State: pb.NodeState_NODE_STATE_UP}
	}
	removed := up("c")
	removed.State = pb.NodeState_NODE_STATE_REMOVED
	for name, c := range map[string]struct {
		nodes              []*record.Node
		to                 string
		client, metaserver bool
	}{
		"one zone":             {[]*record.Node{up("a")}, "a:7420", false, true},
		"two zones":            {[]*record.Node{up("a"), up("b")}, "a:7420", true, true},
		"three zones":          {[]*record.Node{up("a"), up("b"), up("c")}, "a:7420", false, true},
		"a removed third zone": {[]*record.Node{up("a"), up("b"), removed}, "a:7420", true, true},
		"to a removed node":    {[]*record.Node{up("a"), up("b"), removed}, "c:7420", false, false},
		"to a port of no node": {[]*record.Node{up("a"), up("b")}, "a:22", false, false},
	} {
		client, metaserver := mayRelayToNode(c.nodes, c.to, false), mayRelayToNode(c.nodes, c.to, true)
		if client != c.client || metaserver != c.metaserver {
			t.Errorf("%s: a client is relayed: %t, a metaserver: %t", name, client, metaserver)
		}
	}
}
