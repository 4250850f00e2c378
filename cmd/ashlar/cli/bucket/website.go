package bucket

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting/website"
	"github.com/ashlar/ashlar/protocol"
)

// WebsiteCommand makes `ashlar website`.
func WebsiteCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "website",
		Short: "Deploy and roll back the static website of a bucket",
		Long: "`ashlar bucket set --website` gives a bucket a website, and a server with --website-listen serves its\n" +
			"public objects. These commands serve the site from a snapshot, so it changes in one step. They\n" +
			"need the verbs configure and history.",
	}
	cmd.AddCommand(websitePublishCommand(a), websiteRollbackCommand(a))
	return cmd
}

func websitePublishCommand(a *app.App) *cobra.Command {
	var live bool
	cmd := &cobra.Command{
		Use:   "publish BUCKET [SNAPSHOT]",
		Short: "Serve a website from a snapshot",
		Long: "publish switches the website to a snapshot. Without SNAPSHOT, it takes a new one. When it returns,\n" +
			"every gateway serves the new site, and later uploads do not show until you publish again. The current\n" +
			"policy decides what is public, also for objects that were deleted since the snapshot.\n\n" +
			fmt.Sprintf("Its own snapshots are named %s-DATE. When it takes one, it keeps the %d before that for\n",
				website.DeploymentPrefix, protocol.MaxWebsiteRollbacks) +
			"`ashlar website rollback`, and the one that was published. It deletes the older ones, which needs\n" +
			"the verb purge. Snapshots with other names stay.",
		Example: "  ashlar website publish www\n  ashlar website publish www release-1.4\n  ashlar website publish www --live",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, bucket, name := cmd.Context(), cmdutil.BucketArgument(args), ""
			if len(args) == 2 {
				if name = args[1]; live {
					return protocol.Errorf(protocol.InvalidArgument, "name a snapshot or give --live, not both")
				}
				if err := protocol.CheckSnapshotName(name); err != nil {
					return err
				}
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				if name == "" && !live {
					return deployWebsite(ctx, a, c, bucket)
				}
				b, err := c.SetBucket(ctx, bucket, client.BucketChange{WebsiteSnapshot: &name})
				if err != nil {
					return err
				}
				return printSwitch(ctx, a, c, b)
			})
		},
	}
	cmd.Flags().BoolVar(&live, "live", false, "serve the current objects again, and no snapshot")
	return cmd
}

func deployWebsite(ctx context.Context, a *app.App, c *client.Client, bucket string) error {
	b, expired, err := website.Deploy(ctx, c, bucket)
	if err != nil {
		return err
	}
	if err := printSwitch(ctx, a, c, b); err != nil {
		return err
	}
	website.DeleteDeployments(ctx, c, bucket, expired, a.Screen.Notef)
	return nil
}

func websiteRollbackCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "rollback BUCKET",
		Short: "Serve a website from the snapshot that was published before",
		Long: fmt.Sprintf("rollback undoes the last `ashlar website publish`. Each run goes one snapshot further back, up to %d,\n"+
			"and skips deleted ones. The objects of the bucket stay as they are.", protocol.MaxWebsiteRollbacks),
		Example: "  ashlar website rollback www",
		Args:    cobra.ExactArgs(1),
		RunE: cmdutil.OnBucket(a, func(ctx context.Context, c *client.Client, bucket string) error {
			b, err := c.RollBackWebsite(ctx, bucket)
			if err != nil {
				return err
			}
			return printSwitch(ctx, a, c, b)
		}),
	}
}

// switchedWebsite is the JSON output of `ashlar website`. Snapshot is omitted if the site serves the bucket's current
// objects.
type switchedWebsite struct {
	Bucket   string `json:"bucket"`
	Snapshot string `json:"snapshot,omitempty"`
	URL      string `json:"url,omitempty"`
}

func printSwitch(ctx context.Context, a *app.App, c *client.Client, b client.Bucket) error {
	address, warning := report.LocateWebsite(ctx, c, b.Name)
	a.Screen.Warn(warning)
	out, source := switchedWebsite{b.Name, b.WebsiteSnapshot, address}, "its current objects"
	if b.WebsiteSnapshot != "" {
		source = "snapshot " + b.WebsiteSnapshot
	}
	if address == "" {
		return a.Screen.PrintLine(out, "the website of %s is set to %s", b.Name, source)
	}
	return a.Screen.PrintLine(out, "the website of %s is served from %s at %s", b.Name, source, address)
}
