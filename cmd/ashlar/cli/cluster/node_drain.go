package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func nodeDrainCommand(a *app.App) *cobra.Command {
	var wait bool
	cmd := nodeVerbCommand(a, "drain {N | --machine NAME}", "Move all copies off a node or a machine", func(ctx context.Context, c *admin.Client, n uint32) error {
		if now, err := report.FindNode(ctx, c, n); err != nil {
			return err
		} else if wait && (now.State == "draining" || now.State == "drained") {
			a.Screen.Notef("node %d is %s already", n, now.State)
			return waitDrained(ctx, a, c, n)
		} else if now.State == "draining" {
			return protocol.Errorf(protocol.PreconditionFailed, "node %d is draining already; `ashlar node drain %d --wait` waits until it is drained", n, n)
		} else if now.State == "drained" {
			return protocol.Errorf(protocol.PreconditionFailed, "node %d is drained already; `ashlar node remove %d` takes it out of the cluster", n, n)
		}
		change := &pb.NodeChange{Node: n, Kind: pb.NodeChange_DRAIN}
		if err := changeLayout(ctx, a, c, []*pb.NodeChange{change}, fmt.Sprintf("drain of node %d", n)); err != nil || !wait {
			return err
		}
		return waitDrained(ctx, a, c, n)
	})
	cmd.Long = "drain moves all copies off a node. Each copy is made on another node before it is deleted, and\n" +
		"clients can read from the drained node meanwhile. The node is drained when the metadata counts no\n" +
		"copy on it and it has no file left to delete. Then `ashlar node remove` removes it from the\n" +
		"cluster.\n\n" +
		"`ashlar node show` shows the progress of the drain and what it is waiting for.\n" +
		"`ashlar node cancel-drain` undoes the drain.\n\n" +
		"The folder of one of several disks of a blockserver drains only that disk, onto the node's others.\n" +
		"`ashlar disk list` shows the progress of that.\n\n" +
		"--machine drains all nodes of machines of `ashlar server`, and can be repeated. With --wait, it also\n" +
		"waits until the quorum does not need them. Then stop them, and run `ashlar node remove --machine`."
	cmd.Example = "  ashlar node drain 4 --wait\n  ashlar node remove 4\n  ashlar node drain --machine host4,host5 --wait"
	acceptDisks(a, cmd, func(ctx context.Context, d *oneDisk) error { return drainDisk(ctx, d, wait) })
	acceptMachines(cmd, "`names` or hosts of machines, as ashlar node list shows them", func(ctx context.Context, names []string) error {
		return drainMachines(ctx, a, names, wait)
	})
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the node is drained, and print the progress; also works for a drain that is already running")
	return cmd
}

func cancelDrain(ctx context.Context, a *app.App, c *admin.Client, n uint32) error {
	return changeLayout(ctx, a, c, []*pb.NodeChange{{Node: n, Kind: pb.NodeChange_CANCEL_DRAIN}}, fmt.Sprintf("the drain of node %d was canceled", n))
}

// waitDrained waits until the node has no copies left. It prints a line when something
// has changed.
func waitDrained(ctx context.Context, a *app.App, c *admin.Client, node uint32) error {
	last := ""
	for {
		n, err := report.FindNode(ctx, c, node)
		if err != nil {
			return err
		}
		if n.State != "draining" {
			if n.State != "drained" {
				return protocol.Errorf(protocol.Changed,
					"node %d is %s now, because somebody canceled the drain or removed the node; `ashlar layout history` shows the change", node, n.State)
			}
			a.Screen.Notef("node %d is drained: it holds no copy and has no pending delete; `ashlar node remove %[1]d` takes it out of the cluster", node)
			return nil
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
		if line != last {
			a.Screen.Notef("%s", line)
		}
		last = line
		if !sleep.For(ctx, time.Second) {
			a.Screen.Notef("the drain of node %d continues; `ashlar node drain %d --wait` waits for it again, and `ashlar node cancel-drain %d` cancels it",
				node, node, node)
			return ctx.Err()
		}
	}
}
