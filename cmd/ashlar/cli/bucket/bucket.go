package bucket

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Command returns `ashlar bucket`.
func Command(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bucket",
		Short: "Create, list, change and delete buckets",
		Long: "A bucket is a group of objects. A bucket that you create exists until you delete it. Storing an\n" +
			"object also makes its bucket, which then exists as long as it has objects. Its trash\n" +
			"and its replication factor stay when it is gone.",
	}
	cmd.AddCommand(
		bucketCreateCommand(a), bucketListCommand(a), bucketShowCommand(a), bucketSetCommand(a),
		bucketForkCommand(a), bucketPolicyCommand(a), bucketRemoveCommand(a),
	)
	return cmd
}

func bucketCreateCommand(a *app.App) *cobra.Command {
	var redundancy cmdutil.RedundancyFlags
	cmd := &cobra.Command{
		Use:   "create BUCKET",
		Short: "Create a bucket",
		Long: "create makes a bucket that exists even without objects. It takes the settings of\n" +
			"`ashlar bucket set`. It fails if the bucket exists.",
		Example: "  ashlar bucket create docs\n  ashlar bucket create ledger --owner finance --trash 30d",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			change, err := parseBucketFlags(a, cmd, cmdutil.BucketArgument(args))
			if err != nil {
				return err
			}
			if r := change.DefaultRetention; r != nil && *r != (client.DefaultRetention{}) && !change.ObjectLock {
				return protocol.Errorf(protocol.InvalidArgument, "--retention works only with object lock; add --lock")
			}
			change.AcceptLessRedundancy = redundancy.HasConsent
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				b, err := c.CreateBucket(cmd.Context(), cmdutil.BucketArgument(args), change)
				if err != nil {
					return err
				}
				if b.Code == 0 && b.Redundancy == 0 && change.Code == nil {
					a.Screen.Warn(report.WarnOfNewBuckets(cmd.Context(), c))
				}
				return printChangedBucket(cmd.Context(), a, c, b, change)
			})
		},
	}
	bindBucketFlags(cmd)
	redundancy.BindConsent(cmd) // The trash of a deleted bucket with this name is converted too.
	return cmd
}

func bucketRemoveCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "rm BUCKET",
		Short: "Delete an empty bucket",
		Long: "rm deletes a bucket with its owner, its S3 settings and its unfinished multipart uploads. It fails\n" +
			"if the bucket has objects.\n\n" +
			"While its trash has objects, `ashlar snapshot restore` brings the bucket back. A new bucket of the same\n" +
			"name gets none of these objects. It does get --trash, --copies, --code and the quotas.",
		Example: "  ashlar rm -r docs/\n  ashlar bucket rm docs",
		Args:    cobra.ExactArgs(1),
		RunE: cmdutil.OnBucket(a, func(ctx context.Context, c *client.Client, bucket string) error {
			b, err := c.DeleteBucket(ctx, bucket)
			if errors.Is(err, client.ErrBucketNotEmpty) {
				past, _ := c.Past(ctx, bucket) // The key may not be allowed to list snapshots.
				noteExportSnapshots(a, bucket, past.Snapshots)
				return app.WithHint(err,
					"`ashlar rm -r "+bucket+"/` deletes all its objects, and with --all-versions their versions too")
			}
			if err != nil {
				return err
			}
			// An error is harmless: the metaservers abort the uploads too, even if the key lacks that permission.
			_ = s3.EndUploads(ctx, c, b.Name, b.Version)
			if a.Screen.JSON {
				return a.Screen.PrintJSON(report.BucketOf(b))
			}
			a.Screen.Printf("deleted bucket %s\n", b.Name)
			return nil
		}),
	}
}

func bucketListCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List buckets with their owners",
		Long: "list shows the buckets that you may list. The state of a bucket is one of these:\n\n" +
			"  created   it exists until it is deleted\n" +
			"  implicit  it exists as long as it has objects\n" +
			"  marked    the migration of an old store has not reached it yet\n" +
			"  adopting  the migration is moving its S3 settings into the metadata\n\n" +
			"A fork is in the state forking until it has all objects, and incomplete if its job has ended without them.\n\n" +
			"PUBLIC says whether the bucket's policy or acl gives access to anybody. It is maybe if only the ACLs of\n" +
			"single objects can do that, through a gateway with --allow-public.",
		Example: "  ashlar bucket list",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error { return listBuckets(cmd.Context(), a, c) })
		},
	}
}

// maxVisibilityReads bounds the concurrent requests of `bucket list`, because a listing lacks the settings of its buckets.
const maxVisibilityReads = 16

func listBuckets(ctx context.Context, a *app.App, c *client.Client) error {
	rows := [][]string{{"BUCKET", "STATE", "OWNER", "CREATED", "PUBLIC"}}
	reader := report.NewPublicReader(ctx, c)
	var batch []client.Bucket
	flush := func() error {
		public := make([]string, len(batch))
		var reads sync.WaitGroup
		for i, b := range batch {
			reads.Go(func() { public[i] = reader.Read(ctx, b) })
		}
		reads.Wait()
		for i, b := range batch {
			out := report.BucketOf(b)
			out.Public = public[i]
			if !a.Screen.JSON {
				rows = append(rows, []string{b.Name, report.StateText(b), cmdutil.OwnerText(b.Owner), createdText(b), out.Public})
			} else if err := a.Screen.PrintJSONLine(out); err != nil {
				return err
			}
		}
		batch = nil
		return ctx.Err()
	}
	for b, err := range c.ListBuckets(ctx) {
		if err != nil {
			return err
		}
		batch = append(batch, b)
		if len(batch) < maxVisibilityReads {
			continue
		}
		if err := flush(); err != nil {
			return err
		}
	}
	if err := flush(); err != nil || a.Screen.JSON {
		return err
	}
	return a.Screen.PrintTable(rows)
}

func bucketShowCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "show BUCKET", Example: "  ashlar bucket show docs", Short: "Show the settings and the usage of a bucket", Args: cobra.ExactArgs(1),
		RunE: cmdutil.OnBucket(a, func(ctx context.Context, c *client.Client, bucket string) error {
			b, err := c.Bucket(ctx, bucket)
			if err != nil {
				return err
			}
			if b.State == client.BucketAbsent {
				a.Screen.Notef("there is no bucket %s yet; it will have these settings when it gets its first object", b.Name)
			}
			if b.State == client.BucketCreated {
				if b.Settings, err = readShownSettings(ctx, c, b.Name); err != nil {
					return err
				}
			}
			a.Screen.Warn(report.WarnOfImplicitBucket(ctx, c, b))
			a.Screen.Warn(report.WarnOfUnserved(ctx, c, b.Name))
			used, err := c.Usage(ctx, b.Name)
			if err != nil {
				return err
			}
			return printBucket(ctx, a, c, b, &used)
		}),
	}
}

// readShownSettings requests each setting separately, because a key may be allowed to see the bucket and only some
// of them.
func readShownSettings(ctx context.Context, c *client.Client, bucket string) (*client.Settings, error) {
	var settings client.Settings
	for _, kind := range []pb.SettingKind{
		pb.SettingKind_SETTING_KIND_POLICY, pb.SettingKind_SETTING_KIND_NOTIFICATIONS, pb.SettingKind_SETTING_KIND_WEBSITE,
	} {
		b, err := c.Bucket(ctx, bucket, client.WithSettings(kind))
		if err != nil && !errors.Is(err, client.ErrUnauthorized) {
			return nil, err
		}
		if setting, found := b.Setting(kind); found {
			settings = append(settings, setting)
		}
	}
	return &settings, nil
}

func printChangedBucket(ctx context.Context, a *app.App, c *client.Client, b client.Bucket, change client.BucketChange) error {
	if change.QuotaBytes != nil || change.QuotaObjects != nil {
		warnIfOverQuota(ctx, a, c, b.Name)
	}
	// The response has no settings.
	var given client.Settings
	for _, kind := range []pb.SettingKind{pb.SettingKind_SETTING_KIND_POLICY, pb.SettingKind_SETTING_KIND_WEBSITE} {
		s, found := (client.Bucket{Settings: change.Settings}).Setting(kind)
		if found && !s.Remove {
			given = append(given, s)
		}
	}
	b.Settings = &given
	err := printBucket(ctx, a, c, b, nil)
	if change.Settings != nil || change.WebsiteSnapshot != nil {
		a.Screen.Warn(report.WarnOfPublic(ctx, c, b.Name)...)
	}
	if change.Versioning == client.VersioningEnabled || change.ObjectLock || change.TrashKeep != nil {
		a.Screen.Warn(apply.ReadRuleWarnings(ctx, c, b.Name)...)
	}
	if change.Code != nil || change.AutoCode || change.CodeWrites != nil || change.Redundancy != nil {
		cmdutil.NoteChangedCode(ctx, a, c, b)
	}
	return err
}

// printBucket prints the settings of a bucket, and its usage unless that is nil.
func printBucket(ctx context.Context, a *app.App, c *client.Client, b client.Bucket, used *client.Usage) error {
	a.Screen.Warn(report.WarnOfFewNodes(ctx, c, b.Redundancy))
	notifications, _ := b.Setting(pb.SettingKind_SETTING_KIND_NOTIFICATIONS)
	rules, err := notifications.NotificationRules()
	if err != nil {
		return err
	}
	var public string
	if used != nil { // A key that has changed a setting may not be allowed to read the others.
		public = report.NewPublicReader(ctx, c).Read(ctx, b)
	}
	if a.Screen.JSON {
		out := report.BucketOf(b)
		out.Notifications, out.Public = rules, public
		if used != nil {
			out.Usage = new(report.UsageOf(*used))
		}
		return a.Screen.PrintJSON(out)
	}
	rows := [][]string{{"bucket", b.Name}}
	if b.State > client.BucketAbsent {
		rows = append(rows, []string{"state", report.StateText(b)}, []string{"owner", cmdutil.OwnerText(b.Owner)})
	}
	if !b.CreatedAt.IsZero() {
		rows = append(rows, []string{"created", createdText(b)})
	}
	rows = append(rows, []string{"trash", bucketsetting.KeepText(b.TrashKeep)})
	if b.Code != 0 {
		rows = append(rows, []string{"code", report.CodeText(b.Code, report.FitCode(ctx, c, b.Code))})
	} else {
		rows = append(rows, []string{"copies", bucketsetting.CopiesText(b.Redundancy)})
	}
	if b.State > client.BucketAbsent {
		rows = append(rows, []string{"versioning", b.Versioning.String()})
	}
	if b.ObjectLock {
		rows = append(rows, []string{"object lock", "on"}, []string{"retention", b.DefaultRetention.String()})
	}
	if _, found := b.Setting(pb.SettingKind_SETTING_KIND_POLICY); found {
		rows = append(rows, []string{"policy", "set; see `ashlar bucket policy " + b.Name + "`"})
	}
	if text := report.DescribePublic(public); text != "" {
		rows = append(rows, []string{"public", "yes; " + text})
	}
	if !b.Lifecycle.IsZero() {
		rows = append(rows, []string{"lifecycle", "set; see `ashlar lifecycle show " + b.Name + "`"})
	}
	for _, s := range bucketsetting.All {
		if s.IsListed && !s.IsDefault(b) {
			rows = append(rows, []string{strings.ReplaceAll(s.Name, "-", " "), s.Text(b)})
		}
	}
	for _, r := range rules {
		rows = append(rows, []string{"webhook", text.SafeName(apply.NotificationText(r))})
	}
	if s := b.Shows; s.Snapshot != "" {
		rows = append(rows, []string{"read-only", "shows snapshot " + s.Snapshot + " of " + s.Bucket})
	}
	if why := report.UnfinishedForkText(b); why != "" {
		rows = append(rows, []string{"read-only", why})
	}
	if b.Quota != (client.Amount{}) {
		rows = append(rows, []string{"quota", quotaText(b.Quota)})
	}
	if used != nil {
		rows = append(rows, []string{"usage", usageText(*used)})
	}
	if !b.Version.IsZero() {
		rows = append(rows, []string{"version", b.Version.String()})
	}
	return a.Screen.PrintTable(rows)
}

func createdText(b client.Bucket) string {
	if b.CreatedAt.IsZero() {
		return "-"
	}
	return text.Time(b.CreatedAt.Local())
}
