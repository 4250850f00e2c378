package cluster

import (
	"github.com/spf13/cobra"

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
