package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
)

// generationHelp is the help text for starting a new recovery generation. It explains the consequences that an operator
// accepts with --yes.
const generationHelp = "Run start-generation after the metadata was rolled back to an earlier state, for example from a\n" +
	"snapshot of the machines, and before clients write again. It starts a new generation of versions,\n" +
	"so that the cluster ignores versions from before:\n\n" +
	"- Uploads that are running start again.\n" +
	"- Every blockserver lists all its files. Until then clients can read its older copies, but the\n" +
	"  cluster does not count on them.\n" +
	"- Files that the metadata does not know are deleted. Objects without any copy are reported as\n" +
	"  lost.\n\n" +
	"This command does not bring back changes that were made after the earlier state. So it is refused\n" +
	"if a blockserver has a newer backup of the metadata, which `ashlar rebuild` restores. It is also\n" +
	"refused while a blockserver does not respond.\n\n" +
	"The command cannot be undone. If you run it although the metadata was not rolled back,\n" +
	"nothing is lost, but every blockserver has to list its files.\n\n" +
	"Nothing is deleted before you run `ashlar gc resume`: no file, no prefix, and nothing in the\n" +
	"trash."

func clusterStartGenerationCommand(a *app.App) *cobra.Command {
	var (
		named string
		yes   bool
		q     admin.StartGeneration
		met   uint32
	)
	cmd := &cobra.Command{
		Use:   "start-generation --yes",
		Short: "Tell the cluster that its metadata was rolled back",
		Long: generationHelp + "\n\n" +
			"The cluster notices that its metadata is too old when a blockserver has seen a newer version. It\n" +
			"then refuses all requests except stale reads and the status until you run this command. After\n" +
			"`ashlar metaserver --restore-from` you need not run it, because that starts a new generation\n" +
			"itself.\n\n" +
			"It is refused if servers of this cluster follow another leader: these metaservers are then a copy, or\n" +
			"were left behind by a recovery.",
		Example: "  ashlar cluster start-generation --yes",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !yes {
				return protocol.Errorf(protocol.InvalidArgument,
					"nothing was changed; read what this command does, and confirm it with --yes.\n\n%s", generationHelp)
			}
			q.IfMet = ifGiven(cmd, "if-met", met)
			return a.WithLeaderOf(cmd.Context(), named, func(ctx context.Context, c *admin.Client, addr string) error {
				return startGeneration(ctx, a, c, addr, q)
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "start the generation; this cannot be undone")
	cmd.Flags().Uint32Var(&q.Generation, "generation", 0, "`number` of the new generation, above every earlier one (default: the next)")
	cmd.Flags().Uint32Var(&met, "if-met", 0, "only if this `number` is the highest generation so far")
	cmd.Flags().BoolVar(&q.AcceptLoss, "accept-loss", false, "keep this metadata although a newer backup may exist, and lose what only that has")
	cmdutil.BindReplaceRunning(cmd.Flags(), &q.ReplaceRunningCluster)
	cmd.Flags().StringVar(&named, "admin", "", "admin `address` of any metaserver (default: found through --endpoints)")
	return cmd
}

func startGeneration(ctx context.Context, a *app.App, c *admin.Client, addr string, q admin.StartGeneration) error {
	g, err := c.StartGeneration(ctx, addr, q)
	if err != nil {
		return err
	}
	// The metadata cannot tell a client's change before the snapshot from one after the rollback.
	a.Screen.Notef("ashlar: warning: if clients have changed a bucket with versions or a trash since the rollback, Ashlar cannot tell " +
		"which period was lost. For a time in that period, `--at` and `ashlar snapshot restore` then use the state at its start")
	if a.Screen.JSON {
		return a.Screen.PrintJSON(g)
	}
	a.Screen.Printf("started generation %d; the highest before was %d\n", g.Generation, g.Met)
	a.Screen.Notef("`ashlar status` shows a node as suspect until it has listed its files")
	a.Screen.Notef("nothing is deleted before `ashlar gc resume`; look at `ashlar job list` first")
	return nil
}
