package bucket

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/restore"
	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// maxHeldProblems limits the problems that an import buffers for its summary. Further ones are printed
// immediately.
const maxHeldProblems = 10_000

// importFlags are the flags of `ashlar import` that do not map directly to fields of s3.Import.
type importFlags struct {
	source               cmdutil.TargetFlags
	into, at, match      string
	identities, rootUser string
	acceptWiderAccess    bool
	acceptOldKeys        bool
	keys, allKeys        bool
	forget               bool
}

// ImportCommand returns `ashlar import`.
func ImportCommand(a *app.App) *cobra.Command {
	var m s3.Import
	var f importFlags
	cmd := &cobra.Command{
		Use:   "import URL|EXPORT|DRIVE... [BUCKET[/PREFIX]...]",
		Short: "Copy buckets from MinIO, another S3 store or an export, with all versions",
		Long: "import copies buckets from the S3 store at URL, or all of its buckets. Every version keeps its id, date,\n" +
			"ETag, metadata, tags and lock. Each bucket keeps its versioning, object lock, policy, lifecycle rules,\n" +
			"CORS rules, tags, its quota in MinIO, and the notification rules of webhooks that are registered here.\n" +
			"import only reads the source, and checks the content against its ETag or checksum.\n\n" +
			"You can stop import at any time. The same command resumes it, and later copies what has changed. If it\n" +
			"could not copy something, it lists that at the end, and exits with 10.\n\n" +
			"--verify changes no object and no setting. It records the differences that it finds in the bucket, so\n" +
			"`ashlar doctor` warns of them, and a run without differences clears that record.\n\n" +
			"--source-key names a file with the source's key, in any form that `ashlar key import` reads. With\n" +
			"--from-env, the key is in AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN.\n\n" +
			"A bucket records where it was imported from, and what was left out. `ashlar import --forget BUCKET` clears\n" +
			"that record and the warnings of `ashlar doctor`. It deletes no object. A new bucket cannot be listed until\n" +
			"its first import has brought all objects, or --ignore-failed or --forget has given up the rest.\n\n" +
			"EXPORT is the folder, or the URL with a bucket, that `ashlar export` has written. import then restores\n" +
			"owners, ACLs and all settings too. A new bucket admits only operators until it is complete. In a bucket\n" +
			"that is in use, import replaces and hides nothing without --overwrite.\n\n" +
			"DRIVE... are all data folders of a stopped MinIO, such as /mnt/disk{1...4}. import never writes to them.\n" +
			"If you name no bucket, it also imports the users, groups, policies and service accounts. It takes\n" +
			"MINIO_ROOT_USER, MINIO_ROOT_PASSWORD and MINIO_KMS_SECRET_KEY from --source-key, or else the environment.\n\n" +
			"With --identities there is no URL. import then reads the archive of `mc admin cluster iam export`, and\n" +
			"creates MinIO's policies, groups, users and service accounts, with their secrets. It translates the\n" +
			"policies, so that they have the same effect as in MinIO, and lists what cannot be imported. An existing\n" +
			"user, group, policy or key that differs is kept, unless you give --overwrite.",
		Example: "  ashlar import http://127.0.0.1:9000 --source-key /etc/default/minio --dry-run\n" +
			"  ashlar import http://127.0.0.1:9000 photos docs --source-key /etc/default/minio --delete\n" +
			"  ashlar import https://s3.example.com photos/2024/ --into archive --from-env --verify\n" +
			"  ashlar import /mnt/disk{1...4} --source-key /etc/default/minio\n" +
			"  ashlar import /mnt/usb/ashlar --keys\n" +
			"  ashlar import /mnt/usb/ashlar photos/2024/ --at 3d --into recovered\n" +
			"  ashlar import --identities old-iam-info.zip --root-user admin",
		Args: countImportArguments,
		RunE: func(cmd *cobra.Command, args []string) error {
			if drives, buckets := splitDrives(args); drives != nil && !f.forget && !cmd.Flags().Changed("identities") {
				return f.importFolders(cmd, a, m, drives, buckets)
			}
			if err := checkKindOfImport(cmd, args); err != nil {
				return err
			}
			if cmd.Flags().Changed("identities") {
				return importIdentities(cmd.Context(), a, f.identities, minioimport.Import{
					RootUser: f.rootUser, AcceptWiderAccess: f.acceptWiderAccess, DryRun: m.DryRun, Overwrite: m.Overwrite,
				})
			}
			if f.forget {
				return cmdutil.WithClient(cmd, a, func(c *client.Client) error { return forgetImports(cmd.Context(), a, c, args, m.DryRun) })
			}
			places, err := parsePlaces(args[1:], f.into)
			if err != nil {
				return err
			}
			if isExport(args[0]) {
				return f.importExport(cmd, a, args[0], m, places)
			}
			if err := cmp.Or(checkVerify(m), readPrefixes(m, places)); err != nil {
				return err
			}
			if m.Source, err = f.source.Read(a, args[0]); err != nil {
				return err
			}
			cmdutil.UseAllDisks(a)
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				m.Client, m.BytesPerSecond = c, f.source.BytesPerSecond
				m.AcceptWiderAccess = f.acceptWiderAccess
				return runImport(cmd.Context(), a, m, places)
			})
		},
	}
	flags := cmd.Flags()
	f.source.Bind(cmd, "source")
	cmdutil.BindRetry(cmd, a)
	cmdutil.BindBandwidth(cmd, a, &f.source.BytesPerSecond)
	flags.StringVar(&f.at, "at", "", "restore this `run` of an export: its number, a time, or a time ago such as 2d (default: the latest)")
	flags.StringVar(&f.match, "match", "", "`kind` of the names to restore from an export: exact, or prefix (default: that object and that folder)")
	flags.BoolVar(&f.keys, "keys", false, "also restore an export's keys, identities, owners' quotas and rate limits")
	flags.BoolVar(&f.allKeys, "all-keys", false, "like --keys, if only some buckets are named; it restores the keys of the whole cluster")
	flags.BoolVar(&f.acceptOldKeys, "accept-old-keys", false, "with --keys, restore keys and rights that may have been revoked after their export")
	flags.StringVar(&f.into, "into", "", "`name` of the bucket here, if it differs from that of the one source bucket")
	flags.IntVar(&m.Parallel, "parallel", 0,
		fmt.Sprintf("copy this many objects at once (default: %d, or %d from an export)", s3.DefaultImportParallel, restore.DefaultParallel))
	flags.BoolVar(&m.DryRun, "dry-run", false, "only count what would be copied, and list what would be skipped, or replaced from an export")
	flags.BoolVar(&m.Verify, "verify", false, "copy nothing; read every version on both sides, list the differences, and record them for ashlar doctor")
	flags.BoolVar(&m.Quick, "quick", false, "do not look for changed tags and locks of versions that are here already")
	flags.BoolVar(&m.Delete, "delete", false, "delete imported versions that are gone at the source, and lift legal holds that are lifted there")
	flags.BoolVar(&m.Overwrite, "overwrite", false, "also replace objects, settings and identities that were written in this cluster, and bring back deleted objects")
	flags.BoolVar(&m.SkipFailed, "ignore-failed", false, "go on without versions that fail; one that has a newer version cannot be added later")
	flags.BoolVar(&m.AllowUnencrypted, "allow-unencrypted", false, "import what the source encrypts at rest, although this cluster does not require encryption")
	flags.StringVar(&f.identities, "identities", "", "import users and policies from this `file` or folder, the export of a MinIO; - is standard input")
	flags.BoolVar(&f.acceptWiderAccess, "accept-wider-access", false, "accept rights that may allow more here than at the source")
	flags.StringVar(&f.rootUser, "root-user", "", "with --identities or drives, the `name` of MinIO's root user, whose service accounts are then imported too")
	flags.BoolVar(&f.forget, "forget", false, "only remove the record of import sources from the named buckets")
	return cmd
}

func checkVerify(m s3.Import) error {
	if m.Verify && (m.DryRun || m.Quick || m.Delete || m.Overwrite) {
		return protocol.Errorf(protocol.InvalidArgument,
			"--verify compares all versions and copies nothing; leave out --dry-run, --quick, --delete and --overwrite")
	}
	return nil
}

// parsePlaces parses the BUCKET[/PREFIX] arguments. It does not validate the names, because the source store may allow
// names that Ashlar does not.
func parsePlaces(args []string, into string) (places []s3.ImportPlace, err error) {
	if into != "" && len(args) != 1 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--into renames one bucket; name exactly one source bucket after the URL or the export")
	}
	for _, arg := range args {
		bucket, prefix, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(arg, "ashlar://"), "s3://"), "/")
		if bucket == "" {
			return nil, protocol.Errorf(protocol.InvalidArgument, "%s does not begin with a bucket; write BUCKET or BUCKET/PREFIX", protocol.Quote(arg))
		}
		places = append(places, s3.ImportPlace{Bucket: bucket, Prefix: prefix, Into: into})
	}
	return places, nil
}

// readPrefixes turns the paths of places into the prefixes that a source lists. A source cannot list one object and one
// folder, so an import that replaces or deletes refuses a path without a slash or a star.
func readPrefixes(m s3.Import, places []s3.ImportPlace) error {
	for i, p := range places {
		prefix, ambiguity := literal.ReadBarePrefix(p.Bucket, p.Prefix)
		if ambiguity != nil && (m.Overwrite || m.Delete) {
			return ambiguity
		}
		places[i].Prefix = prefix
	}
	return nil
}

func runImport(ctx context.Context, a *app.App, m s3.Import, places []s3.ImportPlace) error {
	return showImport(a, m, func(m s3.Import, _ *app.Partial) error { return m.Run(ctx, places...) })
}

// showImport calls run with an m that prints its progress and its problems. run may add to the outcome.
func showImport(a *app.App, m s3.Import, run func(s3.Import, *app.Partial) error) error {
	var (
		// mayHaveMore is set if the source may have the settings that no import copies. MinIO has none of them.
		mayHaveMore bool
		count       *terminal.Count
		held        []s3.ImportProblem
		outcome     app.Partial
	)
	endCount := func() {
		if count != nil {
			count.Done()
			count = nil
		}
	}
	flush := func() {
		endCount()
		for _, p := range held {
			printImportProblem(a, p)
		}
		held = nil
	}
	m.Problem = func(p s3.ImportProblem) {
		if held = append(held, p); a.Screen.JSON || len(held) == maxHeldProblems {
			flush()
		}
	}
	m.Progress = func(p s3.ImportProgress) {
		versions := p.Copied + p.Present + p.Deleted
		if p.Done {
			endCount()
			printImported(a, m, p)
			mayHaveMore = !p.FromMinIO
			outcome.Failed, outcome.All = outcome.Failed+int(p.Problems), outcome.All+int(versions+p.Problems)
			return
		}
		if count == nil {
			count = a.Screen.ShowCount("versions of " + text.SafeName(p.Bucket))
		}
		count.Set(uint64(versions))
	}
	err := run(m, &outcome)
	flush()
	if err == nil && mayHaveMore && !a.Screen.JSON {
		a.Screen.Notef("an import never copies a bucket's %s", neverImported())
	}
	if err == nil && outcome.Failed > 0 {
		return &outcome
	}
	return err
}

// neverImported lists the bucket settings that sources do not expose, or only in a vendor-specific form.
func neverImported() string {
	var names []string
	for _, p := range carry.Import.Bucket.With(carry.LeftOut) {
		names = append(names, p.Name)
	}
	return strings.Join(names, ", ")
}

func printImported(a *app.App, m s3.Import, p s3.ImportProgress) {
	out := report.Imported{ImportProgress: p, DryRun: m.DryRun, Verify: m.Verify}
	copied := fmt.Sprintf("%s (%s)", text.Count(uint64(p.Copied), "version"), text.Size(uint64(p.Bytes)))
	line, will := "copied "+copied, ""
	switch {
	case m.Verify:
		line, p.Present = "compared "+text.Count(uint64(p.Present), "version"), 0
	case m.DryRun:
		line, will = "would copy "+copied, "to be "
	}
	line += countIfAny(p.Unchecked, "without an ETag or checksum that proves the content")
	line += countIfAny(p.Present, "here already")
	line += countIfAny(p.Updated, will+"updated")
	line += countIfAny(p.Deleted, will+"deleted")
	if p.Problems > 0 {
		line += "; " + text.Count(uint64(p.Problems), "problem")
	}
	_ = a.Screen.PrintLine(out, "%s: %s", text.SafeName(p.Bucket), line)
	if p.Unfinished {
		a.Screen.Notef("bucket %s lacks objects, so clients cannot list it yet; remove the cause and repeat the command, "+
			"or add --ignore-failed to use the bucket without them", p.Bucket)
	}
}

// countIfAny returns one more item of a summary, or "" for 0.
func countIfAny[N int | int64](n N, what string) string {
	if n <= 0 {
		return ""
	}
	return fmt.Sprintf(", %d %s", n, what)
}

func printImportProblem(a *app.App, p s3.ImportProblem) {
	where := p.Bucket
	if p.Name != "" {
		where += "/" + p.Name
	}
	if p.VersionID != "" && p.VersionID != protocol.NullVersionID {
		where += ", version " + p.VersionID
	}
	_ = a.Screen.PrintLine(p, "%s: %s: %s", problemLabel(p.Warning), text.SafeName(where), text.SafeName(p.What))
}

func problemLabel(isWarning bool) string {
	if isWarning {
		return "warning"
	}
	return "problem"
}

func forgetImports(ctx context.Context, a *app.App, c *client.Client, buckets []string, dryRun bool) error {
	if dryRun {
		return protocol.Errorf(protocol.InvalidArgument, "--forget has no dry run, because it deletes no object; leave out --dry-run")
	}
	for i := range buckets {
		bucket := cmdutil.BucketArgument(buckets[i:])
		sources, err := s3.ForgetImports(ctx, c, bucket)
		switch {
		case err != nil:
			return err
		case len(sources) == 0:
			a.Screen.Notef("bucket %s has no record of an import; nothing to forget", bucket)
		default:
			a.Screen.Notef("bucket %s has forgotten its imports from %s", bucket, strings.Join(sources, ", "))
		}
	}
	return nil
}
