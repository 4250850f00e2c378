package report

import (
	"context"
	"fmt"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol/pb"
)

// WarnOfFewNodes returns a warning if there are fewer blockservers than copies, or else "". It ignores errors,
// because the setting is stored already.
func WarnOfFewNodes(ctx context.Context, c *client.Client, copies int) string {
	s, err := c.Status(ctx)
	nodes := 0
	for _, n := range s.GetNodes() {
		switch n.GetState() {
		case pb.NodeState_NODE_STATE_JOINING, pb.NodeState_NODE_STATE_DRAINING, pb.NodeState_NODE_STATE_DRAINED, pb.NodeState_NODE_STATE_REMOVED:
		default:
			nodes++
		}
	}
	if err != nil || nodes >= copies {
		return ""
	}
	return fmt.Sprintf("%d copies need %d blockservers, and there are %d; the missing copies are made when more join", copies, copies, nodes)
}
