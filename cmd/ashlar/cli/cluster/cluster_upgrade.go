package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/rollout"
	"github.com/ashlar/ashlar/internal/cluster/release"
	"github.com/ashlar/ashlar/protocol/pb"
)

func clusterUpgradeCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Finalize an upgrade, or keep the way back open",
		Long: "Until an upgrade is finalized, every server can go back to the previous release, and features that\n" +
			"need a new format are off. It is finalized by a command, or once all servers have run the new\n" +
			"release for a week. `ashlar status` says whether going back is still possible.",
	}
	add := func(name string, to pb.Upgrade_State, short, long string) {
		cmd.AddCommand(&cobra.Command{
			Use: name, Short: short, Long: long, Example: "  ashlar cluster upgrade " + name, Args: cobra.NoArgs,
			RunE: runWithClient(a, func(ctx context.Context, c *client.Client, _ []string) error { return setUpgrade(ctx, a, c, to) }),
		})
	}
	add("finalize", pb.Upgrade_FINALIZING, "Turn on the features of the new release, and give up the way back",
		"finalize raises the cluster's feature level, even if the upgrade is held. Afterwards, the servers\n"+
			"cannot go back to a release with a lower level. Every metaserver and blockserver must support the\n"+
			"new level and respond; otherwise nothing changes.")
	add("hold", pb.Upgrade_HELD, "Keep the upgrade from being finalized automatically",
		"hold keeps the way back open until you run finalize or resume. The hold survives restarts, and\n"+
			"going back and upgrading again.")
	add("resume", pb.Upgrade_PENDING, "End the hold, so that the upgrade is finalized in a week",
		"resume ends a hold. A new week begins as soon as all servers run the new release.")
	return cmd
}

func setUpgrade(ctx context.Context, a *app.App, c *client.Client, to pb.Upgrade_State) error {
	ans, err := admin.New(c).SetRedundancy(ctx, &pb.ClusterSetRequest{Upgrade: to})
	if err != nil {
		return err
	}
	status := &pb.ClusterStatus{Upgrade: ans.GetUpgrade()}
	if to == pb.Upgrade_FINALIZING {
		if status, err = rollout.AwaitFinalized(ctx, c); err != nil {
			return err
		}
	}
	line := report.UpgradeOf(status).Text()
	if to == pb.Upgrade_FINALIZING {
		line = "finalized; the servers cannot go back to a release before " + release.Previous(status.GetFeatureLevel())
	}
	return a.Screen.PrintResult(report.UpgradeOf(status), "%s\n", line)
}
