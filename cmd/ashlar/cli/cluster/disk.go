package cluster

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// DiskCommand makes `ashlar disk`.
func DiskCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "disk",
		Short: "List the disks of blockservers, forget a lost one, or unlock an encrypted one",
		Long: "A blockserver runs with the disks that work. Blocks of a missing or failed disk are copied again\n" +
			"to its other disks, or to other nodes. Pending deletes on that disk wait until it is back or\n" +
			"forgotten.",
	}
	cmd.AddCommand(diskListCommand(a), diskForgetCommand(a), diskUnlockCommand(a))
	return cmd
}

func diskListCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Example: "  ashlar disk list", Short: "List the disks of all blockservers that respond", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return fleet.WithClient(cmd.Context(), a, func(ctx context.Context, d fleet.Client) error {
				nodes, err := d.ListNodes(ctx)
				if err != nil {
					return err
				}
				all, machines := []report.Disk{}, map[uint32]string{}
				for _, n := range nodes {
					machines[n.GetNode()] = machineOf(n)
					some, err := report.ReadDisks(ctx, d.Blockservers, n)
					if err != nil {
						a.Screen.Notef("the disks of node %d are missing from this list, because the request to it failed: %v", n.GetNode(), err)
						continue
					}
					all = append(all, some...)
				}
				return printDisks(a, all, machines)
			})
		},
	}
}

func printDisks(a *app.App, all []report.Disk, machines map[uint32]string) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(all)
	}
	rows := [][]string{{"NODE", "DISK", "STATE", "BLOCKS", "USED", "FREE", "CAPACITY", "PATH", "MACHINE"}}
	for _, d := range all {
		rows = append(rows, []string{
			fmt.Sprint(d.Node), d.Disk, d.State, fmt.Sprint(d.Blocks), text.Size(d.UsedBytes), text.Size(d.FreeBytes),
			text.Size(d.CapacityBytes), cmdutil.TextOrDash(d.Path), machines[d.Node],
		})
	}
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	for _, d := range all {
		if d.Why != "" {
			a.Screen.Printf("\nnode %d, disk %s: %s\n", d.Node, d.Disk, text.SafeName(d.Why))
		}
	}
	return nil
}

func diskForgetCommand(a *app.App) *cobra.Command {
	var loss bool
	var whole string
	cmd := &cobra.Command{
		Use: "forget {DIR... | --node N | NODE DISK}", Short: "Give up a failed disk, so that a new one can replace it",
		Long: "forget tells the cluster that a failed or missing disk will not return. Its copies are rebuilt at once.\n" +
			"It is refused while the disk may hold the last copy of a block. It then counts the objects that\n" +
			"need the disk, by bucket. --accept-loss forgets the disk anyway.\n\n" +
			"Run it beside the running `ashlar server` or `ashlar blockserver`, and name the disk's folder. The\n" +
			"server lets go of the disk, and takes an empty one in the same folder by itself. With an operator's login,\n" +
			"a blockserver also gets a new certificate, and the one on the old disk is revoked.\n\n" +
			"With `ashlar server`, the id in the log also names a disk, and the command works even if the disk has\n" +
			"cost the quorum. That server never uses the forgotten disk again, unless you empty it.\n\n" +
			"From another machine, name the NODE and the DISK that `ashlar disk list` shows, or its first digits or PATH.\n" +
			"If that was the node's only disk, as always with `ashlar server`, or the whole node is lost, name only\n" +
			"--node. A new blockserver that waits at the same address then gets its place in the layout.",
		Example: "  ashlar disk forget /srv/disk2\n  ashlar disk forget --node 4\n  ashlar disk forget 3 5ad1",
		RunE: func(cmd *cobra.Command, args []string) error {
			show := nodePrinter{a}
			isNumber := len(args) > 0 && strings.Trim(args[0], "0123456789") == "" && !disks.IsID(args[0])
			switch hasNode := cmd.Flags().Changed("node"); {
			case hasNode && len(args) == 0:
				node, err := fleet.FindNode(cmd.Context(), a, whole)
				if err != nil {
					return err
				}
				return fleet.GiveUpNode(cmd.Context(), a, node, loss, show)
			case hasNode || len(args) == 0 || isNumber && len(args) != 2:
				return protocol.Errorf(protocol.InvalidArgument, "name the folders of disks, or only --node N, or a NODE and its DISK")
			case !isNumber:
				err := fleet.GiveUpFolders(cmd.Context(), a, args, loss, show)
				if err != nil && namesMachine(args) {
					return app.WithHint(err, "for a disk of another machine, write `ashlar disk forget NODE DISK`, with the number that `ashlar disk list` shows as NODE")
				}
				return err
			}
			node, err := report.ParseNode(args[0])
			if err != nil {
				return err
			}
			return fleet.WithClient(cmd.Context(), a, func(ctx context.Context, d fleet.Client) error {
				disk, err := d.ForgetDisk(ctx, node, args[1], loss)
				if err != nil {
					return err
				}
				defer d.RevokeForgotten(ctx, node)
				return show.Forgotten(disk)
			})
		},
	}
	cmd.Flags().StringVar(&whole, "node", "", "`number`, address or machine of the disk's node, which leaves the cluster")
	cmd.Flags().BoolVar(&loss, "accept-loss", false, "forget it even if blocks are left without any copy")
	return cmd
}

// namesMachine reports whether args look like MACHINE:FOLDER or MACHINE FOLDER rather than like local folders.
func namesMachine(args []string) bool {
	if _, err := os.Lstat(args[0]); err == nil || disks.IsID(args[0]) {
		return false
	}
	machine, _, hasFolder := strings.Cut(args[0], ":/")
	return !strings.ContainsAny(machine, `/\`) && (hasFolder || len(args) == 2)
}

// machineOf returns the host of a node. On loopback, the name of its machine says more.
func machineOf(n *pb.BlockNode) string {
	if hostport.IsLoopback(n.GetAddress()) && topology.MachineOf(n) != "" {
		return topology.MachineOf(n)
	}
	return hostport.Host(n.GetAddress())
}

func (a nodePrinter) Forgotten(disk report.Disk) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(disk)
	}
	a.Screen.Printf("node %d has forgotten disk %s; the cluster repairs its blocks from other copies, and `ashlar status` shows the progress\n",
		disk.Node, disk.Disk)
	if disk.Path == "" {
		a.Screen.Notef("the node does not know the folder of that disk; to add a new one, start the blockserver once with --format")
	} else {
		a.Screen.Notef("mount an empty disk for %s, and make the server's user its owner; the node then takes it by itself", text.SafeName(disk.Path))
	}
	a.Screen.Notef("the old disk keeps its data; erase or destroy it")
	return nil
}
