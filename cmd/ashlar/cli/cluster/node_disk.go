package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/protocol/pb"
)

// acceptDisks makes a command of nodeVerbCommand act on one disk, if it gets the folder of a node that has several.
func acceptDisks(a *app.App, cmd *cobra.Command, run func(context.Context, *app.App, *fleet.Disk) error) *cobra.Command {
	runForNode := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if _, folder := fleet.SplitNodeName(args[0]); folder == "" {
			return runForNode(cmd, args)
		}
		number, err := fleet.FindNode(cmd.Context(), a, args[0])
		if err != nil {
			return err
		}
		return fleet.WithClient(cmd.Context(), a, func(ctx context.Context, c fleet.Client) error {
			d, err := c.FindDisk(ctx, number, args[0])
			if err != nil {
				return err
			}
			if d == nil {
				return runForNode(cmd, []string{fmt.Sprint(number)})
			}
			return run(ctx, a, d)
		})
	}
	return cmd
}

// printDisk prints the disk in this state, or else the sentence.
func printDisk(a *app.App, d *fleet.Disk, state, format string, args ...any) error {
	d.Now.State = state
	return a.Screen.PrintResult(d.Now, format+"\n", args...)
}

func drainDisk(ctx context.Context, a *app.App, d *fleet.Disk, wait bool) error {
	if err := d.Send(ctx, pb.DrainDiskRequest_START); err != nil {
		return err
	}
	if !wait {
		return printDisk(a, d, "draining", "the blocks of %s move to the other disks of node %d; `ashlar disk list` shows the progress", d.Name, d.Now.Node)
	}
	if err := d.AwaitDrained(ctx); err != nil {
		return err
	}
	noteBadCopies(a, d)
	return printDisk(a, d, "drained", "%s is drained: the other disks of node %d have its blocks; `ashlar node remove %[1]s` takes it out", d.Name, d.Now.Node)
}

func noteBadCopies(a *app.App, d *fleet.Disk) {
	if d.Now.Quarantined > 0 {
		a.Screen.Notef("corrupt copies have not moved (%d); keep the disk for `ashlar heal` until `ashlar doctor` says that all is well", d.Now.Quarantined)
	}
}

func cancelDiskDrain(ctx context.Context, a *app.App, d *fleet.Disk) error {
	if err := d.Send(ctx, pb.DrainDiskRequest_CANCEL); err != nil {
		return err
	}
	return printDisk(a, d, "works", "%s takes new blocks again; those that have moved stay on the other disks", d.Name)
}

func removeDisk(ctx context.Context, a *app.App, d *fleet.Disk) error {
	if err := d.Send(ctx, pb.DrainDiskRequest_REMOVE); err != nil {
		return err
	}
	noteBadCopies(a, d)
	return printDisk(a, d, "removed", "node %d has closed %s, and erased its private key there; take the folder out of --data.\n"+
		"The node is suspect until its inventory has confirmed the moved blocks, which `ashlar status` shows", d.Now.Node, d.Name)
}
