package cluster

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ResyncCommand makes `ashlar resync`.
func ResyncCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resync",
		Short: "Show and control the background work on blocks",
		Long: "resync shows and controls the cluster's background work on blocks. The classes of work are redundancy\n" +
			"(makes missing copies), move, delete, condemn (marks garbage for deletion), reap (removes the records of\n" +
			"deleted blocks) and scrub. Erasure coding adds code (begins stripes), seal (completes them), rebuild\n" +
			"(reconstructs lost shards) and recode (replaces stripes). If work fails, the cluster retries it with\n" +
			"backoff. resync shows why it has failed, and can start the next attempt at once. pause and resume also\n" +
			"take convert, which gives existing objects their bucket's code or its higher replication factor.",
	}
	cmd.AddCommand(resyncListCommand(a), resyncRetryCommand(a), resyncPauseCommand(a, "pause", "Pause a class of work; redundancy by default"),
		resyncPauseCommand(a, "resume", "Continue a class of work; redundancy by default"))
	return cmd
}

func resyncListCommand(a *app.App) *cobra.Command {
	var class string
	var limit uint32
	var failed bool
	cmd := &cobra.Command{
		Use: "list", Short: "List scheduled work: how often it failed, why, and when it is due", Args: cobra.NoArgs,
		Example: "  ashlar resync list --failed\n  ashlar resync list --class delete",
		RunE: func(cmd *cobra.Command, _ []string) error {
			q := &pb.WorkListRequest{Limit: limit, Failed: failed}
			if class != "" {
				n, err := report.ParseClass(class)
				if err != nil {
					return err
				}
				q.Class = n
			}
			return listWork(cmd.Context(), a, q)
		},
	}
	cmd.Flags().StringVar(&class, "class", "", "only this `class`")
	cmd.Flags().Uint32Var(&limit, "limit", 0, "list at most this many `rows` (default 100)")
	cmd.Flags().BoolVar(&failed, "failed", false, "only work that has failed before")
	return cmd
}

func listWork(ctx context.Context, a *app.App, q *pb.WorkListRequest) error {
	resp, err := cmdutil.CallAdmin(ctx, a, func(c *admin.Client) (*pb.WorkListAnswer, error) { return c.Work(ctx, q) })
	if err != nil {
		return err
	}
	work := report.WorkOf(resp.GetRows())
	if a.Screen.JSON {
		return a.Screen.PrintJSON(map[string]any{"rows": work, "more": resp.GetMore(), "settings": report.WorkSettingsOf(resp.GetSettings())})
	}
	rows := [][]string{{"CLASS", "LANE", "HASH", "STATE", "DETAIL"}}
	for _, w := range work {
		rows = append(rows, []string{w.Class, laneText(w.Class, w.Lane), workSubjectText(w), w.StateText(time.Now()), w.Detail})
	}
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	if resp.GetMore() {
		a.Screen.Notef("there are more rows; a higher --limit shows them")
	}
	return nil
}

func resyncRetryCommand(a *app.App) *cobra.Command {
	var class string
	cmd := &cobra.Command{
		Use: "retry [HASH | STRIPE]", Example: "  ashlar resync retry --class delete", Short: "Retry failed work now", Args: cobra.MaximumNArgs(1),
		Long: "retry starts the next attempt of failed work at once: of the whole class, or for one block. For the\n" +
			"classes that work on stripes, give the id that `ashlar resync list` shows.\n\n" + hashHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := report.ParseClass(class)
			if err != nil {
				return err
			}
			q := &pb.WorkRetryRequest{Class: n}
			if len(args) > 0 {
				hash, err := findWorkSubject(cmd.Context(), a, n, args[0])
				if err != nil {
					return err
				}
				q.Hash = hash[:]
			}
			if err := cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, c *admin.Client) error { return c.RetryWork(ctx, q) }); err != nil {
				return err
			}
			return printRetried(a, "ashlar resync list", class)
		},
	}
	cmd.Flags().StringVar(&class, "class", "redundancy", "the `class` of the work")
	return cmd
}

func resyncPauseCommand(a *app.App, verb, short string) *cobra.Command {
	return &cobra.Command{
		Use: verb + " [CLASS...]", Example: "  ashlar resync " + verb + " redundancy scrub", Short: short,
		RunE: func(cmd *cobra.Command, args []string) error {
			mask := uint32(0)
			for _, word := range args {
				n, err := report.ParseClass(word)
				if err != nil {
					return err
				}
				mask |= 1 << n
			}
			if len(args) == 0 {
				mask = 1 << state.ClassRedundancy
			}
			q := &pb.WorkSetRequest{Pause: mask}
			if verb == "resume" {
				q = &pb.WorkSetRequest{Resume: mask}
			}
			if q.GetResume()&(1<<state.ClassDelete) != 0 {
				if err := checkParityMayGo(cmd, a); err != nil {
					return err
				}
			}
			return cmdutil.ChangeWorkSettings(cmd.Context(), a, q)
		},
	}
}
