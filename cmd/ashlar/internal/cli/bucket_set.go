package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/apply"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/config"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// bucketFlags are the flags of `ashlar bucket create` and `ashlar bucket set`.
var bucketFlags = []struct{ name, usage string }{
	{"trash", "keep deleted and overwritten objects for this `time`, as in 7d or 36h, or off"},
	{"copies", fmt.Sprintf("replication factor of new objects: a `number` of copies from 1 to %d, or default for that of the cluster", protocol.MaxRedundancy)},
	{"code", "erasure code of new and existing objects: data and parity blocks as `K+M`, such as 6+3, or auto, or off"},
	{"versioning", "keep old versions of objects: the `state` enabled, or suspended"},
	{"quota", "refuse writes that would make the bucket larger than this `limit`, a size as in 500GiB, or off"},
	{"quota-objects", "refuse writes that would give the bucket more than this `number` of objects, or off"},
	{"block-size", "cut new objects into blocks of this `length`, 128KiB to 8MiB, or default"},
	{"feed", "record the changes of objects for ashlar watch, and keep them for this `time`, as in 7d, or off"},
	{"snapshots", "take and prune snapshots by these `rules`, as in hourly=24,daily=7,weekly=4 or every=15m,last=8, or off"},
	{"owner", "`name` of the owner of the bucket"},
	{"policy", "`file` with the bucket policy in S3's JSON, or none"},
	{"lock", "turn on object lock, and with it versioning; neither can be turned off again"},
	{"retention", "default retention of new versions, as `MODE:TIME` in days or years: compliance:30d, governance:1y, or none"},
}

// parseBucketFlag returns an error that continues "--NAME must be".
func parseBucketFlag(name, text string, change *client.BucketChange) error {
	if name == "policy" {
		return parsePolicyFlag(text, change)
	}
	return apply.ParseBucketSetting(name, text, change)
}

func bindBucketFlags(cmd *cobra.Command) {
	for _, f := range bucketFlags {
		if f.name == "lock" {
			cmd.Flags().Bool(f.name, false, f.usage)
		} else {
			cmd.Flags().String(f.name, "", f.usage)
		}
	}
	refuseSecondPolicy(cmd)
	cmd.Flags().Bool("accept-zone-loss", false, "allow an erasure code that does not survive the loss of a zone")
}

// parseBucketFlags reads the flags. An empty value on the command line is an error; an empty
// value from the environment or the configuration file is ignored.
func parseBucketFlags(a *app.App, cmd *cobra.Command, bucket string) (change client.BucketChange, err error) {
	for _, f := range bucketFlags {
		flag := cmd.Flags().Lookup(f.name)
		if text := flag.Value.String(); text != flag.DefValue || config.IsGiven(cmd, f.name) {
			if err := parseBucketFlag(f.name, text, &change); err != nil {
				return change, protocol.Errorf(protocol.InvalidArgument, "--%s must be %w", f.name, err)
			}
		}
	}
	warnOfBucketPolicy(a, bucket, change)
	change.AcceptZoneLoss, err = cmd.Flags().GetBool("accept-zone-loss")
	return change, err
}

func bucketSetCommand(a *app.App) *cobra.Command {
	var ifVersion string
	cmd := &cobra.Command{
		Use:   "set BUCKET",
		Short: "Change the settings of a bucket",
		Long: "set changes the settings that you give and keeps the others.\n\n" +
			"--trash sets how long the bucket keeps objects that are deleted or overwritten from now on.\n" +
			"Objects that are already in the trash keep their date; `ashlar trash empty` deletes them earlier.\n\n" +
			"--copies applies to objects that are stored from now on: each of their blocks gets that many\n" +
			"copies, on different blockservers. Existing objects keep their replication factor until you run\n" +
			"`ashlar bucket renew`. A block that several objects share gets the highest number that any of them\n" +
			"asks for.\n\n" +
			"--code 6+3 stores each 6 blocks with 3 blocks of parity: 1.5 times their size, and any 3 nodes may\n" +
			"be lost. Blocks are written as copies, and erasure coded after the time of `ashlar gc set --code-after`. auto\n" +
			"chooses the cheapest erasure code that is as safe as the copies. The cluster converts the existing\n" +
			"objects too, in the background; `ashlar status` shows the progress. off or --copies turns\n" +
			"erasure coding off, and replicates them again.\n\n" +
			"--versioning enabled keeps every version of an object that is overwritten or deleted from now on;\n" +
			"`ashlar ls --versions` lists them. With suspended, existing versions stay and no more are kept.\n\n" +
			"--quota and --quota-objects limit the total that `ashlar du` shows, with noncurrent versions, the\n" +
			"trash and multipart uploads. Only growth is refused, so a quota may be below the current total.\n\n" +
			"--block-size 8MiB needs an eighth of the metadata for large objects that are stored from now on. But\n" +
			"a read of a small range then fetches up to that much, and transfers need more memory. 128KiB makes\n" +
			"small ranges faster, as Parquet readers ask for them, and needs eight times the metadata.\n\n" +
			"--lock lets object versions be locked; see `ashlar lock`. --retention locks every new version for\n" +
			"that time. In compliance mode nobody can delete it earlier, so try governance first.\n\n" +
			"--snapshots takes a snapshot now, and then at an interval. It keeps the newest ones (last), and the\n" +
			"first of each of the last hours, days and weeks, and deletes the others that it has taken. Without\n" +
			"every, the interval is the shortest of these periods. off leaves the snapshots that exist.\n\n" +
			"--owner gives the bucket to the keys of another owner. Its access control lists stay as they are.",
		Example: "  ashlar bucket set docs --trash 7d\n  ashlar bucket set docs --trash off\n" +
			"  ashlar bucket set cache --copies 1\n  ashlar bucket set ledger --copies 5 --trash 30d\n  ashlar bucket set ledger --copies default\n" +
			"  ashlar bucket set photos --code 6+3",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			change, err := parseBucketFlags(a, cmd, bucketArgument(args))
			if err != nil {
				return err
			}
			if change == (client.BucketChange{}) {
				return refuseNoChange()
			}
			var expected *client.Version
			if ifVersion != "" {
				expected = new(client.Version)
				if *expected, err = protocol.ParseVersion(ifVersion); err != nil {
					return err
				}
			}
			return withClient(cmd, a, func(c *client.Client) error {
				b, err := setAdopting(cmd.Context(), a, c, bucketArgument(args), change, expected)
				if err != nil {
					return err
				}
				return printChangedBucket(cmd.Context(), a, c, b, change)
			})
		},
	}
	bindBucketFlags(cmd)
	cmd.Flags().StringVar(&ifVersion, "if-version", "", "only if the settings still have this `version`, as bucket show prints it; 0.0 if it prints none")
	return cmd
}

// setAdopting changes a bucket, if its settings have the expected version or none is expected. An adoption gives them a
// new version, which counts as the expected one if they are still the same.
func setAdopting(ctx context.Context, a *app.App, c *client.Client, bucket string, change client.BucketChange, expected *client.Version) (b client.Bucket, err error) {
	var unadopted client.Bucket
	err = adopting(ctx, a, c, bucket, func() (err error) {
		if expected == nil {
			b, err = c.SetBucket(ctx, bucket, change)
			return err
		}
		if unadopted.Name != "" {
			adopted, err := c.Bucket(ctx, bucket, client.WithSettings(pb.SettingKind_SETTING_KIND_POLICY))
			if err != nil {
				return err
			}
			if isOnlyAdopted(unadopted, adopted) {
				expected = &adopted.Version
			}
		}
		var refusal error
		if b, refusal = c.SetBucket(ctx, bucket, change, client.IfVersion(*expected)); !errors.Is(refusal, client.ErrNotAdopted) {
			return refusal
		}
		if unadopted, err = c.Bucket(ctx, bucket); err == nil && unadopted.Version != *expected {
			err = protocol.Errorf(protocol.Changed, "the bucket's settings are at version %s, not %s", unadopted.Version, *expected)
		}
		return cmp.Or(err, refusal)
	})
	return b, err
}

// isOnlyAdopted reports whether nothing but an adoption lies between two states of a bucket. after has its policy, if any.
func isOnlyAdopted(before, after client.Bucket) bool {
	_, hasPolicy := after.Setting(pb.SettingKind_SETTING_KIND_POLICY)
	before.State, before.Version, before.AdoptionCursor, before.Settings = after.State, after.Version, after.AdoptionCursor, after.Settings
	if before.CreatedAt = after.CreatedAt; before.Created.IsZero() {
		before.Created = after.Created
	}
	return before == after && !hasPolicy
}

func refuseNoChange() error {
	names := make([]string, len(bucketFlags))
	for i, f := range bucketFlags {
		names[i] = "--" + f.name
	}
	return protocol.Errorf(protocol.InvalidArgument, "nothing to change; give one of %s", strings.Join(names, ", "))
}
