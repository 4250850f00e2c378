package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// LayoutCommand makes `ashlar layout`.
func LayoutCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "layout",
		Short: "Show, plan and change how blocks are spread over the nodes",
		Long: "The layout decides which nodes store which blocks. It divides all blocks into 4,096 partitions by\n" +
			"their hashes, and chooses the nodes of each partition, by their capacities and zones.\n\n" +
			"Change the layout in two steps: `ashlar layout plan` shows what a change would do, and\n" +
			"`ashlar layout apply` makes the change. The cluster then moves blocks while clients read and\n" +
			"write. Each block always keeps enough copies.",
	}
	cmd.AddCommand(layoutShowCommand(a), layoutPlanCommand(a), layoutApplyCommand(a), layoutHistoryCommand(a))
	return cmd
}

func layoutShowCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "show", Example: "  ashlar layout show", Short: "Show the current layout and the share of each node", Args: cobra.NoArgs,
		RunE: runWithAdmin(a, func(ctx context.Context, c *admin.Client, _ []string) error {
			layouts, err := c.Layouts(ctx)
			if err != nil {
				return err
			}
			list, err := c.Nodes(ctx, false, false)
			if err != nil {
				return err
			}
			return printLayout(a, report.LayoutsOf(layouts), report.NodesOf(list))
		}),
	}
}

func printLayout(a *app.App, layouts []report.Layout, nodes []report.Node) error {
	if len(layouts) == 0 {
		return protocol.Errorf(protocol.LayoutUnready, "there is no layout yet, because too few blockservers have joined")
	}
	moving := 0
	for _, l := range layouts {
		if l.State == "moving" {
			moving++
		}
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(map[string]any{"layout": layouts[0], "moving_layouts": moving, "nodes": nodes})
	}
	a.Screen.Printf("layout version %d, since %s: %s\n",
		layouts[0].LayoutVersion, cmdutil.TimeText(layouts[0].AppliedUnixMs), cmdutil.TextOrDash(layouts[0].Reason))
	if moving > 0 {
		a.Screen.Printf("some blocks are still placed by %d older layouts; `ashlar job list` shows the progress\n", moving)
	}
	rows := [][]string{{"NODE", "ZONE", "STATE", "WEIGHT", "PLACES", "COPIES", "COMMITTED", "CAPACITY"}}
	for _, n := range nodes {
		weight := "capacity"
		if n.Weight > 0 {
			weight = fmt.Sprint(n.Weight)
		}
		rows = append(rows, []string{
			fmt.Sprint(n.Node), cmdutil.TextOrDash(n.Zone), n.StateText(), weight, fmt.Sprint(n.Places), fmt.Sprint(n.Copies),
			text.Size(n.CommittedBytes), text.Size(n.CapacityBytes),
		})
	}
	return a.Screen.PrintTable(rows)
}

func layoutPlanCommand(a *app.App) *cobra.Command {
	var ch layoutChanges
	cmd := &cobra.Command{
		Use: "plan", Short: "Show what a change would do, and change nothing", Args: cobra.NoArgs,
		Long: "plan shows each node before and after a change, how much data would move, and what could go wrong.\n" +
			"It changes nothing. Without flags it shows how the nodes would be balanced again.",
		Example: "  ashlar layout plan --add 5 --add 6\n  ashlar layout plan --drain 2 --weight 3=2048 --zone 4=rack2",
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := ch.parseChanges(func(name string) (uint32, error) { return fleet.FindNode(cmd.Context(), a, name) })
			if err != nil {
				return err
			}
			return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, c *admin.Client) error {
				plan, err := c.Plan(ctx, list)
				if err != nil {
					return err
				}
				return printLayoutPlan(a, report.LayoutPlanOf(plan), formatLayoutFlags(list))
			})
		},
	}
	ch.bind(cmd)
	return cmd
}

func printLayoutPlan(a *app.App, p report.LayoutPlan, flags string) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(p)
	}
	rows := [][]string{{"NODE", "ZONE", "CAPACITY", "PLACES", "AFTER", "BYTES", "AFTER"}}
	for _, s := range p.Shares {
		rows = append(rows, []string{
			fmt.Sprint(s.Node), cmdutil.TextOrDash(s.Zone), text.Size(s.CapacityBytes), fmt.Sprint(s.PlacesBefore), fmt.Sprint(s.PlacesAfter),
			text.Size(s.BytesBefore), text.Size(s.BytesAfter),
		})
	}
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	places := uint32(0)
	for _, s := range p.Shares {
		places += s.PlacesAfter
	}
	a.Screen.Printf("\nmoves %d of %d places (at least %d must), about %d blocks, %s\n",
		p.MovedPlaces, places, p.LeastPlaces, p.MovedBlocks, text.Size(p.MovedBytes))
	for _, r := range p.Risks {
		a.Screen.Printf("note: %s\n", r)
	}
	a.Screen.Printf("\nashlar layout apply --if-version %d%s\n", p.LayoutVersion, flags)
	return nil
}

func layoutApplyCommand(a *app.App) *cobra.Command {
	var ch layoutChanges
	var at uint64
	var reason string
	var acceptZoneLoss bool
	cmd := &cobra.Command{
		Use: "apply --if-version V", Short: "Make a planned change", Args: cobra.NoArgs,
		Long: "apply makes the change that `ashlar layout plan` has shown. Use the same flags as for the plan,\n" +
			"and the version that the plan printed. If the layout has changed since then, apply changes nothing\n" +
			"and exits with 4. Make a new plan in that case.",
		Example: "  ashlar layout apply --if-version 7 --add 5 --add 6 --reason \"rack 2\"",
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := ch.parseChanges(func(name string) (uint32, error) { return fleet.FindNode(cmd.Context(), a, name) })
			if err != nil {
				return err
			}
			if !config.IsGiven(cmd, "if-version") {
				return protocol.Errorf(protocol.InvalidArgument, "--if-version is required; give the version that `ashlar layout plan` printed")
			}
			return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, c *admin.Client) error {
				plan, err := c.Plan(ctx, list)
				if err != nil {
					return err
				}
				if plan.GetLayoutVersion() != at {
					return protocol.Errorf(protocol.Changed,
						"the layout is at version %d, not %d: it has changed since the plan. Nothing was done; run `ashlar layout plan` again",
						plan.GetLayoutVersion(), at)
				}
				return fleet.ApplyLayout(ctx, a, c, plan, reason, acceptZoneLoss, nodePrinter{a})
			})
		},
	}
	ch.bind(cmd)
	cmd.Flags().Uint64Var(&at, "if-version", 0, "the `version` that layout plan printed")
	cmd.Flags().BoolVar(&acceptZoneLoss, "accept-zone-loss", false, "change zones although objects then no longer survive the loss of one")
	cmd.Flags().StringVar(&reason, "reason", "", "`text` that says why; `ashlar layout history` shows it")
	return cmd
}

func layoutHistoryCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "history", Example: "  ashlar layout history", Short: "List the current and older layouts, newest first", Args: cobra.NoArgs,
		Long: "history lists all layouts, newest first. A layout is retired when no block is placed by it any\n" +
			"more.",
		RunE: runWithAdmin(a, func(ctx context.Context, c *admin.Client, _ []string) error {
			list, err := c.Layouts(ctx)
			if err != nil {
				return err
			}
			layouts := report.LayoutsOf(list)
			rows := [][]string{{"VERSION", "STATE", "APPLIED", "CHANGES", "REASON"}}
			for _, l := range layouts {
				rows = append(rows, []string{
					fmt.Sprint(l.LayoutVersion), l.State, cmdutil.TimeText(l.AppliedUnixMs),
					cmdutil.TextOrDash(layoutChangesText(l.Changes)), cmdutil.TextOrDash(l.Reason),
				})
			}
			return a.Screen.PrintResultTable(layouts, rows)
		}),
	}
}

func (a nodePrinter) Applied(plan *pb.LayoutPlanAnswer, resp *pb.LayoutApplyAnswer) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(map[string]any{"layout_version": resp.GetLayoutVersion(), "sweep": resp.GetSweep()})
	}
	a.Screen.Printf("layout version %d is in effect\n", resp.GetLayoutVersion())
	if resp.GetSweep() > 0 {
		a.Screen.Printf("about %d blocks move, %s; `ashlar job show sweep-%d` shows the progress\n",
			plan.GetMovedBlocks(), text.Size(plan.GetMovedBytes()), resp.GetSweep())
	}
	return nil
}
