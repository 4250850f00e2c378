package bucket

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/estimate"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// DuCommand makes `ashlar du`.
func DuCommand(a *app.App) *cobra.Command {
	var unique bool
	var snapshot string
	var depth int
	cmd := &cobra.Command{
		Use:   "du [BUCKET[/PREFIX]]",
		Short: "Show the usage of buckets, and the sizes of folders",
		Long: "du shows the usage of each bucket, or a breakdown of the usage of one bucket. The numbers are\n" +
			"exact, and take constant time for a bucket of any size. They are the sizes of the objects, before\n" +
			"deduplication, compression and replication; `ashlar status` shows the space on the disks.\n\n" +
			"With a PREFIX, du lists the current objects whose names begin with it, and adds them up.\n" +
			"With --depth, it also shows their folders, the largest first. Each includes its subfolders.\n\n" +
			"With --unique, du shows what deleting a bucket, a prefix or a snapshot would free: the space on the\n" +
			"disks that nothing else uses, after compression and with copies or parity. It scans the metadata of\n" +
			"the objects. Above " + strconv.Itoa(estimate.MaxExactBlocks) + " blocks it samples, and prints margins of error. Only operators may use it.",
		Example: "  ashlar du\n  ashlar du docs\n  ashlar du --depth 1 docs\n  ashlar du docs/2024/\n" +
			"  ashlar du --unique docs\n  ashlar du --unique docs --snapshot monday",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if cmd.Flags().Changed("snapshot") && (!unique || snapshot == "") {
				return protocol.Errorf(protocol.InvalidArgument, "--snapshot needs a name and --unique, as in `ashlar du --unique docs --snapshot monday`")
			}
			if len(args) == 0 && unique {
				return protocol.Errorf(protocol.InvalidArgument, "--unique needs a bucket, as in `ashlar du --unique docs`; `ashlar du` lists them")
			}
			hasDepth := cmd.Flags().Changed("depth")
			switch {
			case hasDepth && unique:
				return protocol.Errorf(protocol.InvalidArgument, "--unique examines one prefix, and takes no --depth; name the folder, as in `ashlar du --unique docs/2024/`")
			case hasDepth && len(args) == 0:
				return protocol.Errorf(protocol.InvalidArgument, "--depth needs a bucket, as in `ashlar du --depth 1 docs`; `ashlar du` lists them")
			case len(args) == 0:
				return cmdutil.WithClient(cmd, a, func(c *client.Client) error { return listUsage(ctx, a, c) })
			}
			o, err := location.ParsePrefix(args[0])
			if err != nil {
				return err
			}
			if snapshot != "" && o.Key != "" {
				return protocol.Errorf(protocol.InvalidArgument, "a snapshot can only be deleted whole; leave out the prefix %s", protocol.Quote(o.Key))
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				if unique {
					return showUnique(ctx, a, c, estimate.Scope{Bucket: o.Bucket, Prefix: o.Key, Snapshot: snapshot})
				}
				if o.Key != "" || hasDepth {
					return showFolders(ctx, a, c, o, depth)
				}
				return showUsage(ctx, a, c, o.Bucket)
			})
		},
	}
	cmd.Flags().IntVarP(&depth, "depth", "d", 0, "list the folders by size, down to this `number` of levels")
	cmd.Flags().BoolVar(&unique, "unique", false, "show the space on the disks that deleting would free")
	cmd.Flags().StringVar(&snapshot, "snapshot", "", "with --unique: examine the snapshot of this `name`")
	return cmd
}

func listUsage(ctx context.Context, a *app.App, c *client.Client) error {
	rows, counting := [][]string{{"BUCKET", "OBJECTS", "SIZE", "CURRENT", "NONCURRENT", "TRASH", "SNAPSHOTS", "UPLOADS", "QUOTA"}}, false
	for u, err := range c.ListUsage(ctx) {
		if err == nil && a.Screen.JSON {
			err = a.Screen.PrintJSONLine(report.UsageOf(u))
		}
		if err != nil {
			return err
		}
		counting = counting || u.Counting
		rows = append(rows, []string{
			u.Bucket, strconv.FormatInt(u.Total.Objects, 10), sizeOf(u.Total), sizeOf(u.Current), sizeOf(u.Noncurrent),
			sizeOf(u.Trash), sizeOf(u.Snapshots), sizeOf(u.Uploads), usedQuotaText(u),
		})
	}
	if a.Screen.JSON {
		return nil
	}
	return printUsageTable(a, rows, counting)
}

func showUsage(ctx context.Context, a *app.App, c *client.Client, bucket string) error {
	u, err := c.Usage(ctx, bucket)
	if err == nil && u.Total == (client.Amount{}) {
		err = app.CheckBucketExists(ctx, c, bucket)
	}
	if err != nil {
		return err
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(report.UsageOf(u))
	}
	rows := [][]string{{"KIND", "OBJECTS", "SIZE"}}
	add := func(kind string, x client.Amount) {
		rows = append(rows, []string{kind, strconv.FormatInt(x.Objects, 10), sizeOf(x)})
	}
	add("current objects", u.Current)
	add("noncurrent versions", u.Noncurrent)
	add("trash", u.Trash)
	if u.Snapshots.Objects > 0 {
		add("only in snapshots", u.Snapshots)
	}
	add("multipart uploads", u.Uploads)
	add("total", u.Total)
	if u.Quota != (client.Amount{}) {
		objects, size := "no limit", "no limit"
		if u.Quota.Objects > 0 {
			objects = bucketsetting.ObjectQuotaText(u.Quota.Objects)
		}
		if u.Quota.Bytes > 0 {
			size = report.QuotaText(u.Quota.Bytes)
		}
		rows = append(rows, []string{"quota", objects, size})
	}
	if u.DeleteMarkers > 0 {
		add("delete markers (not in the total)", client.Amount{Objects: u.DeleteMarkers})
	}
	if u.Puts.Objects > 0 {
		add("running puts (not in the total)", u.Puts)
	}
	err = printUsageTable(a, rows, u.Counting)
	if err == nil && u.Current.Objects > 0 {
		a.Screen.Notef("ashlar: `%s` lists the folders by size", formatDu(bucket, "--depth", "1"))
	}
	return err
}

func printUsageTable(a *app.App, rows [][]string, counting bool) error {
	if counting {
		a.Screen.Notef("ashlar: the cluster is still moving objects in from MinIO, or counting those from before its upgrade, so these numbers are too low")
	}
	return a.Screen.PrintTable(rows)
}

// warnIfOverQuota warns if the bucket already exceeds its new quota. It ignores errors, because the quota has been
// stored by then.
func warnIfOverQuota(ctx context.Context, a *app.App, c *client.Client, bucket string) {
	if u, err := c.Usage(ctx, bucket); err == nil && usedShare(u) > 1 {
		a.Screen.Notef("ashlar: warning: the bucket is above its quota already, with %s; nothing is deleted, and it cannot grow", usageText(u))
	}
}

func sizeOf(x client.Amount) string { return text.Size(uint64(x.Bytes)) }

func usageText(u client.Usage) string {
	line := sizeOf(u.Total) + " in " + text.Count(uint64(u.Total.Objects), "object")
	if u.Counting {
		line += " so far (still counting)"
	}
	return line
}

func quotaText(quota client.Amount) string {
	var limits []string
	if quota.Bytes > 0 {
		limits = append(limits, report.QuotaText(quota.Bytes))
	}
	if quota.Objects > 0 {
		limits = append(limits, text.Count(uint64(quota.Objects), "object"))
	}
	return strings.Join(limits, ", ")
}

func usedQuotaText(u client.Usage) string {
	if u.Quota == (client.Amount{}) {
		return "-"
	}
	return fmt.Sprintf("%d%% of %s", int64(100*usedShare(u)), quotaText(u.Quota))
}

// usedShare returns the fraction of its quota that a bucket uses. With both a byte quota and an object quota, it
// returns the larger fraction.
func usedShare(u client.Usage) (share float64) {
	if u.Quota.Bytes > 0 {
		share = float64(u.Total.Bytes) / float64(u.Quota.Bytes)
	}
	if u.Quota.Objects > 0 {
		share = max(share, float64(u.Total.Objects)/float64(u.Quota.Objects))
	}
	return share
}
