package cli

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/inventory"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func gcResumeCommand(a *app.App) *cobra.Command {
	var withoutSalvage bool
	cmd := &cobra.Command{
		Use: "resume", Example: "  ashlar gc resume", Short: "Continue after a pause, or after a restore of metadata", Args: cobra.NoArgs,
		Long: "resume continues garbage collection after a pause. Restoring metadata also pauses it, and\n" +
			"other work: jobs on prefixes that were running when the backup was made, lifecycle rules, and the\n" +
			"emptying of the trash.\n\n" +
			"After a restore, first look at this work with `ashlar job list` and `ashlar ls --deleted`, and\n" +
			"cancel what should not continue. The leader then backs the metadata up before it deletes anything.\n\n" +
			"resume is refused while `ashlar salvage` could bring a lost block back. If blocks may be lost, it\n" +
			"lists the files of all blockservers to find that out.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !withoutSalvage {
				if err := withClient(cmd, a, func(c *client.Client) error { return checkNothingToSalvage(cmd.Context(), a, c) }); err != nil {
					return err
				}
			}
			return changeWorkSettings(cmd.Context(), a, &pb.WorkSetRequest{Resume: reclamation | 1<<pausedNames})
		},
	}
	cmd.Flags().BoolVar(&withoutSalvage, "without-salvage", false, "resume even if that deletes the only parity of lost blocks")
	return cmd
}

// checkNothingToSalvage refuses if garbage collection may delete parity that a lost block needs.
func checkNothingToSalvage(ctx context.Context, a *app.App, c *client.Client) error {
	status, err := c.Status(ctx)
	if err != nil || status.GetPausedClasses()&(1<<pausedNames) == 0 || !mayLackBlocks(status) {
		return err
	}
	var silent []uint32
	leftOut := func(node uint32, _ error) { silent = append(silent, node) }
	return visitGaps(ctx, a, c, status, leftOut, func(gap inventory.Gap) error {
		switch {
		case gap.Fate == inventory.Salvageable:
			return protocol.Errorf(protocol.PreconditionFailed, "block %s has no copy, and the parity that has it may be deleted; run `ashlar salvage` first", gap.Hash.Short())
		case gap.Fate == inventory.Lost && len(silent) > 0 && len(status.GetCodes()) > 0:
			return protocol.Errorf(protocol.PreconditionFailed, "block %s has no copy, and the nodes %v, which may have its stripe, do not answer; start them, or add --without-salvage if they are gone", gap.Hash.Short(), silent)
		}
		return nil
	})
}

// mayLackBlocks reports whether a used block may have no file. The counters do not show that while a node is suspect
// or silent, because its copies are still counted.
func mayLackBlocks(status *pb.ClusterStatus) bool {
	someAtZero := func(counts []uint64) bool { return len(counts) > 0 && counts[0] > 0 }
	n := status.GetCounters()
	return someAtZero(n.GetReferencedByCopies()) || someAtZero(n.GetStripesByStrength()) ||
		slices.ContainsFunc(status.GetNodes(), func(node *pb.BlockNode) bool { return node.GetSuspect() || !node.GetReachable() })
}
