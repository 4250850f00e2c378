package cluster

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// nodeSettingsCommand returns `ashlar node settings`, which sets the timeouts after which the leader marks a node
// down and re-replicates its blocks.
func nodeSettingsCommand(a *app.App) *cobra.Command {
	var down, away time.Duration
	var auto bool
	cmd := &cobra.Command{
		Use: "settings", Short: "Show or change when an unresponsive node counts as down", Args: cobra.NoArgs,
		Long: "If a node has not responded for the time --down-after, it is down and gets no new blocks. After the\n" +
			"time --away-after, its blocks are re-replicated on other nodes. With --auto-layout=false, a new node\n" +
			"of a cluster with data gets blocks only after `ashlar layout apply --add`. Without flags, settings\n" +
			"shows the current values.",
		Example: "  ashlar node settings --down-after 1m --away-after 30m",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			const example = "1m, or 0 for the default"
			q := &pb.WorkSetRequest{AutoLayout: ifGiven(cmd, "auto-layout", auto)}
			if q.DownAfterMs, err = parseMilliseconds(cmd, "down-after", down, example); err != nil {
				return err
			}
			if q.AwayAfterMs, err = parseMilliseconds(cmd, "away-after", away, example); err != nil {
				return err
			}
			return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, c *admin.Client) error { return changeNodeSettings(ctx, a, c, q) })
		},
	}
	cmd.Flags().DurationVar(&down, "down-after", 0, "a node is down after this `time` without a response; 0 means the default, 30s")
	cmd.Flags().DurationVar(&away, "away-after", 0,
		"re-replicate a node's blocks on other nodes after this `time` without a response; 0 means the default, 10m")
	cmd.Flags().BoolVar(&auto, "auto-layout", false, "give blocks to nodes as soon as they join")
	return cmd
}

func changeNodeSettings(ctx context.Context, a *app.App, c *admin.Client, q *pb.WorkSetRequest) (err error) {
	var s *pb.WorkSettings
	if q.DownAfterMs != nil || q.AwayAfterMs != nil || q.AutoLayout != nil {
		s, err = c.SetWork(ctx, q)
	} else {
		s, err = c.WorkSettings(ctx)
	}
	if err != nil {
		return err
	}
	w := report.WorkSettingsOf(s)
	document := map[string]any{"down_after_ms": w.DownAfterMs, "away_after_ms": w.AwayAfterMs, "auto_layout": w.AutoLayout}
	return a.Screen.PrintResultTable(document, [][]string{
		{"down after", text.Duration(time.Duration(w.DownAfterMs) * time.Millisecond)},
		{"away after", text.Duration(time.Duration(w.AwayAfterMs) * time.Millisecond)},
		{"auto layout", cmdutil.YesNo(w.AutoLayout)},
	})
}
