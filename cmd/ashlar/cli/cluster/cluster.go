package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
)

// Command returns `ashlar cluster`.
func Command(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Set the replication factor, back up the metadata, and recover from a restore",
		Long: "cluster manages the cluster as a whole: the replication factor of blocks, and the metadata, which\n" +
			"holds names, references, and what may be deleted. The blocks themselves are on the blockservers.",
	}
	cmd.AddCommand(
		clusterSetCommand(a), clusterEncryptCommand(a), clusterBackupCommand(a), clusterDrillCommand(a), clusterUpgradeCommand(a),
		clusterRecoveryKeyCommand(a), clusterStartGenerationCommand(a), clusterBreakGlassCommand(a), clusterMakeAuthorityCommand(a),
	)
	return cmd
}

// runWithClient makes the RunE of a command that begins by opening a client.
func runWithClient(a *app.App, run func(ctx context.Context, c *client.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return a.WithClient(cmd.Context(), func(c *client.Client) error { return run(cmd.Context(), c, args) })
	}
}

// runWithAdmin is runWithClient for an operator's requests.
func runWithAdmin(a *app.App, run func(ctx context.Context, c *admin.Client, args []string) error) func(*cobra.Command, []string) error {
	return runWithClient(a, func(ctx context.Context, c *client.Client, args []string) error { return run(ctx, admin.New(c), args) })
}
