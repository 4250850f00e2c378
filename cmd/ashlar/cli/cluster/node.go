package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// NodeCommand makes `ashlar node`.
func NodeCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "node",
		Short: "Show, drain, maintain and remove blockservers",
		Long: "A node is a blockserver, the process that stores the content of objects. With `ashlar server`, each\n" +
			"disk is a node. Its state is joining, up, down, maintenance, draining, drained or\n" +
			"removed. The cluster notices by itself when a node is down, up again, or drained. The commands\n" +
			"below start the other states. A new node gets its share of the blocks by itself, unless\n" +
			"`ashlar node settings` has turned that off.\n\n" +
			"N is the number of a node. Its address, its machine, its folder or MACHINE:FOLDER work too, if only one\n" +
			"node has them. If a blockserver has several disks, drain, cancel-drain and remove take a folder to mean\n" +
			"only that disk.",
	}
	cmd.AddCommand(
		nodeListCommand(a),
		nodeVerbCommand(a, "show N", "Show one node", func(ctx context.Context, c *client.Client, n uint32) error { return printNode(ctx, a, admin.New(c), n) }),
		nodeDrainCommand(a),
		acceptDisks(a, nodeVerbCommand(a, "cancel-drain N", "Undo a drain", func(ctx context.Context, c *client.Client, n uint32) error {
			change := []*pb.NodeChange{{Node: n, Kind: pb.NodeChange_CANCEL_DRAIN}}
			return fleet.ChangeLayout(ctx, a, admin.New(c), change, fmt.Sprintf("the drain of node %d was canceled", n), nodePrinter{a})
		}), cancelDiskDrain),
		nodeMaintenanceCommand(a), nodeRemoveCommand(a), nodeMayStopCommand(a), nodeSettingsCommand(a),
	)
	return cmd
}

func nodeListCommand(a *app.App) *cobra.Command {
	var removed, stale bool
	cmd := &cobra.Command{
		Use: "list", Example: "  ashlar node list", Short: "List the nodes", Args: cobra.NoArgs,
		Long: "list shows the nodes. COMMITTED is the size of all copies that the metadata counts on the node.\n" +
			"USED and FREE are what the node itself reports, including files that are just being written or\n" +
			"deleted. FOLDER is known only while the node responds.",
		RunE: runWithAdmin(a, func(ctx context.Context, c *admin.Client, _ []string) error {
			list, err := c.Nodes(ctx, stale, removed)
			if err != nil {
				return err
			}
			if stale && !a.Screen.JSON {
				a.Screen.Notef("any metaserver may have responded; the columns ANSWERS, USED and FREE are accurate only if it is the leader")
			}
			nodes, folders := report.NodesOf(list), fleet.Folders{}
			if !stale && !a.Screen.JSON {
				folders.Complete(ctx, a, nodes...)
			}
			return printNodes(a, nodes, folders)
		}),
	}
	cmd.Flags().BoolVar(&removed, "removed", false, "list removed nodes too")
	cmd.Flags().BoolVar(&stale, "stale", false, "ask any metaserver and not the leader; its data may be old")
	return cmd
}

func printNodes(a *app.App, nodes []report.Node, folders fleet.Folders) error {
	rows := [][]string{{"NODE", "ADDRESS", "ZONE", "STATE", "ANSWERS", "COPIES", "COMMITTED", "USED", "FREE", "CAPACITY", "FOLDER", "WAITS FOR"}}
	for _, n := range nodes {
		rows = append(rows, []string{
			fmt.Sprint(n.Node), n.Address, cmdutil.TextOrDash(n.Zone), n.StateText(),
			respondsText(n.Answers, n.SilentSinceUnixMs), fmt.Sprint(n.Copies), text.Size(n.CommittedBytes),
			text.Size(n.UsedBytes), text.Size(n.FreeBytes), text.Size(n.CapacityBytes), folders.Summarize(n.Node), cmdutil.TextOrDash(n.WaitsFor),
		})
	}
	return a.Screen.PrintResultTable(nodes, addMachineColumn(rows, nodes))
}

// addMachineColumn puts the machines of the nodes after their zones, unless each machine is named after its zone.
func addMachineColumn(rows [][]string, nodes []report.Node) [][]string {
	if !slices.ContainsFunc(nodes, func(n report.Node) bool { return n.Machine != "" }) {
		return rows
	}
	at := slices.Index(rows[0], "ZONE") + 1
	rows[0] = slices.Insert(rows[0], at, "MACHINE")
	for i, n := range nodes {
		rows[i+1] = slices.Insert(rows[i+1], at, cmdutil.TextOrDash(n.MachineName()))
	}
	return rows
}

func printNode(ctx context.Context, a *app.App, c *admin.Client, node uint32) error {
	n, err := report.FindNode(ctx, c, node)
	if err != nil {
		return err
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(n)
	}
	weight := "by capacity"
	if n.Weight > 0 {
		weight = fmt.Sprintf("%d, as if it had so many GiB", n.Weight)
	}
	rows := [][]string{
		{"node", fmt.Sprintf("%d at %s", n.Node, n.Address)},
		{"zone", cmdutil.TextOrDash(n.Zone)},
		{"state", fmt.Sprintf("%s since %s", n.StateText(), cmdutil.TimeText(n.StateSinceUnixMs))},
		{"answers", respondsText(n.Answers, n.SilentSinceUnixMs)},
		{"weight", weight},
		{"places", fmt.Sprintf("%d of %d partitions", n.Places, protocol.Partitions)},
		{"committed", fmt.Sprintf("%d copies, %s", n.Copies, text.Size(n.CommittedBytes))},
		{"used", fmt.Sprintf("%s of %s, %s free", text.Size(n.UsedBytes), text.Size(n.CapacityBytes), text.Size(n.FreeBytes))},
		{"owes", fmt.Sprintf("%d deletes to acknowledge", n.OwedDeletes)},
		{"critical", fmt.Sprintf("%d blocks would keep too few copies without it", n.CriticalBlocks)},
	}
	for _, folder := range (fleet.Folders{}).Complete(ctx, a, n)[n.Node] {
		rows = append(rows, []string{"folder", text.SafeName(folder)})
	}
	if n.LeftBlocks > 0 {
		rows = append(rows, []string{"left", fmt.Sprintf("%d blocks, %s", n.LeftBlocks, text.Size(n.LeftBytes))})
	}
	return a.Screen.PrintTable(append(rows, []string{"waits for", cmdutil.TextOrDash(n.WaitsFor)}))
}

// nodeVerbCommand makes a command that takes one node.
func nodeVerbCommand(a *app.App, use, short string, fn func(context.Context, *client.Client, uint32) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			node, err := fleet.FindNode(cmd.Context(), a, args[0])
			if err != nil {
				return err
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error { return fn(cmd.Context(), c, node) })
		},
	}
}

// acceptMachines gives a command of nodeVerbCommand the flag --machine, which takes the place of the node's number.
func acceptMachines(cmd *cobra.Command, usage string, run func(ctx context.Context, names []string) error) {
	machines, runForNode := cmd.Flags().StringSlice("machine", nil, usage), cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("machine") && len(*machines) > 0 {
			return cobra.ExactArgs(0)(cmd, args)
		}
		return cobra.ExactArgs(1)(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return run(cmd.Context(), *machines)
		}
		return runForNode(cmd, args)
	}
}

// respondsText says whether a server responds and, if not, since when.
func respondsText(does bool, silentSinceUnixMs int64) string {
	if does {
		return "yes"
	}
	return "no" + report.SinceText(silentSinceUnixMs)
}

// nodePrinter is the fleet.Printer of all commands.
type nodePrinter struct{ *app.App }
