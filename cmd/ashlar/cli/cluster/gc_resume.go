package cluster

import (
	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

func gcResumeCommand(a *app.App) *cobra.Command {
	var withoutSalvage bool
	cmd := &cobra.Command{
		Use: "resume", Example: "  ashlar gc resume", Short: "Continue after a pause, or after a restore of metadata", Args: cobra.NoArgs,
		Long: "resume continues garbage collection after a pause. Restoring metadata also pauses it, and\n" +
			"other work: prefix jobs that were running when the backup was made, lifecycle rules, and the\n" +
			"emptying of the trash.\n\n" +
			"After a restore, first look at this work with `ashlar job list` and `ashlar ls --deleted`, and\n" +
			"cancel what should not continue. The leader then backs the metadata up before it deletes anything.\n\n" +
			"It also deletes parity that the backup does not know. So resume is refused while a block needs\n" +
			"such parity: it has no copy, and `ashlar salvage` can reconstruct it, or repair has not yet made its\n" +
			"second copy. If blocks may lack copies, resume lists the files of all blockservers to find that out.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !withoutSalvage {
				if err := checkParityMayGo(cmd, a); err != nil {
					return err
				}
			}
			return cmdutil.ChangeWorkSettings(cmd.Context(), a, &pb.WorkSetRequest{Resume: reclamation | 1<<state.PausedNames})
		},
	}
	cmd.Flags().BoolVar(&withoutSalvage, "without-salvage", false, "resume even if that deletes parity that blocks still need")
	return cmd
}

func checkParityMayGo(cmd *cobra.Command, a *app.App) error {
	return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
		return inventory.CheckParityMayGo(cmd.Context(), a, c, func() { fleet.NoteAtStake(cmd.Context(), a, c) })
	})
}
