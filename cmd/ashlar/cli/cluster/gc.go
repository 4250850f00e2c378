package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// reclamation has the classes of background work that collect garbage. A metadata restore pauses them, and state.PausedNames.
const reclamation = 1<<state.ClassDelete | 1<<state.ClassCondemn | 1<<state.ClassReap

// GCCommand makes `ashlar gc`.
func GCCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "gc",
		Short: "Show and control garbage collection",
		Long: "A block that nothing refers to is garbage. The cluster keeps it for a grace period. Then the leader\n" +
			"condemns it (marks it for deletion), every node deletes its copy, and the record of\n" +
			"the block is removed.\n\n" +
			"Garbage that the newest automatic backup of the metadata may reference stays until a newer backup is\n" +
			"complete. The leader starts that backup when the grace period expires.\n\n" +
			"gc shows this work, pauses it, and can skip the waits. It never deletes a block that is still in\n" +
			"use.",
	}
	cmd.AddCommand(
		&cobra.Command{
			Use: "status", Example: "  ashlar gc status", Short: "Count the garbage and show what it is waiting for", Args: cobra.NoArgs,
			RunE: runWithClient(a, func(ctx context.Context, c *client.Client, _ []string) error { return printGCStatus(ctx, a, c) }),
		},
		gcPlanCommand(a),
		gcRunCommand(a),
		&cobra.Command{
			Use: "pause", Example: "  ashlar gc pause", Short: "Pause garbage collection", Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				return cmdutil.ChangeWorkSettings(cmd.Context(), a, &pb.WorkSetRequest{Pause: reclamation})
			},
		},
		gcResumeCommand(a),
		gcSetCommand(a),
	)
	return cmd
}

// parseCodeWait returns the milliseconds of a flag, or nil if it is not given.
func parseCodeWait(cmd *cobra.Command, name string) (*uint64, error) {
	if !config.IsGiven(cmd, name) {
		return nil, nil
	}
	d, err := apply.ParseCodeWait(cmd.Flags().Lookup(name).Value.String())
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--%s must be %w", name, err)
	}
	return new(uint64(d.Milliseconds())), nil
}

func gcSetCommand(a *app.App) *cobra.Command {
	var grace time.Duration
	var yields string
	var tranquility, orders, audit uint32
	cmd := &cobra.Command{
		Use: "set", Short: "Change the grace period, the delays of erasure coding and the speed of background work", Args: cobra.NoArgs,
		Example: "  ashlar gc set --grace 1h --tranquility 100\n  ashlar gc set --code-after 7d",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			q := &pb.WorkSetRequest{}
			if q.CodeAfterMs, err = parseCodeWait(cmd, "code-after"); err != nil {
				return err
			}
			if q.RecodeWithinMs, err = parseCodeWait(cmd, "recode-within"); err != nil {
				return err
			}
			if q.GraceMs, err = parseMilliseconds(cmd, "grace", grace, "1h"); err != nil {
				return err
			}
			q.TranquilityPercent = ifGiven(cmd, "tranquility", tranquility)
			if config.IsGiven(cmd, "yield") {
				on, err := bucketsetting.ParseSwitch(yields)
				if err != nil {
					return protocol.Errorf(protocol.InvalidArgument, "--yield must be on or off, not %s", protocol.Quote(yields))
				}
				q.NeverYields = new(!on)
			}
			q.OrdersPerNode = ifGiven(cmd, "orders-per-node", orders)
			q.AuditKeepRows = ifGiven(cmd, "audit-rows", audit)
			return cmdutil.ChangeWorkSettings(cmd.Context(), a, q)
		},
	}
	cmd.Flags().Uint32Var(&audit, "audit-rows", 0, "keep at most this many `rows` of the audit log; 0 means the default")
	cmd.Flags().DurationVar(&grace, "grace", 0, "grace period: keep a block for this `time` after its last object was deleted")
	cmd.Flags().String("code-after", "", "in a bucket with an erasure code, new blocks stay replicated for this `time`; initially 1d")
	cmd.Flags().String("recode-within", "", "replace a stripe with few deleted blocks after this `time`; initially 30d")
	cmd.Flags().Uint32Var(&tranquility, "tranquility", 0, "pause between two steps for this `percent` of the time that the last step took")
	cmd.Flags().StringVar(&yields, "yield", "", "whether repair, drains and erasure coding yield to client requests, `on|off`; initially on")
	cmd.Flags().Uint32Var(&orders, "orders-per-node", 0, "send at most this many `orders` (background tasks) to a node at once; 0 means the default")
	return cmd
}

func gcRunCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "run", Example: "  ashlar gc run", Short: "Delete garbage now, without waiting for the grace period", Args: cobra.NoArgs,
		Long: "run deletes garbage now that would otherwise wait: blocks whose grace period has not expired, and\n" +
			"deletes that have failed and wait for their next attempt. Each run skips the wait for a limited\n" +
			"number of blocks, so run it again for more. If they wait for a backup of the metadata, the leader\n" +
			"starts one now.",
		RunE: runWithAdmin(a, func(ctx context.Context, c *admin.Client, _ []string) error {
			for _, class := range []uint32{state.ClassCondemn, state.ClassDelete, state.ClassReap} {
				if err := c.RetryWork(ctx, &pb.WorkRetryRequest{Class: class}); err != nil {
					return err
				}
			}
			return printRetried(a, "ashlar gc status", "condemn", "delete", "reap")
		}),
	}
}

// printRetried says that the leader will try failed work of these classes again now. look
// is the command that shows the progress.
func printRetried(a *app.App, look string, classes ...string) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(map[string]any{"retried": classes})
	}
	a.Screen.Notef("the leader retries this work now; `%s` shows the progress", look)
	return nil
}

func gcPlanCommand(a *app.App) *cobra.Command {
	var limit uint32
	cmd := &cobra.Command{
		Use: "plan", Example: "  ashlar gc plan", Short: "Show what the leader would do next, without doing it", Args: cobra.NoArgs,
		RunE: runWithAdmin(a, func(ctx context.Context, c *admin.Client, _ []string) error {
			resp, err := c.PlanWork(ctx, limit)
			if err != nil {
				return err
			}
			return printWorkPlan(a, report.PlanOf(resp))
		}),
	}
	cmd.Flags().Uint32Var(&limit, "limit", 0, "list at most this many `steps` (default 100)")
	return cmd
}

func printWorkPlan(a *app.App, p report.Plan) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(p)
	}
	for _, s := range p.Steps {
		a.Screen.Printf("%s\n", s)
	}
	if p.MoreSteps > 0 {
		a.Screen.Printf("and %d more steps\n", p.MoreSteps)
	}
	if len(p.Steps) == 0 {
		a.Screen.Printf("there is no work to do now\n")
	}
	return printWaiting(a, p.Waiting)
}

func printWaiting(a *app.App, list []report.Waiting) error {
	if len(list) == 0 {
		return nil
	}
	rows := [][]string{{"WAITING", "LANE", "BLOCKS", "FOR"}}
	for _, w := range list {
		count := fmt.Sprint(w.Count)
		if isAboutStripes(w.Class) {
			count = text.Count(uint64(w.Count), "stripe")
		}
		if w.AtLeast {
			count += " or more"
		}
		rows = append(rows, []string{w.Class, laneText(w.Class, w.Lane), count, w.Why})
	}
	return a.Screen.PrintTable(rows)
}

func printGCStatus(ctx context.Context, a *app.App, c *client.Client) error {
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}
	list, err := admin.New(c).Work(ctx, &pb.WorkListRequest{Limit: 1})
	if err != nil {
		return err
	}
	plan, err := admin.New(c).PlanWork(ctx, 0)
	if err != nil {
		return err
	}
	s, settings, p := report.StatusOf(status), report.WorkSettingsOf(list.GetSettings()), report.PlanOf(plan)
	after, pins := "", [][]string(nil)
	if v := list.GetBackupPinsAfter(); v != nil {
		after = pbversion.From(v).String()
		pins = [][]string{{"backup", "garbage from after version " + after + " stays until the next backup of the metadata"}}
		if v.Generation == 0 {
			pins[0][1] = "nothing is deleted before the next backup of the metadata, if the leader makes backups"
		}
	}
	if c := s.Coding; c != nil && c.SpentBlocks > 0 {
		pins = append(pins, []string{
			"spent", fmt.Sprintf("%d blocks, %s, stay until their stripes are replaced", c.SpentBlocks, text.Size(c.SpentStoredBytes)),
		})
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(map[string]any{
			"backup_pins_after": after, "coding": s.Coding,
			"counters": s.Counters, "settings": settings, "waiting": p.Waiting, "version": s.Version, "watermark": s.Watermark,
		})
	}
	n := s.Counters
	err = a.Screen.PrintTable(slices.Concat([][]string{
		{"references", fmt.Sprintf("%d to take back, of %d ended objects", n.UnreferenceLeft, n.UnreferenceJobs)},
		{"unreferenced", fmt.Sprintf("%d blocks, %s", n.UnreferencedBlocks, text.Size(n.UnreferencedStoredBytes))},
		{"condemned", fmt.Sprintf("%d blocks, %s", n.CondemnedBlocks, text.Size(n.CondemnedStoredBytes))},
		{"version", s.Version + ", reaped up to " + s.Watermark},
	}, pins, cmdutil.WorkSettingsRows(settings)))
	if err != nil {
		return err
	}
	return printWaiting(a, p.Waiting)
}

// ifGiven returns value if its flag is given, and else nil.
func ifGiven[T any](cmd *cobra.Command, flag string, value T) *T {
	if !config.IsGiven(cmd, flag) {
		return nil
	}
	return &value
}

// parseMilliseconds is ifGiven for a duration, which must not be negative. example ends the error.
func parseMilliseconds(cmd *cobra.Command, flag string, d time.Duration, example string) (*uint64, error) {
	if d < 0 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--%s must not be negative; give a time such as %s", flag, example)
	}
	return ifGiven(cmd, flag, uint64(d.Milliseconds())), nil
}
