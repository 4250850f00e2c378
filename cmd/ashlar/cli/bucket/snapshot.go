package bucket

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// SnapshotCommand makes `ashlar snapshot`.
func SnapshotCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Take, list, restore and publish snapshots of a bucket",
		Long: "A snapshot keeps the objects of a bucket as they are at one point in time. It costs the same at any size,\n" +
			"and uses space only for objects that are deleted or overwritten later. ls, stat, get and cp read it\n" +
			"with --at. `ashlar bucket set --snapshots` takes and prunes snapshots on a schedule.",
	}
	cmd.AddCommand(
		snapshotCreateCommand(a), snapshotListCommand(a), snapshotRestoreCommand(a),
		snapshotPublishCommand(a), snapshotRemoveCommand(a),
	)
	return cmd
}

func snapshotCreateCommand(a *app.App) *cobra.Command {
	var at cmdutil.Moment
	cmd := &cobra.Command{
		Use:   "create BUCKET [NAME]",
		Short: "Take a snapshot",
		Long: "create takes a snapshot of the bucket, which stays until you delete it. NAME begins with a letter;\n" +
			"without it, the name has the date. With --at, it keeps an earlier moment.\n\n" + cmdutil.MomentHelp,
		Example: "  ashlar snapshot create docs before-cleanup\n  ashlar snapshot create docs before-the-bug --at 3h",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, bucket, name := cmd.Context(), cmdutil.BucketArgument(args), protocol.DatedSnapshotName("manual", time.Now())
			if len(args) == 2 {
				name = args[1]
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				v, err := at.ResolveVersion(ctx, a, c, bucket)
				if err != nil {
					return err
				}
				s, err := c.CreateSnapshot(ctx, bucket, name, client.At(v))
				if err != nil {
					return err
				}
				return printSnapshot(a, "created", bucket, s)
			})
		},
	}
	at.Bind(cmd, "keep the bucket")
	return cmd
}

func printSnapshot(a *app.App, did, bucket string, s client.Snapshot) error {
	return a.Screen.PrintLine(report.SnapshotOf(bucket, s), "%s snapshot %s of %s at version %s", did, s.Name, bucket, s.At)
}

func snapshotListCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list BUCKET",
		Short: "List the snapshots of a bucket",
		Long: "list shows the snapshots, the oldest first. Below them it shows the schedule, and how far back the\n" +
			"trash and the object versions let --at read any time. `ashlar du` shows the space that only snapshots\n" +
			"use, and `ashlar du --unique BUCKET --snapshot NAME` what deleting one would free.",
		Example: "  ashlar snapshot list docs",
		Args:    cobra.ExactArgs(1),
		RunE: cmdutil.OnBucket(a, func(ctx context.Context, c *client.Client, bucket string) error {
			return listSnapshots(ctx, a, c, bucket)
		}),
	}
}

func listSnapshots(ctx context.Context, a *app.App, c *client.Client, bucket string) error {
	past, err := c.Past(ctx, bucket)
	if err != nil {
		return err
	}
	if len(past.Snapshots) == 0 {
		// A key may have permission to read a bucket's history and nothing else.
		if err := app.CheckBucketExists(ctx, c, bucket); err != nil && !errors.Is(err, client.ErrUnauthorized) {
			return err
		}
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(report.PastOf(bucket, past))
	}
	rows := [][]string{{"SNAPSHOT", "VERSION", "CREATED", "BY", "PUBLISHED AS"}}
	for _, s := range past.Snapshots {
		by := "hand"
		if s.Scheduled {
			by = "schedule"
		} else if kind, _, isJob := protocol.ParsePrefixJobID(s.Name); isJob && kind == protocol.JobFork {
			by = "fork"
		}
		as := s.PublishedAs
		if s.IsWebsite {
			as = strings.TrimPrefix(as+", the website", ", ")
		}
		rows = append(rows, []string{s.Name, s.At.String(), text.Time(s.Created.Local()), by, cmp.Or(as, "-")})
	}
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	noteExportSnapshots(a, bucket, past.Snapshots)
	// A key may have permission to read a bucket's history but not its settings.
	if b, err := c.Bucket(ctx, bucket); err == nil && b.SnapshotSchedule.Every > 0 {
		a.Screen.Printf("schedule: %s\n", bucketsetting.ScheduleText(b.SnapshotSchedule))
	}
	if !past.HorizonTime.IsZero() {
		a.Screen.Printf("the trash covers every moment since %s (version %s)\n", text.Time(past.HorizonTime.Local()), past.Horizon)
	}
	if !past.VersionsSince.IsZero() {
		a.Screen.Printf("the object versions cover every second since %s\n", text.Time(past.VersionsSince.Local()))
	}
	return nil
}

func snapshotRemoveCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "rm BUCKET NAME...",
		Short: "Delete snapshots",
		Long: "rm deletes snapshots. You cannot undo this. Objects that only they have kept are deleted permanently, in\n" +
			"the background. rm refuses a snapshot that is published, or that a job reads.",
		Example: "  ashlar snapshot rm docs before-cleanup",
		Args:    cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				for _, name := range args[1:] {
					s, err := c.DeleteSnapshot(cmd.Context(), cmdutil.BucketArgument(args), name)
					if err == nil {
						err = printSnapshot(a, "deleted", cmdutil.BucketArgument(args), s)
					}
					if err != nil {
						return err
					}
				}
				return nil
			})
		},
	}
}

func snapshotPublishCommand(a *app.App) *cobra.Command {
	var policy string
	var acceptsWider bool
	cmd := &cobra.Command{
		Use:   "publish BUCKET NAME NEW-BUCKET",
		Short: "Show a snapshot as a read-only bucket",
		Long: "publish creates a read-only bucket that shows a snapshot, for S3 clients and all others. It copies\n" +
			"nothing. `ashlar bucket rm NEW-BUCKET` undoes this, and leaves the snapshot.\n\n" +
			"The new bucket has the owner, the public access block and the Deny statements of BUCKET, and the\n" +
			"statements of --policy. publish refuses if a key, user or role could read more in it than in BUCKET.",
		Example: "  ashlar snapshot publish docs monday docs-monday\n  aws s3 ls s3://docs-monday",
		Args:    cobra.ExactArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			change := client.BucketChange{Shows: client.SnapshotRef{Bucket: cmdutil.BucketArgument(args), Snapshot: args[1]}, AcceptWiderAccess: acceptsWider}
			if policy != "" || cmd.Flags().Changed("policy") {
				if err := parsePolicyFlag(policy, &change); err != nil {
					return protocol.Errorf(protocol.InvalidArgument, "--policy must be %w", err)
				}
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				b, err := c.CreateBucket(cmd.Context(), cmdutil.BucketArgument(args[2:]), change)
				if err != nil {
					return err
				}
				return printBucket(cmd.Context(), a, c, b, nil)
			})
		},
	}
	cmd.Flags().StringVar(&policy, "policy", "", "`file` with a policy for the new bucket, in S3's JSON")
	cmd.Flags().BoolVar(&acceptsWider, "accept-wider-access", false, "publish even if a key, user or role can read more in NEW-BUCKET than in BUCKET")
	cmdutil.RefuseSecondPolicy(cmd)
	return cmd
}
