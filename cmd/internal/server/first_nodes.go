package server

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/pb"
)

// firstNodesTimeout allows for cached DNS responses. After it, the set-up warns of a code that does not fit.
const firstNodesTimeout, firstNodesPause = time.Minute, 500 * time.Millisecond

// awaitFirstNodes delays a set-up with an erasure code while the peers join. Otherwise the order of their starts would
// decide whether its buckets get the code or copies.
func (s *runningServer) awaitFirstNodes(ctx context.Context, c *client.Client) {
	if len(s.cfg.Machine.Peers) < 2 {
		return
	}
	lacksNodes := func(ctx context.Context) (lacks bool) {
		// The set-up reports an error that lasts.
		_ = AwaitCluster(ctx, s.logger, WaitingForCluster, func(ctx context.Context) (err error) {
			lacks, err = s.lacksNodesForCode(ctx, c)
			return err
		})
		return lacks
	}
	if !lacksNodes(ctx) {
		return
	}
	s.logger.Info("the set-up has an erasure code, and waits for the disks of the other machines", "at_most", firstNodesTimeout)
	ctx, cancel := context.WithTimeout(ctx, firstNodesTimeout)
	defer cancel()
	for sleep.For(ctx, firstNodesPause) && lacksNodes(ctx) {
	}
}

// lacksNodesForCode expects as many disks on each peer as on this machine.
func (s *runningServer) lacksNodesForCode(ctx context.Context, c *client.Client) (bool, error) {
	plan, err := s.setup().Plan(ctx, c)
	if err != nil {
		return false, err
	}
	changes := plan.Changes()
	// Other changes may be refused at every start, and must not delay each one.
	if !s.wasNew && !slices.ContainsFunc(changes, shapesNewBuckets) {
		return false, nil
	}
	status, err := c.Status(ctx)
	if err != nil {
		return false, err
	}
	lacking := len(s.cfg.Machine.Peers) * len(s.cfg.Machine.Disks)
	for _, n := range status.GetNodes() {
		if n.GetState() != pb.NodeState_NODE_STATE_JOINING {
			lacking--
		}
	}
	return slices.ContainsFunc(changes, func(change apply.Change) bool {
		code, err := apply.ParseNewBuckets(change.New)
		hasCode := change.Setting == "code" && err == nil && (code.GetAutoCode() || code.GetCode() != 0)
		return hasCode && (lacking > 0 || !apply.CodeFits(code, status))
	}), nil
}

// shapesNewBuckets reports whether a change creates a bucket, or chooses the code of those that clients will create.
func shapesNewBuckets(c apply.Change) bool {
	return c.Refused == "" && (c.Kind == "bucket" && c.Setting == "" || c.Kind == "cluster" && c.Setting == "code")
}
