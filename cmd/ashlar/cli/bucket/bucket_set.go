package bucket

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func bindBucketFlags(cmd *cobra.Command) {
	for _, s := range bucketsetting.All {
		if s.IsSwitch {
			cmd.Flags().Bool(s.Name, false, s.Help)
		} else {
			cmd.Flags().String(s.Name, "", s.Help)
		}
	}
	cmd.Flags().String("policy", "", "`file` with the bucket policy in S3's JSON, or none")
	cmdutil.RefuseSecondPolicy(cmd)
	cmd.Flags().Bool("accept-zone-loss", false, "allow an erasure code that does not survive the loss of a zone")
}

// parseBucketFlags reads the flags. An empty value on the command line is an error; an empty
// value from the environment or the configuration file is ignored.
func parseBucketFlags(a *app.App, cmd *cobra.Command, bucket string) (change client.BucketChange, err error) {
	parse := func(name string, add func(string, *client.BucketChange) error) error {
		flag := cmd.Flags().Lookup(name)
		if input := flag.Value.String(); input != flag.DefValue || config.IsGiven(cmd, name) {
			if err := add(input, &change); err != nil {
				return protocol.Errorf(protocol.InvalidArgument, "--%s must be %w", name, err)
			}
		}
		return nil
	}
	for _, s := range bucketsetting.All {
		if err := parse(s.Name, s.ParseFlag); err != nil {
			return change, err
		}
	}
	if err := parse("policy", parsePolicyFlag); err != nil {
		return change, err
	}
	warnOfBucketPolicy(a, bucket, change)
	change.AcceptZoneLoss, err = cmd.Flags().GetBool("accept-zone-loss")
	return change, err
}

func bucketSetCommand(a *app.App) *cobra.Command {
	var ifVersion string
	var acceptsNoUndo bool
	var redundancy cmdutil.RedundancyFlags
	cmd := &cobra.Command{
		Use:   "set BUCKET",
		Short: "Change the settings of a bucket",
		Long: "set changes the settings that you give and keeps the others.\n\n" +
			"--trash sets how long the bucket keeps objects that are deleted or overwritten from now on.\n" +
			"Objects that are already in the trash keep their date; `ashlar trash empty` deletes them earlier.\n" +
			"Without the trash, they can only be undeleted one by one, so off then needs --accept-no-undo.\n\n" +
			"--copies gives each block that many copies, on different blockservers. A block that several objects\n" +
			"share gets the highest number that any of them asks for.\n\n" +
			"--code 6+3 stores stripes of 6 data shards and 3 parity shards: 1.5 times their size, and any 3 nodes may\n" +
			"be lost. Without --code-writes, blocks are written as copies, and erasure coded after the time of\n" +
			"`ashlar gc set --code-after`. auto chooses the cheapest erasure code that is as safe as the copies.\n" +
			"off or --copies turns erasure coding off.\n\n" +
			"Both also convert the existing objects in place, with old versions, the trash and snapshots. set first\n" +
			"says what that takes or frees, and what the data will survive. It refuses what clearly does not fit, and\n" +
			"needs --accept-less-redundancy if the objects will survive fewer failures.\n\n" +
			"--code-writes on enables write-time stripes: gateways send each block of a large object once, with its\n" +
			"parity. Then no copies are written first, except for the ends of objects and small objects. With it,\n" +
			"auto prefers 2, 4 or 8 data blocks, which parts of 8 MiB fill.\n\n" +
			"--versioning enabled keeps every version of an object that is overwritten or deleted from now on;\n" +
			"`ashlar ls --versions` lists them. With suspended, existing versions stay and no more are kept.\n\n" +
			"--quota and --quota-objects limit the total that `ashlar du` shows, with noncurrent versions, the\n" +
			"trash and multipart uploads. Only growth is refused, so a quota may be below the current total.\n\n" +
			"--block-size overrides the cluster's block size for new objects. Larger blocks need less metadata,\n" +
			"but transfers need more memory. Only blocks of the same size are deduplicated.\n\n" +
			"--compression off saves CPU time on compressible data, and better saves space. Blocks that are\n" +
			"already stored are not compressed again.\n\n" +
			"--cut by-content uses content-defined chunking for new objects, also for S3 clients. An\n" +
			"archive or a dump then shares most blocks with its previous version, although its bytes have shifted. It\n" +
			"needs up to ten times the metadata. Content that the client compresses or encrypts gains nothing.\n\n" +
			"--lock lets object versions be locked; see `ashlar lock`. --retention locks every new version for\n" +
			"that time. In compliance mode nobody can delete it earlier, so try governance first.\n\n" +
			"--snapshots takes a snapshot now, and then at an interval. It keeps the newest ones (last), and the\n" +
			"first of each of the last hours, days and weeks, and deletes the others that it has taken. Without\n" +
			"every, the interval is the shortest of these periods. off leaves the snapshots that exist.\n\n" +
			"--website also takes redirect=https://HOST, or the JSON of `aws s3api put-bucket-website` with\n" +
			"routing rules. It makes nothing public: that takes a policy or ACLs. See `ashlar website`.\n\n" +
			"--owner gives the bucket to the keys of another owner. The former owner loses its access. Keys\n" +
			"of other owners that name the bucket need `ashlar key set KEY --rebind BUCKET`.",
		Example: "  ashlar bucket set docs --trash 7d\n  ashlar bucket set docs --trash off\n" +
			"  ashlar bucket set cache --copies 1 --dry-run\n  ashlar bucket set ledger --copies 5 --trash 30d\n  ashlar bucket set ledger --copies default\n" +
			"  ashlar bucket set photos --code 6+3\n  ashlar bucket set backups --code auto --code-writes on\n  ashlar bucket set dumps --cut by-content",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			change, err := parseBucketFlags(a, cmd, cmdutil.BucketArgument(args))
			if err != nil {
				return err
			}
			if change == (client.BucketChange{}) {
				return refuseNoChange()
			}
			conditions, err := cmdutil.AddVersion(nil, ifVersion, client.IfVersion)
			if err != nil {
				return err
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				if err := refuseUnknownBucket(cmd.Context(), c, cmdutil.BucketArgument(args)); err != nil {
					return err
				}
				err := redundancy.ShowPlan(a, func(hasConsent bool) (*pb.RedundancyPlan, error) {
					change.AcceptLessRedundancy = hasConsent
					return c.PlanRedundancy(cmd.Context(), cmdutil.BucketArgument(args), change)
				})
				if err != nil || redundancy.DryRun {
					return err
				}
				if !acceptsNoUndo {
					if err := refuseEndOfUndo(cmd.Context(), c, cmdutil.BucketArgument(args), change); err != nil {
						return err
					}
				}
				replaced := apply.ReadReplaced(cmd.Context(), c, cmdutil.BucketArgument(args), change)
				b, err := c.SetBucket(cmd.Context(), cmdutil.BucketArgument(args), change, conditions...)
				if err != nil {
					return err
				}
				for _, list := range replaced {
					cmdutil.NoteDropped(a, list.Noun, list.Before, list.After)
				}
				return printChangedBucket(cmd.Context(), a, c, b, change)
			})
		},
	}
	bindBucketFlags(cmd)
	redundancy.Bind(cmd)
	cmd.Flags().BoolVar(&acceptsNoUndo, "accept-no-undo", false, "turn off a trash that has objects, although that ends undo and restore from it")
	cmd.Flags().StringVar(&ifVersion, "if-version", "", "only if the settings still have this `version`, as bucket show prints it; 0.0 if it prints none")
	return cmd
}

// refuseUnknownBucket keeps settings from going to a mistyped name. An implicit bucket that was emptied is known by what
// it has left.
func refuseUnknownBucket(ctx context.Context, c *client.Client, bucket string) error {
	err := app.CheckBucketExists(ctx, c, bucket)
	kind := protocol.KindOf(err)
	if err != nil && kind != protocol.NotFound && kind != protocol.Unauthorized {
		return err
	}
	isAbsent, question := report.CheckAbsent(ctx, c, bucket)
	switch {
	case kind == protocol.NotFound:
	case !isAbsent: // The key may also change the settings without reading them.
		return nil
	case err == nil && !app.WasBucketDeleted(ctx, c, bucket):
		return nil
	}
	return protocol.Errorf(protocol.NotFound, "there is no bucket %s, and `ashlar bucket create` takes the same flags for a new one%s", bucket, question)
}

// refuseEndOfUndo refuses to turn off a trash that has objects.
func refuseEndOfUndo(ctx context.Context, c *client.Client, bucket string, change client.BucketChange) error {
	if change.TrashKeep == nil || *change.TrashKeep > 0 {
		return nil
	}
	b, err := c.Bucket(ctx, bucket)
	if err != nil || b.TrashKeep == 0 {
		return err
	}
	used, err := c.Usage(ctx, bucket)
	if err != nil || used.Trash.Objects == 0 {
		return err
	}
	return protocol.Errorf(protocol.PreconditionFailed,
		"the trash of bucket %s has %s; with the trash off, its objects can only be undeleted one by one, and the next overwrite, delete or change of tags ends `ashlar undo` and restores from it for good; to turn it off anyway, add --accept-no-undo",
		bucket, text.Count(uint64(used.Trash.Objects), "object"))
}

func refuseNoChange() error {
	var names []string
	for _, s := range bucketsetting.All {
		names = append(names, "--"+s.Name)
	}
	return protocol.Errorf(protocol.InvalidArgument, "nothing to change; give one of %s", strings.Join(append(names, "--policy"), ", "))
}
