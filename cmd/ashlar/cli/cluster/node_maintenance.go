package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
)

func nodeMaintenanceCommand(a *app.App) *cobra.Command {
	var end, risk bool
	cmd := nodeVerbCommand(a, "maintenance N", "Put a node into maintenance mode, or take it out", func(ctx context.Context, c *client.Client, n uint32) error {
		if err := admin.New(c).Maintain(ctx, n, end, risk); err != nil {
			return err
		}
		node, err := report.FindNode(ctx, admin.New(c), n)
		if err != nil {
			return err
		}
		return printNodes(a, []report.Node{node}, fleet.Folders{}.Complete(ctx, a, node))
	})
	cmd.Long = "maintenance tells the cluster that you are going to stop a node for a while. Clients then use this\n" +
		"node only if they have to, and the cluster does not re-replicate its blocks on other nodes.\n\n" +
		"maintenance is refused while `ashlar node may-stop` says no, as it does while another node is in\n" +
		"maintenance. Two operators cannot both get permission."
	cmd.Example = "  ashlar node maintenance 3\n  ashlar node maintenance 3 --end"
	cmd.Flags().BoolVar(&end, "end", false, "end the maintenance")
	cmd.Flags().BoolVar(&risk, "accept-risk", false, "begin the maintenance in spite of the risk")
	return cmd
}
