package server

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/apply"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// firstNodesTimeout allows for cached DNS responses. After it, the set-up warns of a code that does not fit.
const firstNodesTimeout, firstNodesPause = time.Minute, 500 * time.Millisecond

// awaitFirstNodes delays a set-up with an erasure code while the peers join. Otherwise the order of their starts would
// decide whether its buckets get the code or copies.
func (s *runningServer) awaitFirstNodes(ctx context.Context, c *client.Client) {
	if !s.wasNew || len(s.cfg.Machine.Peers) < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstNodesTimeout)
	defer cancel()
	if !s.lacksNodesForCode(ctx, c) {
		return
	}
	s.logger.Info("the set-up has an erasure code, and waits for the disks of the other machines", "at_most", firstNodesTimeout)
	for sleep.For(ctx, firstNodesPause) && s.lacksNodesForCode(ctx, c) {
	}
}

// lacksNodesForCode expects as many disks on each peer as on this machine. It leaves lasting errors to the set-up.
func (s *runningServer) lacksNodesForCode(ctx context.Context, c *client.Client) bool {
	plan, err := s.cfg.Setup.Plan(ctx, c)
	if err != nil {
		return protocol.KindOf(err) == protocol.Unavailable
	}
	status, err := c.Status(ctx)
	if err != nil {
		return protocol.KindOf(err) == protocol.Unavailable
	}
	lacking := len(s.cfg.Machine.Peers) * len(s.cfg.Machine.Disks)
	for _, n := range status.GetNodes() {
		if n.GetState() != pb.NodeState_NODE_STATE_JOINING {
			lacking--
		}
	}
	return slices.ContainsFunc(plan.Changes(), func(change apply.Change) bool {
		code, err := apply.ParseNewBuckets(change.New)
		return change.Setting == "code" && err == nil && (lacking > 0 || !apply.CodeFits(code, status))
	})
}
