package bucket

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// replicatorMemory is the soft memory limit of `ashlar replicate`, in bytes. The process holds several batches of
// object names in memory.
const replicatorMemory = 512 << 20

type replicateFlags struct {
	replicate.Config
	from             app.Remote
	include, exclude []string
	rejoin           string
}

// ReplicateCommand returns `ashlar replicate`.
func ReplicateCommand(a *app.App) *cobra.Command {
	var f replicateFlags
	cmd := &cobra.Command{
		Use:   "replicate",
		Short: "Replicate another cluster's buckets to this one, for disaster recovery",
		Long: "replicate copies buckets from another Ashlar cluster into this one, with their versions, ids, dates,\n" +
			"tags, ACLs and locks. It fetches only the blocks that this cluster lacks. It exits when it has caught\n" +
			"up, or with --every it keeps running. You can stop it at any time: the next run resumes from there.\n\n" +
			"Run it at the second site, as an operator. At the source it needs a key with the grant replicate.\n" +
			"What the source deletes or overwrites stays here as a version, or in the trash. Owners, policies,\n" +
			"ACLs, lifecycle rules and keys have no effect here until `ashlar replicate promote`.\n\n" +
			"An object that was written here is a conflict, and stays. It exits with 10 if a bucket has failed, or\n" +
			"if something is missing here that should have arrived.",
		Example: "  ashlar replicate --from-login site-a.pem --from-key site-a.key --dry-run\n" +
			"  ashlar replicate --from-login site-a.pem --from-key site-a.key --every 5s\n" +
			"  ashlar replicate --from 127.0.0.1:7400 --include photos --exclude photos/tmp/",
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), a) },
	}
	flags := cmd.Flags()
	f.from.BindFlags(flags)
	flags.StringArrayVar(&f.include, "include", nil, "replicate only this `BUCKET`, BUCKET/FOLDER/, BUCKET/PREFIX* or BEGINNING*; the most specific rule wins")
	flags.StringArrayVar(&f.exclude, "exclude", nil, "leave out this `BUCKET`, BUCKET/FOLDER/, BUCKET/PREFIX* or BEGINNING*")
	flags.DurationVar(&f.Every, "every", 0, "keep running, and poll for changes at this `time` interval")
	flags.BoolVar(&f.DryRun, "dry-run", false, "only show what would be copied, and the conflicts")
	flags.DurationVar(&f.Trash, "trash", replicate.DefaultTrash, "give new replica buckets a trash that keeps objects for this `time`")
	flags.StringVar(&f.Hold, "hold", "", "let the source's lifecycle rules wait for this replication, as the feed's reader with this `name`")
	flags.BoolVar(&f.Keys, "keys", false,
		"also copy users, groups, roles, policies, providers, and the keys of clients with their secrets; the source's key needs the grant secrets")
	flags.BoolVar(&f.AcceptWiderAccess, "accept-wider-access", false, "accept keys and users that a promotion would let into this cluster's own buckets")
	flags.BoolVar(&f.AllowUnencrypted, "allow-unencrypted", false, "copy from a cluster that requires encryption at rest, although this one does not")
	flags.BoolVar(&f.VisibleOnly, "visible-only", false, "accept that the source has buckets which its key does not see")
	flags.BoolVar(&f.Purge, "purge", false, "also delete the versions that the source deletes by their id, or by lifecycle rules")
	flags.BoolVar(&f.Overwrite, "overwrite", false, "resolve conflicts: replace the objects that were written here")
	flags.BoolVar(&f.Compare, "compare", false, "compare both sides again, read all objects here, and copy what is missing or damaged")
	flags.BoolVar(&f.StartOver, "start-over", false, "continue although the source was restored from a backup, is another one, or the bucket was promoted")
	flags.StringVar(&f.rejoin, "rejoin", "", "fail back: this cluster's objects up to the `version` from `ashlar replicate promote` do not count as conflicts")
	cmdutil.BindBandwidth(cmd, a, &f.BytesPerSecond)
	cmdutil.BindRetryFlag(cmd, &f.RetryFor)
	flags.DurationVar(&f.Stall, "stall", replicate.DefaultStall, "restart work that has made no progress for this `time`")
	cmd.AddCommand(replicateStatusCommand(a), replicatePromoteCommand(a), replicateForgetCommand(a))
	return cmd
}

func (f *replicateFlags) check() (err error) {
	if f.Filter, err = replicate.ParseFilter(f.include, f.exclude); err != nil {
		return err
	}
	if f.rejoin != "" {
		if f.Rejoin, err = protocol.ParseVersion(f.rejoin); err != nil {
			return protocol.Errorf(protocol.InvalidArgument, "--rejoin: %s", protocol.AsError(err).Detail)
		}
	}
	if f.Every < 0 || f.Trash < 0 || f.Stall < 0 {
		return protocol.Errorf(protocol.InvalidArgument, "--every, --trash and --stall must not be negative")
	}
	if f.DryRun {
		f.Every = 0 // This lets an operator try a service's configuration unchanged.
	}
	if f.Hold != "" {
		return protocol.CheckFeedReader(f.Hold)
	}
	return nil
}

func (f *replicateFlags) run(ctx context.Context, a *app.App) error {
	if err := f.check(); err != nil {
		return err
	}
	from, err := a.RemoteConfig(f.from)
	if err != nil {
		return err
	}
	if f.Every > 0 {
		return f.serve(ctx, a, from)
	}
	return f.runOnce(ctx, a, from)
}

// connect opens the clients that are not open yet.
func (f *replicateFlags) connect(ctx context.Context, a *app.App, from client.Config) (err error) {
	if f.Target == nil {
		cmdutil.UseAllDisks(a)
		f.Target, err = a.OpenClient(ctx)
	}
	if err == nil {
		app.LimitMemoryBeside(f.Target, replicatorMemory) // replaces the memory limit of short-lived commands
		f.Source, err = a.OpenRemote(ctx, from)
	}
	return err
}

func (f *replicateFlags) disconnect() {
	for _, c := range []*client.Client{f.Source, f.Target} {
		if c != nil {
			c.Close()
		}
	}
}

// serve runs replication as a service. It waits for both clusters, because either may be down when this machine starts.
func (f *replicateFlags) serve(ctx context.Context, a *app.App, from client.Config) error {
	logger, service, err := cmdutil.StartService(ctx, a)
	if err != nil {
		return err
	}
	defer service.Close()
	f.Logger, a.ClientLogger, from.Logger = logger, logger, logger.With("cluster", "source")
	return server.RunUntilStopped(ctx, logger, server.StopTimeout, func(ctx context.Context) error {
		defer f.disconnect()
		const waiting = "waits for this cluster and for the source"
		if err := server.AwaitCluster(ctx, logger, waiting, func(ctx context.Context) error { return f.connect(ctx, a, from) }); err != nil {
			return err
		}
		f.Started = func() {
			logger.Info("replicating", "source", f.Source.Cluster(), "target", f.Target.Cluster())
			service.Ready()
		}
		_, err := replicate.Run(ctx, f.Config)
		return err
	})
}

func (f *replicateFlags) runOnce(ctx context.Context, a *app.App, from client.Config) (err error) {
	if f.Logger, err = a.NewLogger(slog.LevelInfo); err != nil {
		return err
	}
	defer f.disconnect()
	if err := f.connect(ctx, a, from); err != nil {
		return err
	}
	done := f.showProgress(a)
	outcome, err := replicate.Run(ctx, f.Config)
	if done(); err != nil {
		return err
	}
	return printReplicated(a, outcome, f.DryRun)
}

// showProgress counts the changes of all buckets on a terminal.
func (f *replicateFlags) showProgress(a *app.App) (done func()) {
	count, changes, sum := a.Screen.ShowCount("changes"), map[string]int64{}, int64(0)
	var mu sync.Mutex
	f.Progress = func(r replicate.Result) {
		mu.Lock()
		defer mu.Unlock()
		if n := r.Versions + r.Deletes + r.Updates; n > changes[r.Bucket] {
			sum, changes[r.Bucket] = sum+n-changes[r.Bucket], n
			count.Set(uint64(sum))
		}
	}
	return count.Done
}

func printReplicated(a *app.App, outcome replicate.Outcome, dryRun bool) (err error) {
	results := outcome.Buckets
	switch {
	case a.Screen.JSON:
		err = a.Screen.PrintJSON(struct {
			DryRun bool `json:"dry_run"`
			replicate.Outcome
		}{dryRun, outcome})
	case len(results) == 0:
		a.Screen.Printf("nothing to replicate: the source has no bucket that this key may list and that --include and --exclude select\n")
	default:
		err = printReplicatedTable(a, results, dryRun)
	}
	if !a.Screen.JSON {
		printSurvey(a, outcome.Survey, dryRun)
	}
	lacks := len(outcome.Lacks.List())
	if failed := lacks + len(slices.DeleteFunc(slices.Clone(results), replicate.Result.IsComplete)); err == nil && failed > 0 {
		return &app.Partial{Failed: failed, All: lacks + len(results)}
	}
	return err
}

func printSurvey(a *app.App, s replicate.Survey, dryRun bool) {
	if s.Identities > 0 {
		a.Screen.Printf("users, groups, roles, policies, providers and limits kept for the promotion: %d\n", s.Identities)
	}
	if s.Keys > 0 {
		a.Screen.Printf("keys kept for the promotion: %d\n", s.Keys)
	}
	printLines(a, "incomplete: ", s.Lacks.List())
	printLines(a, "note: ", s.Notes.List())
	if dryRun {
		a.Screen.Printf("nothing was changed; a run sends only those blocks of SIZE that this cluster lacks\n")
	}
}

func printLines(a *app.App, prefix string, lines []string) {
	for _, line := range lines {
		a.Screen.Printf("%s%s\n", prefix, text.SafeName(line))
	}
}

func printReplicatedTable(a *app.App, results []replicate.Result, dryRun bool) error {
	rows := [][]string{{"BUCKET", "STATE", "VERSIONS", "SIZE", "SENT", "DELETES", "UPDATES", "LEFT OUT"}}
	for _, r := range results {
		phase, sent := r.Phase, text.Size(uint64(r.Sent))
		switch {
		case phase != protocol.PhaseDone:
		case dryRun:
			phase, sent = "planned", "-"
		case r.Lacks != "":
			phase = "incomplete"
		}
		rows = append(rows, []string{
			r.Bucket, phase, fmt.Sprint(r.Versions), text.Size(uint64(r.Bytes)), sent,
			fmt.Sprint(r.Deletes), fmt.Sprint(r.Updates), fmt.Sprint(r.Conflicts + r.Failures),
		})
	}
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	for _, r := range results {
		printReplicaProblems(a, r.Bucket, r.Error, r.Conflicts, r.Failures)
		if r.MendedBlocks > 0 && !dryRun {
			a.Screen.Printf("%s: lost blocks that were recovered from the source: %d\n", r.Bucket, r.MendedBlocks)
		}
		printLines(a, "incomplete: bucket "+r.Bucket+": ", r.Lacks.List())
		printLines(a, "note: bucket "+r.Bucket+": ", r.Notes.List())
	}
	return nil
}

func printReplicaProblems(a *app.App, bucket, reason string, conflicts, failures uint64) {
	if reason != "" {
		a.Screen.Printf("%s: %s\n", bucket, text.SafeName(reason))
	}
	if conflicts > 0 {
		a.Screen.Printf("%s: conflicts with objects that were written here: %d; --overwrite replaces them, or move them away and run with --compare\n",
			bucket, conflicts)
	}
	if failures > 0 {
		a.Screen.Printf("%s: changes that could not be copied completely: %d; `ashlar replicate status` names some, and --compare tries again\n",
			bucket, failures)
	}
}
