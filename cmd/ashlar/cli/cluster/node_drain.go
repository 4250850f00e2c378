package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
)

func nodeDrainCommand(a *app.App) *cobra.Command {
	var wait bool
	cmd := nodeVerbCommand(a, "drain {N | --machine NAME}", "Move all copies off a node or a machine", func(ctx context.Context, c *client.Client, n uint32) error {
		return fleet.DrainNode(ctx, a, admin.New(c), n, wait, nodePrinter{a})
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
	acceptDisks(a, cmd, func(ctx context.Context, a *app.App, d *fleet.Disk) error { return drainDisk(ctx, a, d, wait) })
	acceptMachines(cmd, "`names` or hosts of machines, as ashlar node list shows them", func(ctx context.Context, names []string) error {
		return a.WithClient(ctx, func(c *client.Client) error { return fleet.DrainMachines(ctx, a, c, names, wait, nodePrinter{a}) })
	})
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the node is drained, and print the progress; also works for a drain that is already running")
	return cmd
}
