package fleet

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Disk is one of several disks of a blockserver.
type Disk struct {
	client Client
	node   *pb.BlockNode
	// Name is what the user has typed, fit for printing, and folder the path in it.
	Name, folder string
	// Now is the last known state.
	Now report.Disk
}

// FindDisk returns the disk of a node that name stands for, a FOLDER or MACHINE:FOLDER. It returns nil for the node's
// only disk.
func (c Client) FindDisk(ctx context.Context, number uint32, name string) (*Disk, error) {
	node, all, err := c.findDisks(ctx, number, reopenTimeout)
	if err != nil {
		return nil, err
	}
	_, folder := SplitNodeName(name)
	d := &Disk{client: c, node: node, Name: text.SafeName(name), folder: folder}
	if d.isWholeNode(all) {
		return nil, nil
	}
	return d, d.findIn(all)
}

func (c Client) findDisks(ctx context.Context, number uint32, timeout time.Duration) (*pb.BlockNode, []report.Disk, error) {
	nodes, err := c.ListNodes(ctx)
	if err != nil {
		return nil, nil, err
	}
	at := slices.IndexFunc(nodes, func(n *pb.BlockNode) bool { return n.GetNode() == number })
	if at < 0 {
		return nil, nil, report.NoSuchNode(number)
	}
	all, err := c.readDisks(ctx, nodes[at], timeout)
	return nodes[at], all, err
}

// readDisks returns the disks of a node. It outlasts a restart of the blockserver.
func (c Client) readDisks(ctx context.Context, n *pb.BlockNode, timeout time.Duration) (all []report.Disk, err error) {
	err = repeatWhileUnavailable(ctx, timeout, func() (err error) {
		all, err = report.ReadDisks(ctx, c.Blockservers, n)
		return err
	})
	return all, err
}

// isWholeNode reports whether the folder is that of the node's only disk.
func (d *Disk) isWholeNode(all []report.Disk) bool {
	return len(all) == 1 && isFolderOf(d.folder, all[0].Path)
}

// findIn updates d.Now, and refuses a disk that does not work.
func (d *Disk) findIn(all []report.Disk) error {
	at := slices.IndexFunc(all, func(disk report.Disk) bool { return isFolderOf(d.folder, disk.Path) })
	if at < 0 {
		return protocol.Errorf(protocol.Changed, "node %d no longer has a disk in %s; `ashlar disk list` shows its disks", d.node.GetNode(), d.Name)
	}
	d.Now = all[at]
	if d.Now.State == "failed" || d.Now.State == "missing" {
		return protocol.Errorf(protocol.PreconditionFailed,
			"%s is one of %d disks of node %d, and does not work (%s); `ashlar disk forget %[3]d %[5]s` gives it up, and the number %[3]d names the whole node",
			d.Name, len(all), d.Now.Node, d.Now.State, d.Now.Disk)
	}
	return nil
}

// Send starts or cancels the drain of the disk, or removes it.
func (d *Disk) Send(ctx context.Context, action pb.DrainDiskRequest_Action) error {
	id, err := protocol.ParseID(d.Now.Disk)
	if err != nil {
		return err
	}
	request := &pb.DrainDiskRequest{Disk: id[:], Action: action}
	return repeatWhileUnavailable(ctx, reopenTimeout, func() error {
		return d.client.Blockservers.Call(ctx, d.node.GetAddress(), protocol.PathDiskDrain, request, &pb.DrainDiskAnswer{})
	})
}

// AwaitDrained waits until the disk has no blocks left. It prints a line when something has changed.
func (d *Disk) AwaitDrained(ctx context.Context) error {
	ifStopped := fmt.Sprintf("the drain continues; the same command waits for it again, and `ashlar node cancel-drain %s` cancels it", d.Name)
	return d.client.app.Await(ctx, time.Second, ifStopped, func() (bool, string, error) {
		all, err := d.client.readDisks(ctx, d.node, reopenTimeout)
		if err == nil {
			err = d.findIn(all)
		}
		switch {
		case err != nil || d.Now.State == "drained":
			return true, "", err
		case d.Now.State != "draining":
			return true, "", protocol.Errorf(protocol.Changed,
				"the drain of %s was canceled, by an operator or because the node has lost its other disks; check `ashlar disk list`, and run the command again", d.Name)
		}
		line := fmt.Sprintf("%d blocks left, %s", d.Now.Blocks, text.Size(d.Now.UsedBytes))
		if d.Now.Why != "" {
			line += "; waits for: " + text.SafeName(d.Now.Why)
		}
		return false, line, nil
	})
}

// ForgetDisk gives up a missing or failed disk of a node. name is its folder, or the beginning of its id.
func (c Client) ForgetDisk(ctx context.Context, number uint32, name string, loss bool) (report.Disk, error) {
	n, all, err := c.findDisks(ctx, number, restartTimeout)
	if err != nil {
		return report.Disk{}, err
	}
	disk, err := pickDisk(all, name)
	if err != nil {
		return disk, err
	}
	id, err := protocol.ParseID(disk.Disk)
	if err != nil {
		return disk, err
	}
	if loss {
		noteUnreachable(ctx, c.app, c.Cluster)
	}
	mayBeDone := false
	err = repeatWhileUnavailable(ctx, reopenTimeout, func() error {
		err := c.Blockservers.Call(ctx, n.GetAddress(), protocol.PathDiskForget, &pb.ForgetDiskRequest{Disk: id[:], AcceptLoss: loss}, &pb.ForgetDiskAnswer{})
		if mayBeDone && protocol.KindOf(err) == protocol.NotFound {
			return nil
		}
		mayBeDone = mayBeDone || protocol.KindOf(err) == protocol.UnknownOutcome
		return err
	})
	if err != nil && !loss {
		noteUnreachable(ctx, c.app, c.Cluster)
	}
	return disk, err
}

// pickDisk finds the one disk whose id begins with name, or that has this folder.
func pickDisk(all []report.Disk, name string) (found report.Disk, err error) {
	count := 0
	for _, d := range all {
		hasID := name != "" && strings.HasPrefix(d.Disk, strings.ToLower(name))
		if hasID || isFolderOf(name, d.Path) {
			found = d
			count++
		}
	}
	switch {
	case count == 0:
		return found, protocol.Errorf(protocol.NotFound, "the node has no disk %s; `ashlar disk list` shows all disks", protocol.Quote(name))
	case count > 1:
		return found, protocol.Errorf(protocol.InvalidArgument, "%d disks of the node match %s; give the id, or more of its digits", count, protocol.Quote(name))
	case found.State != "missing" && found.State != "failed":
		return found, protocol.Errorf(protocol.PreconditionFailed,
			"disk %s is not missing (%s): only a missing or failed disk can be forgotten; `ashlar node drain FOLDER` empties one that works", found.Disk, found.State)
	}
	return found, nil
}

const (
	// reopenTimeout bounds the wait for a blockserver that closes a failed disk, and registers again without it.
	reopenTimeout = time.Minute
	// restartTimeout bounds the wait for its port meanwhile. It is short, because the server may have stopped instead.
	restartTimeout = 15 * time.Second
	reopenPause    = 500 * time.Millisecond
)

// repeatWhileUnavailable outlasts the restart of a node, which also cuts the requests in progress.
func repeatWhileUnavailable(ctx context.Context, timeout time.Duration, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		err := try()
		kind := protocol.KindOf(err)
		mayPass := kind == protocol.Unavailable || kind == protocol.NotRegistered || kind == protocol.UnknownOutcome
		if !mayPass || !sleep.For(ctx, reopenPause) {
			return err
		}
	}
}
