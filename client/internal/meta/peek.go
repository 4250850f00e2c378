package meta

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

// peekTimeout bounds the wait for one endpoint in PeekStatus.
const peekTimeout = 2 * time.Second

// PeekStatus returns the status from the first endpoint that knows a leader, or nil. It is for work
// in the background: it tries each endpoint once, and changes nothing for other requests.
func (g *Group) PeekStatus(ctx context.Context) *pb.ClusterStatus {
	var asked []string
	for addr := g.preferredEndpoint(); addr != "" && ctx.Err() == nil; addr = g.nextEndpoint(addr, asked) {
		asked = append(asked, addr)
		status, err := g.askStatus(ctx, addr, peekTimeout)
		if err == nil && slices.ContainsFunc(status.GetMembers(), (*pb.MetaMember).GetLeader) {
			return status
		}
	}
	return nil
}
