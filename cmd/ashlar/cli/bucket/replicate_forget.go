package bucket

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
)

func replicateForgetCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "forget BUCKET", Short: "Stop reporting a bucket of the source that has not arrived", Args: cobra.ExactArgs(1),
		Long: "forget removes the record of a bucket that `ashlar replicate status` shows as missing. It deletes no\n" +
			"data. Exclude the bucket from the replication first, or the next run records it again.",
		Example: "  ashlar replicate forget scratch",
		RunE: cmdutil.OnBucket(a, func(ctx context.Context, c *client.Client, bucket string) error {
			err := replicate.Forget(ctx, c, bucket)
			if err == nil {
				a.Screen.Notef("bucket %s is no longer reported as missing", bucket)
			}
			return err
		}),
	}
}
