package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// oneDisk is one of several disks of a blockserver.
type oneDisk struct {
	app    *app.App
	client diskClient
	node   *pb.BlockNode
	// name is what the user has typed, fit for printing, and folder the path in it.
	name, folder string
	// now is the last known state.
	now report.Disk
}

// acceptDisks makes a command of nodeVerbCommand act on one disk, if it gets the folder of a node that has several.
func acceptDisks(a *app.App, cmd *cobra.Command, run func(context.Context, *oneDisk) error) *cobra.Command {
	runForNode := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		_, folder := splitNodeName(args[0])
		if folder == "" {
			return runForNode(cmd, args)
		}
		number, err := findNode(cmd.Context(), a, args[0])
		if err != nil {
			return err
		}
		return withDiskClient(cmd.Context(), a, func(ctx context.Context, c diskClient) error {
			node, err := c.findBlockNode(ctx, number)
			if err != nil {
				return err
			}
			d := &oneDisk{app: a, client: c, node: node, name: text.SafeName(args[0]), folder: folder}
			all, err := d.readAll(ctx)
			if err != nil {
				return err
			}
			if d.isWholeNode(all) {
				return runForNode(cmd, []string{fmt.Sprint(number)})
			}
			if err := d.findIn(all); err != nil {
				return err
			}
			return run(ctx, d)
		})
	}
	return cmd
}

// readAll returns the disks of the node. It outlasts a restart of the blockserver.
func (d *oneDisk) readAll(ctx context.Context) (all []report.Disk, err error) {
	err = repeatWhileUnavailable(ctx, reopenTimeout, func() (err error) {
		all, err = report.ReadDisks(ctx, d.client.rpc, d.node)
		return err
	})
	return all, err
}

// isWholeNode reports whether the folder is that of the node's only disk.
func (d *oneDisk) isWholeNode(all []report.Disk) bool {
	return len(all) == 1 && isFolderOf(d.folder, all[0].Path)
}

// findIn updates d.now, and refuses a disk that does not work.
func (d *oneDisk) findIn(all []report.Disk) error {
	at := slices.IndexFunc(all, func(disk report.Disk) bool { return isFolderOf(d.folder, disk.Path) })
	if at < 0 {
		return protocol.Errorf(protocol.Changed, "node %d no longer has a disk in %s; `ashlar disk list` shows its disks", d.node.GetNode(), d.name)
	}
	d.now = all[at]
	if d.now.State == "failed" || d.now.State == "missing" {
		return protocol.Errorf(protocol.PreconditionFailed,
			"%s is one of %d disks of node %d, and does not work (%s); `ashlar disk forget %[3]d %[5]s` gives it up, and the number %[3]d names the whole node",
			d.name, len(all), d.now.Node, d.now.State, d.now.Disk)
	}
	return nil
}

func (d *oneDisk) send(ctx context.Context, action pb.DrainDiskRequest_Action) error {
	id, err := protocol.ParseID(d.now.Disk)
	if err != nil {
		return err
	}
	request := &pb.DrainDiskRequest{Disk: id[:], Action: action}
	err = repeatWhileUnavailable(ctx, reopenTimeout, func() error {
		return d.client.rpc.Call(ctx, d.node.GetAddress(), protocol.PathDiskDrain, request, &pb.DrainDiskAnswer{})
	})
	if protocol.KindOf(err) == protocol.NotFound { // The blockserver lacks the route.
		return protocol.Errorf(protocol.Unsupported,
			"node %d runs an earlier release, which cannot drain or remove one of its disks; upgrade it first, or give the number %[1]d for the whole node", d.now.Node)
	}
	return err
}

// print prints the disk in this state, or else the sentence.
func (d *oneDisk) print(state, format string, args ...any) error {
	if d.app.Screen.JSON {
		d.now.State = state
		return d.app.Screen.PrintJSON(d.now)
	}
	d.app.Screen.Printf(format+"\n", args...)
	return nil
}

func drainDisk(ctx context.Context, d *oneDisk, wait bool) error {
	if err := d.send(ctx, pb.DrainDiskRequest_START); err != nil {
		return err
	}
	if !wait {
		return d.print("draining", "the blocks of %s move to the other disks of node %d; `ashlar disk list` shows the progress", d.name, d.now.Node)
	}
	for last := ""; ; {
		all, err := d.readAll(ctx)
		if err == nil {
			err = d.findIn(all)
		}
		switch {
		case err != nil:
			return err
		case d.now.State == "drained":
			d.noteBadCopies()
			return d.print("drained", "%s is drained: the other disks of node %d have its blocks; `ashlar node remove %[1]s` takes it out", d.name, d.now.Node)
		case d.now.State != "draining":
			return protocol.Errorf(protocol.Changed,
				"the drain of %s was canceled, by an operator or because the node has lost its other disks; check `ashlar disk list`, and run the command again", d.name)
		}
		line := fmt.Sprintf("%d blocks left, %s", d.now.Blocks, text.Size(d.now.UsedBytes))
		if d.now.Why != "" {
			line += "; waits for: " + text.SafeName(d.now.Why)
		}
		if line != last {
			d.app.Screen.Notef("%s", line)
		}
		last = line
		if !sleep.For(ctx, time.Second) {
			d.app.Screen.Notef("the drain continues; the same command waits for it again, and `ashlar node cancel-drain %s` cancels it", d.name)
			return ctx.Err()
		}
	}
}

func (d *oneDisk) noteBadCopies() {
	if d.now.Quarantined > 0 {
		d.app.Screen.Notef("corrupt copies have not moved (%d); keep the disk for `ashlar heal` until `ashlar doctor` says that all is well", d.now.Quarantined)
	}
}

func cancelDiskDrain(ctx context.Context, d *oneDisk) error {
	if err := d.send(ctx, pb.DrainDiskRequest_CANCEL); err != nil {
		return err
	}
	return d.print("works", "%s takes new blocks again; those that have moved stay on the other disks", d.name)
}

func removeDisk(ctx context.Context, d *oneDisk) error {
	if err := d.send(ctx, pb.DrainDiskRequest_REMOVE); err != nil {
		return err
	}
	d.noteBadCopies()
	return d.print("removed", "node %d has closed %s, and erased its private key there; take the folder out of --data.\n"+
		"The node is suspect until its inventory has confirmed the moved blocks, which `ashlar status` shows", d.now.Node, d.name)
}
