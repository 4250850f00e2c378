package metaserver_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The leader's pings have not noticed the second failure yet, as after an election.
func TestARemovalCountsNoCopyOnANodeThatHasJustFailed(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*node){
		"it has ended":                 func(n *node) { n.isDead.Store(true) },
		"another node has its address": func(n *node) { n.successor.Store(9) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := startGroup(t, 1, func(c *metaserver.Config) { c.Timing.PingEvery = 500 * time.Millisecond })
			first, second, third := g.registerNode(), g.registerNode(), g.registerNode()
			b, claims := g.makeBlocks(5, first, second, third)
			g.mustCall(protocol.PathCommit, g.openSession().blocksCommit("some", b, claims), &pb.CommitAnswer{})
			third.isDead.Store(true)
			wait.Until(t, "the leader has noticed the first failure", func() bool {
				var list pb.NodeListAnswer
				g.mustCall(protocol.PathNodeList, &pb.NodeListRequest{}, &list)
				return !list.Nodes[third.number-1].Node.Reachable
			})
			remove := func() error {
				return g.callLeader(protocol.PathNodeRemove, &pb.NodeRemoveRequest{Node: third.number}, &pb.NodeRemoveAnswer{})
			}

			fail(second)
			err := remove()
			if protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(fmt.Sprint(err), "on the nodes that respond") {
				t.Fatalf("the removal would leave one readable copy, and returned %v", err)
			}

			second.isDead.Store(false)
			second.successor.Store(0)
			wait.Until(t, "the removal succeeds with two readable copies", func() bool { return remove() == nil })
		})
	}
}
