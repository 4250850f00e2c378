package fleet

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/cluster/decommission"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// DrainNode starts the drain of a node. With wait, it returns when the node is drained, also if the drain ran already.
func DrainNode(ctx context.Context, a *app.App, c *admin.Client, n uint32, wait bool, show Printer) error {
	now, err := report.FindNode(ctx, c, n)
	switch {
	case err != nil:
		return err
	case now.State != "draining" && now.State != "drained":
		err = ChangeLayout(ctx, a, c, []*pb.NodeChange{{Node: n, Kind: pb.NodeChange_DRAIN}}, fmt.Sprintf("drain of node %d", n), show)
	case wait:
		a.Screen.Notef("node %d is %s already", n, now.State)
	case now.State == "draining":
		return protocol.Errorf(protocol.PreconditionFailed, "node %d is draining already; `ashlar node drain %d --wait` waits until it is drained", n, n)
	default:
		return protocol.Errorf(protocol.PreconditionFailed, "node %d is drained already; `ashlar node remove %d` takes it out of the cluster", n, n)
	}
	if err != nil || !wait {
		return err
	}
	return waitDrained(ctx, a, c, n)
}

// DrainMachines drains all nodes of machines in one change of the layout. It can be repeated.
func DrainMachines(ctx context.Context, a *app.App, c *client.Client, names []string, wait bool, show Printer) error {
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
	} else if err := ChangeLayout(ctx, a, operator, changes, "drain of machines", show); err != nil {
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

// waitDrained waits until the node has no copies left.
func waitDrained(ctx context.Context, a *app.App, c *admin.Client, node uint32) error {
	ifStopped := fmt.Sprintf("the drain of node %d continues; `ashlar node drain %[1]d --wait` waits for it again, and `ashlar node cancel-drain %[1]d` cancels it", node)
	return a.Await(ctx, time.Second, ifStopped, func() (bool, string, error) {
		n, err := report.FindNode(ctx, c, node)
		switch {
		case err != nil:
			return true, "", err
		case n.State == "drained":
			a.Screen.Notef("node %d is drained: it holds no copy and has no pending delete; `ashlar node remove %[1]d` takes it out of the cluster", node)
			return true, "", nil
		case n.State != "draining":
			return true, "", protocol.Errorf(protocol.Changed,
				"node %d is %s now, because somebody canceled the drain or removed the node; `ashlar layout history` shows the change", node, n.State)
		}
		line := fmt.Sprintf("%d copies left, %d deletes pending", n.Copies, n.OwedDeletes)
		if jobs, err := c.Jobs(ctx, false); err == nil {
			for _, j := range report.JobsOf(jobs) {
				if j.Kind == "drain" && j.About == fmt.Sprintf("node %d", node) {
					line = j.ProgressText()
				}
			}
		}
		if n.WaitsFor != "" {
			line += "; waits for: " + n.WaitsFor
		}
		return false, line, nil
	})
}

// waitVotesMoved waits until the quorum does not need the drained machines.
func waitVotesMoved(ctx context.Context, a *app.App, c *client.Client) error {
	line := ""
	return a.Await(ctx, time.Second, "", func() (bool, string, error) {
		status, err := c.Status(ctx)
		if err != nil {
			return true, "", err
		}
		left := decommission.Find(status).Leaving
		line = cmp.Or(line, fmt.Sprintf("the votes of %s move to the other machines, which must run; `ashlar member list` shows them", strings.Join(left, " and ")))
		return len(left) == 0, line, nil
	})
}
