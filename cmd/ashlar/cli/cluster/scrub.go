package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/blockserver/scrub"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ScrubCommand makes `ashlar scrub`.
func ScrubCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "scrub",
		Short: "Show and control the scrub, which finds bit rot",
		Long: "The scrub finds bit rot in files that nobody reads. Each blockserver reads all its block files\n" +
			"periodically, bypassing the page cache, and compares them with their hashes. It quarantines a corrupt\n" +
			"copy, and the cluster makes a new one from another copy. This is switched on by default, and slow enough\n" +
			"not to disturb other work.",
	}
	cmd.AddCommand(
		scrubStatusCommand(a),
		scrubChangeCommand(a, pb.ScrubRequest_START, "start", "Verify everything now, faster than usual", "started a full scrub"),
		scrubChangeCommand(a, pb.ScrubRequest_PAUSE, "pause", "Pause the scrub until you resume it, even across restarts", "paused the scrub"),
		scrubChangeCommand(a, pb.ScrubRequest_RESUME, "resume", "Resume the scrub after a pause", "resumed the scrub"),
		scrubPaceCommand(a), scrubDamagedCommand(a),
	)
	return cmd
}

func scrubStatusCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show when all files were last verified, and which were bad", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return fleet.WithClient(cmd.Context(), a, func(ctx context.Context, d fleet.Client) error {
				nodes, err := d.ListNodes(ctx)
				if err != nil {
					return err
				}
				return printScrub(a, nodes)
			})
		},
	}
}

func printScrub(a *app.App, nodes []*pb.BlockNode) error {
	all := report.ScrubOfNodes(nodes)
	if a.Screen.JSON {
		return a.Screen.PrintJSON(all)
	}
	now := time.Now()
	if s := report.SumScrubs(nodes); s != nil {
		a.Screen.Printf("%s\n\n", s.Summary(now))
	}
	rows := [][]string{{"NODE", "ADDRESS", "PASS", "VERIFIED", "BAD", "REPAIRED", "WAITING", "STATE"}}
	for _, n := range all {
		state := "runs"
		switch {
		case !n.Told:
			state = "not known"
		case n.Problem != "":
			state = text.SafeName(n.Problem)
		case n.Paused:
			state = "paused"
		case n.IsLate(now):
			state = "late"
		}
		rows = append(rows, []string{
			fmt.Sprint(n.Node), n.Address, fmt.Sprintf("%d%%", n.PassPermille/10), fmt.Sprintf("%d files, %s", n.Files, text.Size(n.Bytes)),
			fmt.Sprint(n.Bad), fmt.Sprint(n.Repaired), fmt.Sprint(n.Waiting), state,
		})
	}
	return a.Screen.PrintTable(rows)
}

func scrubChangeCommand(a *app.App, action pb.ScrubRequest_Action, use, short, done string) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return changeScrub(cmd.Context(), a, &pb.ScrubRequest{Action: action}, done)
		},
	}
}

func scrubPaceCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "pace TIME", Short: "Set the scrub interval, within which all blocks are verified", Args: cobra.ExactArgs(1),
		Long: "pace sets the time within which every block file is verified. It must be at least an hour. With\n" +
			"\"default\", each blockserver uses its own --scrub-within again.",
		Example: "  ashlar scrub pace 7d\n  ashlar scrub pace default",
		RunE: func(cmd *cobra.Command, args []string) error {
			q := &pb.ScrubRequest{Action: pb.ScrubRequest_PACE}
			if !strings.EqualFold(args[0], "default") {
				within, err := text.ParseWithin(args[0], scrub.MaxWithin)
				if err != nil {
					return protocol.Errorf(protocol.InvalidArgument, "%w", err)
				}
				if within < scrub.MinWithin || within > scrub.MaxWithin {
					return protocol.Errorf(protocol.InvalidArgument, "a scrub interval of %s is out of range; give a time from %s to %s, such as 14d",
						args[0], text.Duration(scrub.MinWithin), text.Duration(scrub.MaxWithin))
				}
				q.WithinSeconds = uint64(within / time.Second)
			}
			return changeScrub(cmd.Context(), a, q, "set the scrub interval to "+args[0])
		},
	}
}

func changeScrub(ctx context.Context, a *app.App, q *pb.ScrubRequest, done string) error {
	return fleet.WithClient(ctx, a, func(ctx context.Context, d fleet.Client) error {
		told, err := d.ChangeScrub(ctx, q)
		if err != nil {
			return err
		}
		return a.Screen.PrintResult(map[string]int{"told": told}, "%s on %s\n", done, text.Count(uint64(told), "blockserver"))
	})
}
