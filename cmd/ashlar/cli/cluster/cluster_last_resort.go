package cluster

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

const breakGlassHelp = "While a bucket has object lock, the cluster refuses operations that could destroy the blocks of locked\n" +
	"versions. last-resort turns on break-glass mode, which allows them for an hour:\n\n" +
	"- a lower replication factor or write quorum, also by draining or removing nodes\n" +
	"- `ashlar node remove --accept-loss` and `ashlar disk forget --accept-loss`\n" +
	"- `ashlar gc resume` after a restore, which deletes the blocks of all versions that the backup lacks\n\n" +
	"It lifts no lock of an object, and the audit log records it."

func clusterBreakGlassCommand(a *app.App) *cobra.Command {
	var (
		dir      string
		yes, end bool
		keys     cmdutil.KeyFlags
	)
	cmd := &cobra.Command{
		Use:   "last-resort --dir DIR --yes",
		Short: "Break-glass mode: allow changes that endanger locked objects for one hour",
		Long: breakGlassHelp + "\n\n" +
			"An operator's login is not enough. Run it on the machine of a metaserver, and name the folder of\n" +
			"that server. With a CA that you manage, give the metaserver's certificate with --tls-cert instead.",
		Example: "  ashlar cluster last-resort --dir /srv/disk1/meta --yes\n  ashlar cluster last-resort --dir /srv/disk1/meta --end",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !yes && !end {
				return protocol.Errorf(protocol.InvalidArgument,
					"nothing was changed; read what this command does, and confirm it with --yes.\n\n%s", breakGlassHelp)
			}
			if dir != "" {
				loaded, err := keys.Load(cmd.Context(), a)
				if err != nil {
					return err
				}
				if a.TLS, err = (metaserver.Folder{Dir: dir, Keys: loaded}).Certificate(); err != nil {
					return err
				}
				if _, err := os.Stat(a.TLS.Cert); err != nil {
					return protocol.Errorf(protocol.InvalidArgument,
						"--dir has no readable certificate; name the folder of a metaserver that uses the cluster's own CA, and run this as its user: %w", err)
				}
			}
			err := cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, c *admin.Client) error { return c.LastResort(ctx, end) })
			switch {
			case protocol.KindOf(err) == protocol.Unauthorized && dir == "":
				return protocol.Errorf(protocol.Unauthorized, "last-resort needs the certificate of a metaserver; run it on the machine of one, with --dir")
			case err != nil:
				return err
			case end:
				a.Screen.Notef("turned off break-glass mode; locked objects are fully protected again")
			default:
				a.Screen.Notef("turned on break-glass mode for one hour; --end turns it off earlier")
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "`folder` of a metaserver on this machine")
	cmd.Flags().BoolVar(&yes, "yes", false, "turn on break-glass mode for one hour")
	cmd.Flags().BoolVar(&end, "end", false, "turn it off now")
	keys.Add(cmd)
	return cmd
}
