package bucket

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

type promoteFlags struct {
	replicate.Promoter
	all bool
}

func replicatePromoteCommand(a *app.App) *cobra.Command {
	var f promoteFlags
	cmd := &cobra.Command{
		Use: "promote BUCKET... | --all", Short: "Fail over: stop the replication into buckets and activate their settings",
		Long: "promote stops the replication into buckets of this cluster. Afterwards no replicator can change them,\n" +
			"not even one that is still running. It does not need the source.\n\n" +
			"It activates the owners, policies, ACLs, lifecycle rules and other settings that the source had. The\n" +
			"keys and identities from `replicate --keys` follow with the last bucket of their source. What was set in\n" +
			"this cluster stays. It exits with 10 if something could not be activated; repeat it when the cause is gone.\n" +
			"It also exits with 10 if a bucket is missing or incomplete, and promotes all that has arrived.\n\n" +
			"It prints the version for `ashlar replicate --rejoin`, with which the old source follows this cluster.",
		Example: "  ashlar replicate promote --all --dry-run\n  ashlar replicate promote photos",
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.all == (len(args) > 0) {
				return protocol.Errorf(protocol.InvalidArgument, "name the buckets to promote, or give --all")
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				f.Target = c
				return f.run(cmd.Context(), a, args)
			})
		},
	}
	cmd.Flags().BoolVar(&f.all, "all", false, "promote all replicated buckets")
	cmd.Flags().BoolVar(&f.AcceptWiderAccess, "accept-wider-access", false, "also activate keys and users that get access to this cluster's own buckets")
	cmd.Flags().BoolVar(&f.DryRun, "dry-run", false, "only show what would be activated")
	cmd.Flags().BoolVar(&f.Overwrite, "overwrite", false, "also replace the settings, keys and identities that were made in this cluster")
	return cmd
}

func (f *promoteFlags) run(ctx context.Context, a *app.App, args []string) error {
	replicas, err := replicate.ReadStatus(ctx, f.Target)
	if err != nil {
		return err
	}
	var buckets []string
	for i := range args {
		buckets = append(buckets, cmdutil.BucketArgument(args[i:]))
	}
	for i := 0; f.all && i < len(replicas); i++ {
		buckets = append(buckets, replicas[i].Bucket)
	}
	done, keys, err := f.Promote(ctx, slices.Compact(buckets)...)
	if err == nil && len(done)+len(keys) == 0 {
		return protocol.Errorf(protocol.NotFound,
			"no bucket of this cluster is replicated from another one, so nothing was promoted; run promote at the second site")
	}
	if err == nil {
		replicas, err = replicate.ReadStatus(ctx, f.Target)
	}
	switch {
	case a.Screen.JSON && err == nil:
		all := describeReplicas(replicas)
		all["dry_run"], all["promotions"], all["keys"] = f.DryRun, append([]replicate.Promotion{}, done...), append([]replicate.KeyPromotion{}, keys...)
		err = a.Screen.PrintJSON(all)
	case a.Screen.JSON:
	case err != nil:
		f.printPromotions(a, done, keys)
	default:
		err = printReplicas(a, replicas)
		f.printPromotions(a, done, keys)
		printRejoins(a, replicas)
	}
	failed := countFailedPromotions(done, keys)
	if slices.ContainsFunc(keys, func(k replicate.KeyPromotion) bool { return k.Gains != "" }) {
		failed = fmt.Errorf("%w; to activate all keys and users, although some get access to this cluster's own buckets, run: %s",
			failed, f.formatAccepting(a, buckets))
	}
	return cmp.Or(err, failed)
}

// formatAccepting returns this command with --accept-wider-access.
func (f *promoteFlags) formatAccepting(a *app.App, buckets []string) string {
	if f.all {
		buckets = []string{"--all"}
	}
	args := slices.Concat([]string{"replicate", "promote"}, buckets, []string{"--accept-wider-access"})
	if f.Overwrite {
		args = append(args, "--overwrite")
	}
	return a.Place().CompleteSteps(advice.Run("", args...))[0].Command
}

func (f *promoteFlags) printPromotions(a *app.App, done []replicate.Promotion, keys []replicate.KeyPromotion) {
	if f.DryRun {
		a.Screen.Printf("nothing was changed; a promotion would say:\n")
	}
	for _, p := range done {
		if p.Incomplete != "" {
			a.Screen.Printf("%s: incomplete: %s\n", p.Bucket, text.SafeName(p.Incomplete))
		}
		if p.Note != "" {
			a.Screen.Printf("%s: %s\n", p.Bucket, text.SafeName(p.Note))
		}
		if p.Unknown {
			a.Screen.Printf("%s: no replicator has stored the source's settings; set its owner, policy, default retention, versioning and rules by hand\n", p.Bucket)
		}
		if len(p.Activated) > 0 {
			a.Screen.Printf("%s: now as at the source: %s\n", p.Bucket, strings.Join(p.Activated, ", "))
		}
		if len(p.Kept) > 0 {
			a.Screen.Printf("%s: kept as set here, unlike the source: %s; --overwrite takes the source's\n", p.Bucket, strings.Join(p.Kept, ", "))
		}
		for _, l := range p.Failed {
			a.Screen.Printf("%s: not activated: %s: %s\n", p.Bucket, l.Name, text.SafeName(l.Why))
		}
	}
	waiting := 0
	for _, k := range keys {
		if k.Outcome == replicate.KeyWaiting {
			waiting++
			continue
		}
		printKeyPromotion(a, k)
	}
	if waiting > 0 {
		a.Screen.Printf("keys that are not valid until all buckets of their source are promoted: %d\n", waiting)
	}
}

func printKeyPromotion(a *app.App, k replicate.KeyPromotion) {
	line := k.Outcome
	if k.Why != "" {
		line += "; " + k.Why
	}
	subject := "key " + strings.TrimSpace(k.ID+" "+k.Name)
	if k.Kind != "" {
		subject = k.Kind + " " + k.Name + report.OfOwner(k.Owner)
	}
	_ = a.Screen.PrintLine(k, "%s: %s", text.SafeName(subject), text.SafeName(line))
}

func countFailedPromotions(done []replicate.Promotion, keys []replicate.KeyPromotion) error {
	partial := &app.Partial{All: len(done) + len(keys)}
	for _, p := range done {
		if len(p.Failed) > 0 || p.Incomplete != "" {
			partial.Failed++
		}
	}
	for _, k := range keys {
		if k.Outcome == replicate.KeyFailed {
			partial.Failed++
		}
	}
	if partial.Failed == 0 {
		return nil
	}
	return partial
}
