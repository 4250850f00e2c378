package object

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/protocol"
)

// SyncCommand returns `ashlar sync`.
func SyncCommand(a *app.App) *cobra.Command {
	f := treeFlags{sync: true}
	cmd := &cobra.Command{
		Use:   "sync SOURCE TARGET",
		Short: "Mirror a folder or a prefix: copy what is new or has changed",
		Long: "sync copies what is new or has changed from a folder to the cluster, from the cluster to a folder, or\n" +
			"within the cluster. It compares size, time and mode, or with --checksum the bytes instead of the times.\n" +
			"It reads and writes times as rclone does. Begin a folder with \"/\", \"./\" or \"../\", or a name in the\n" +
			"cluster with \"ashlar://\". Within the cluster, both begin with \"ashlar://\", and no bytes move.\n\n" +
			"--delete then deletes what only TARGET has, except what the filters exclude. It does so only if\n" +
			"everything was copied, and never if SOURCE is missing. If SOURCE has no file to sync, such as a new\n" +
			"disk with only lost+found, nothing is deleted unless you add --force.\n\n" + cmdutil.FilterHelp,
		Example: "  ashlar sync ./photos ashlar://backup/photos --delete --dry-run\n" +
			"  ashlar sync ashlar://backup/photos ./photos --include '*.jpg' --bwlimit 10MiB\n" +
			"  ashlar sync ashlar://backup ashlar://archive --exclude /tmp/",
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.force && !f.deletes {
				return protocol.Errorf(protocol.InvalidArgument, "--force has an effect only with --delete; add --delete, or leave out --force")
			}
			if err := f.choice.Check(cmd, true); err != nil {
				return err
			}
			return f.runSync(cmd.Context(), a, args[0], args[1])
		},
	}
	f.bind(cmd, "")
	f.choice.Bind(cmd, "")
	cmd.Flags().BoolVar(&f.deletes, "delete", false, "delete what TARGET has and SOURCE lacks")
	cmd.Flags().BoolVar(&f.force, "force", false, "with --delete: delete even if SOURCE has no file to sync")
	cmdutil.BindRetry(cmd, a)
	cmdutil.BindBandwidth(cmd, a, &f.bytesPerSecond)
	return cmd
}

func (f *treeFlags) runSync(ctx context.Context, a *app.App, from, to string) error {
	// cp infers the direction from which paths exist. In sync, a missing folder would then reverse the direction.
	isExplicit := func(s string) bool {
		return location.IsLocal(s) || location.IsRemote(s) || strings.HasPrefix(s, "s3://")
	}
	if !isExplicit(from) && !isExplicit(to) {
		return protocol.Errorf(protocol.InvalidArgument, "sync does not guess which of %s and %s is in the cluster: begin that one with %s",
			protocol.Quote(from), protocol.Quote(to), location.Scheme)
	}
	way, err := location.FindWay(from, to, true, func(location.Object) (bool, error) { return true, nil })
	if err == nil && f.deletes && way != location.Down {
		err = guardGatewayBucket(to)
	}
	switch {
	case err != nil:
		return err
	case way == location.Up:
		return f.upload(ctx, a, from, to, "", nil)
	case way == location.Down:
		return f.download(ctx, a, from, to)
	}
	return f.copyWithin(ctx, a, from, to)
}
