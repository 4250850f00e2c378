package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/lastrun"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	maxExportParallel = 128
	// exporterMemory replaces the soft memory limit of short-lived commands.
	exporterMemory = 176 << 20
)

// ExportCommand returns `ashlar export`.
func ExportCommand(a *app.App) *cobra.Command {
	var cfg export.Config
	var keep keepFlag
	var where cmdutil.TargetFlags
	var keys, pruneOnly, dryRun bool
	cmd := &cobra.Command{
		Use:   "export TARGET",
		Short: "Back up buckets as ordinary files, to a folder or any S3 store",
		Long: "export copies all buckets, or those of --bucket, to TARGET: an existing folder, or the URL\n" +
			"https://HOST/BUCKET[/PREFIX] of an S3 store. Each bucket is copied from a snapshot, while writers go on.\n" +
			"Current objects become the files TARGET/BUCKET/NAME. TARGET/.ashlar has the older versions, and a catalog\n" +
			"with ids, checksums, metadata, tags, locks and settings. `ashlar import TARGET` restores them.\n" +
			"Snapshots contain only current objects, so tags, locks and noncurrent versions are read during the run.\n" +
			"If they change meanwhile, export takes a new snapshot, or says that they may be newer.\n\n" +
			"A later run sends only what has changed. What was deleted or replaced stays restorable for --keep. You can\n" +
			"stop export at any time: the previous run stays restorable, and the same command resumes. If a bucket or an\n" +
			"object cannot be read, export copies the rest and exits with 10.\n\n" +
			"Later runs remember --keep. Bucket policies do not stop an operator's export; the audit log records it.\n" +
			"With --age-identity, all files are encrypted with age, and their names are hidden.",
		Example: "  ashlar export /mnt/usb/ashlar\n" +
			"  ashlar export /mnt/nas/photos --bucket photos --keep 90d\n" +
			"  ashlar export https://s3.example.com/backups/ashlar --from-env --keys --age-identity export.key",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			switch {
			case cfg.Parallel < 1 || cfg.Parallel > maxExportParallel:
				return protocol.Errorf(protocol.InvalidArgument, "--parallel must be from 1 to %d, not %d", maxExportParallel, cfg.Parallel)
			case !(*cfg.VerifyPercent >= 0 && *cfg.VerifyPercent <= 100):
				return protocol.Errorf(protocol.InvalidArgument, "--verify must be a percentage from 0 to 100, not %v", *cfg.VerifyPercent)
			case cmd.Flags().Changed("bucket") && len(cfg.Buckets) == 0:
				return protocol.Errorf(protocol.InvalidArgument, "--bucket must not be empty; leave it out to export all buckets")
			case pruneOnly && len(cfg.Buckets) > 0:
				return protocol.Errorf(protocol.InvalidArgument, "--prune-only deletes expired runs of all buckets; leave out --bucket")
			}
			cfg.KeepUnstated = !keep.isSet
			cfg.Keep = keep.period
			cfg.KeepDoubt = keep.doubt
			if keys {
				cfg.Identities = replicate.CollectIdentities
			}
			where.Parallel = cfg.Parallel
			if cfg.Target, cfg.Keys, err = where.Open(a, args[0]); err != nil {
				if errors.Is(err, target.ErrUnmounted) && !dryRun && !pruneOnly {
					recordUnmounted(cmd, a, args[0], lastrun.Run{Chosen: slices.Compact(slices.Sorted(slices.Values(cfg.Buckets))), Failure: err})
				}
				return err
			}
			cmdutil.UseAllDisks(a)
			err = cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				cfg.Client = c
				app.LimitMemoryBeside(c, exporterMemory)
				if dryRun {
					return previewExport(cmd.Context(), a, cfg, pruneOnly)
				}
				return runExport(cmd.Context(), a, cfg, pruneOnly)
			})
			return cmp.Or(err, cfg.Target.Close())
		},
	}
	where.Bind(cmd, "target")
	where.BindWriter(cmd)
	cmdutil.BindRetry(cmd, a)
	cmdutil.BindBandwidth(cmd, a, &where.BytesPerSecond)
	cmdutil.BindScratch(cmd, a, &cfg.TempDir)
	flags := cmd.Flags()
	flags.StringSliceVar(&cfg.Buckets, "bucket", nil, "export only these `buckets`; the others stay as the last run has them")
	flags.Var(&keep, "keep", "keep earlier runs for this `time`, such as 90d, 6mo or 2y; 0 keeps none (default: as in the last run, at first 30d)")
	flags.BoolVar(&cfg.AcceptShorterKeep, "accept-shorter-keep", false, "let --keep be shorter than the period that the export remembers")
	flags.BoolVar(&dryRun, "dry-run", false, "change nothing; show what would be sent, and which runs would expire")
	flags.BoolVar(&keys, "keys", false, "also export access keys with their secrets, users, groups, roles and policies")
	flags.BoolVar(&cfg.AllowUnencrypted, "allow-unencrypted", false, "write secrets, or the content of an encrypted cluster, without encryption")
	flags.BoolVar(&cfg.AcceptRollback, "accept-rollback", false, "continue although the cluster was restored since the last run, from a backup or this export")
	flags.BoolVar(&cfg.RebuildCatalog, "rebuild-catalog", false, "rebuild damaged catalog files from the cluster; earlier runs lose the versions in them")
	flags.BoolVar(&cfg.PortableNames, "portable-names", false, "in a new export, use only file names that Windows and macOS can hold")
	flags.BoolVar(&pruneOnly, "prune-only", false, "copy nothing; only delete the runs that have expired under --keep")
	cfg.VerifyPercent = flags.Float64("verify", export.DefaultVerifyPercent, "read this `percent` of the stored files, and send damaged ones again")
	flags.IntVar(&cfg.Parallel, "parallel", export.DefaultParallel, "transfer this many files at once, or parts of large ones")
	flags.DurationVar(&cfg.Every, "expect-every", 0, "ashlar doctor warns if no complete export follows within twice this `time`")
	cmd.AddCommand(exportRunsCommand(a), exportListCommand(a), exportVerifyCommand(a), exportForgetCommand(a))
	return cmd
}

// keepFlag is not a flag of the type duration, because it remembers whether it was set, and whether it is ambiguous.
type keepFlag struct {
	period time.Duration
	isSet  bool
	doubt  error
}

func (*keepFlag) Type() string { return "period" }

func (k *keepFlag) String() string {
	if !k.isSet {
		return ""
	}
	return text.Duration(k.period)
}

func (k *keepFlag) Set(input string) (err error) {
	if input == "" { // the default, as `ashlar config view` prints it
		*k = keepFlag{}
		return nil
	}
	k.period, err = export.ParseKeep(input)
	k.isSet = true
	k.doubt = nil
	if errors.Is(err, export.ErrAmbiguous) { // A timer that has such a value must still make its backup.
		k.doubt = err
		return nil
	}
	return err
}

// recordUnmounted records the failure of a run whose folder could not be opened. That failure is the error to report.
func recordUnmounted(cmd *cobra.Command, a *app.App, folder string, run lastrun.Run) {
	if folder, err := filepath.Abs(folder); err == nil {
		_ = cmdutil.WithClient(cmd, a, func(c *client.Client) error { return lastrun.Save(cmd.Context(), c, folder, run) })
	}
}

func runExport(ctx context.Context, a *app.App, cfg export.Config, pruneOnly bool) error {
	status := a.Screen.ShowStatus("export")
	cfg.Notice = func(n export.Notice) {
		status.Clear()
		printExportNotice(a, n)
	}
	cfg.Progress = func(p export.Progress) {
		switch {
		case p.Done:
			status.Clear()
			printExportedBucket(a, p)
		case p.Pending > 0:
			status.Setf("%s: sent %s, %d to go (%s)", p.Bucket, text.Count(p.Sent, "file"), p.Pending, text.Size(uint64(p.PendingBytes)))
		case p.Versions == 0 && p.Verified > 0:
			status.Setf("%s: verified %s (%s)", p.Bucket, text.Count(p.Verified, "file"), text.Size(uint64(p.VerifiedBytes)))
		default:
			status.Setf("%s: comparing %s", p.Bucket, text.Count(p.Versions, "version"))
		}
	}
	run := export.Write
	if pruneOnly {
		run = export.Prune
	}
	result, err := run(ctx, cfg)
	if status.Clear(); errors.Is(err, target.ErrFull) && !pruneOnly {
		if result.PrunedFiles > 0 {
			a.Screen.Notef("expired runs were deleted, which has freed %s", text.Size(uint64(result.PrunedBytes)))
		}
		return app.WithHint(err, "--prune-only with a shorter --keep and --accept-shorter-keep deletes old runs")
	} else if err != nil {
		return err
	}
	if printExportResult(a, result, cfg.Buckets, pruneOnly); result.Problems > 0 {
		return &app.Partial{Failed: int(result.Problems), All: int(max(result.Problems, result.Buckets+result.Versions))}
	}
	return nil
}

func printExportNotice(a *app.App, n export.Notice) {
	if a.Screen.JSON {
		_ = a.Screen.PrintJSONLine(n) // Screen.WriteError reports a failed write.
		return
	}
	label := problemLabel(!n.Problem)
	if n.Bucket != "" {
		label += ": " + n.Bucket
	}
	a.Screen.Notef("%s: %s", label, text.SafeName(n.Text))
}

func printExportedBucket(a *app.App, p export.Progress) {
	line := fmt.Sprintf("%s: %s (%s), sent %s (%s)",
		p.Bucket, text.Count(p.Versions, "version"), text.Size(uint64(p.Bytes)), text.Count(p.Sent, "file"), text.Size(uint64(p.SentBytes)))
	line += countIfAny(p.Mapped, "under a mapped name")
	if p.Reused > 0 {
		line += fmt.Sprintf(", copied %d within the target", p.Reused)
	}
	if p.Verified > 0 {
		line += fmt.Sprintf(", verified %d (%s)", p.Verified, text.Size(uint64(p.VerifiedBytes)))
	}
	if p.AttributesUnchecked {
		line += "; tags, ACLs and locks may be newer than the snapshot (no change feed to check them)"
	}
	_ = a.Screen.PrintLine(p, "%s", line)
}

func printExportResult(a *app.App, r export.Result, chosen []string, pruneOnly bool) {
	kept := fmt.Sprintf("%s kept, %s pruned (%s)", text.Count(r.KeptRuns, "run"), text.Count(r.PrunedFiles, "file"), text.Size(uint64(r.PrunedBytes)))
	if r.Keep != "" {
		kept += "; retention " + r.Keep
	}
	switch {
	case a.Screen.JSON:
		_ = a.Screen.PrintJSONLine(r) // Screen.WriteError reports a failed write.
	case pruneOnly:
		a.Screen.Printf("%s\n", kept)
	case r.Problems > 0:
		a.Screen.Printf("run %d has %s; %s\n", r.Run, text.Count(r.Problems, "problem"), kept)
	case len(chosen) > 0:
		a.Screen.Printf("run %d is complete for %s only; %s\n", r.Run, nameBuckets(chosen), kept)
	default:
		a.Screen.Printf("run %d is complete: %s, %s (%s); %s\n",
			r.Run, text.Count(r.Buckets, "bucket"), text.Count(r.Versions, "version"), text.Size(uint64(r.Bytes)), kept)
	}
}
