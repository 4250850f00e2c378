package cluster

import (
	"context"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/internal/cluster/decommission"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/pb"
)

// drainMachines drains all nodes of machines in one change of the layout. It can be repeated.
func drainMachines(ctx context.Context, a *app.App, names []string, wait bool) error {
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	operator := admin.New(c)
	all, err := operator.Nodes(ctx, false, true)
	if err != nil {
		return err
	}
	found, notes, err := giveup.FindNodes(names, all)
	if err != nil {
		return err
	}
	for _, note := range notes {
		a.Screen.Notef("%s", note)
	}
	var nodes []uint32
	var changes []*pb.NodeChange
	for _, n := range found {
		switch n.GetState() {
		case pb.NodeState_NODE_STATE_DRAINED:
		case pb.NodeState_NODE_STATE_DRAINING:
			nodes = append(nodes, n.GetNode())
		default:
			nodes, changes = append(nodes, n.GetNode()), append(changes, &pb.NodeChange{Node: n.GetNode(), Kind: pb.NodeChange_DRAIN})
		}
	}
	if len(changes) == 0 {
		a.Screen.Notef("no node is left to drain")
	} else if err := changeLayout(ctx, a, operator, changes, "drain of machines"); err != nil {
		return err
	}
	if !wait {
		return nil
	}
	for _, node := range nodes {
		if err := waitDrained(ctx, a, operator, node); err != nil {
			return err
		}
	}
	if err := waitVotesMoved(ctx, a, c); err != nil {
		return err
	}
	a.Screen.Notef("stop the drained machines, and then run `ashlar node remove --machine %s`", strings.Join(names, ","))
	return nil
}

// waitVotesMoved waits until the quorum does not need the drained machines.
func waitVotesMoved(ctx context.Context, a *app.App, c *client.Client) error {
	for said := false; ; said = true {
		status, err := c.Status(ctx)
		if err != nil {
			return err
		}
		left := decommission.Find(status).Leaving
		if len(left) == 0 {
			return nil
		}
		if !said {
			a.Screen.Notef("the votes of %s move to the other machines, which must run; `ashlar member list` shows them", strings.Join(left, " and "))
		}
		if !sleep.For(ctx, time.Second) {
			return ctx.Err()
		}
	}
}
