package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Printer shows the results of a procedure as they come. An error ends the procedure.
type Printer interface {
	GivenUp(giveup.Result) error
	Forgotten(report.Disk) error
	Applied(*pb.LayoutPlanAnswer, *pb.LayoutApplyAnswer) error
	MayStop(report.Stop) error
}

// GiveUpFolders gives up disks of the server on this machine.
func GiveUpFolders(ctx context.Context, a *app.App, names []string, loss bool, show Printer) (err error) {
	q := giveup.Request{Disks: slices.Clone(names), AcceptLoss: loss}
	for i, name := range names {
		if name == "" {
			return protocol.Errorf(protocol.InvalidArgument, "the folder of a disk must not be empty")
		}
		if disks.IsID(name) {
			continue
		}
		if q.Disks[i], err = filepath.Abs(name); err != nil {
			return err
		}
	}
	err = giveUpHere(ctx, a, q, show)
	if errors.Is(err, control.ErrNoServer) || protocol.KindOf(err) == protocol.NotFound {
		err = forgetAtBlockservers(ctx, a, q, err, show)
	}
	if errors.Is(err, control.ErrNoServer) {
		return protocol.Errorf(protocol.PreconditionFailed,
			"%w, and no `ashlar blockserver`; start it, and run the command beside it, as its user. From another machine, use `ashlar disk forget --node N`", control.ErrNoServer)
	}
	return err
}

// forgetAtBlockservers sends each folder of q to the blockserver on this machine that has it. It returns otherwise if none
// runs.
func forgetAtBlockservers(ctx context.Context, a *app.App, q giveup.Request, otherwise error, show Printer) error {
	sockets := monitor.ListRunning(a.RoleMemories()...)
	maps.DeleteFunc(sockets, func(name, _ string) bool { return !strings.HasPrefix(name, string(diagnosis.Blockserver)) })
	for _, folder := range q.Disks {
		var disk role.Forgotten
		err := otherwise
		for _, socket := range sockets {
			err = repeatWhileUnavailable(ctx, reopenTimeout, func() error {
				return control.Call(ctx, socket, role.PathForget, role.ForgetRequest{Folder: folder, AcceptLoss: q.AcceptLoss}, &disk)
			})
			if protocol.KindOf(err) != protocol.NotFound {
				break
			}
		}
		if err != nil {
			return err
		}
		if err := show.Forgotten(disk.Disk); err != nil {
			return err
		}
		revokeForgottenHere(ctx, a, disk)
	}
	return nil
}

// GiveUpMachines prefers the server on this machine, which can also act without a quorum.
func GiveUpMachines(ctx context.Context, a *app.App, names []string, loss bool, show Printer) error {
	err := giveUpHere(ctx, a, giveup.Request{Machines: names, AcceptLoss: loss}, show)
	if !errors.Is(err, control.ErrNoServer) {
		return err
	}
	return giveUpAtLeader(ctx, a, show, "without a quorum, run the command on a surviving machine, as the user of its server",
		func(c *client.Client) (giveup.Result, error) { return giveup.Machines(ctx, c, names, loss) })
}

// GiveUpNode removes a node that does not respond, and gives its place to a successor.
func GiveUpNode(ctx context.Context, a *app.App, node uint32, loss bool, show Printer) error {
	return giveUpAtLeader(ctx, a, show, "without a quorum, run `ashlar disk forget` with the disk's folder, on its machine",
		func(c *client.Client) (giveup.Result, error) { return giveup.ReplaceNode(ctx, c, node, loss) })
}

// giveUpHere sends q to the first server on this machine that knows what it names.
func giveUpHere(ctx context.Context, a *app.App, q giveup.Request, show Printer) error {
	failed := control.ErrNoServer
	for _, login := range a.LocalServers() {
		var result giveup.Result
		switch err := control.Call(ctx, login, giveup.Path, q, &result); {
		case err == nil:
			return show.GivenUp(result)
		case protocol.KindOf(err) == protocol.NotFound:
			failed = err
		case !errors.Is(err, control.ErrNoServer):
			return err
		}
	}
	return failed
}

func giveUpAtLeader(ctx context.Context, a *app.App, show Printer, withoutLeader string, remove func(*client.Client) (giveup.Result, error)) error {
	return a.WithClient(ctx, func(c *client.Client) error {
		if err := AwaitLeader(ctx, c); protocol.KindOf(err) == protocol.Unavailable {
			return app.WithHint(err, withoutLeader)
		} else if err != nil {
			return err
		}
		result, err := remove(c)
		if err != nil {
			return err
		}
		return show.GivenUp(result)
	})
}

// DefaultCriticalBlocks is the default limit on the blocks that `ashlar node may-stop` lists as having too few copies
// without the node.
const DefaultCriticalBlocks = 20

// RemoveNode takes a node out of the cluster. If that is refused, it shows the blocks and objects at risk.
func RemoveNode(ctx context.Context, a *app.App, c *client.Client, n uint32, hasCopies, loss bool, show Printer) error {
	sayCost := func() {
		if !hasCopies {
			return
		}
		if count, ok := countUnreadable(ctx, a, c, []uint32{n}); ok {
			a.Screen.Notef("%s", count.Cost(fmt.Sprintf("Removing node %d", n)))
		}
	}
	if loss {
		sayCost()
	}
	err := admin.New(c).Remove(ctx, n, loss)
	if !loss && protocol.KindOf(err) == protocol.Locked {
		_, err = swapHere(ctx, a, giveup.Swap{Node: n}, err)
	}
	if kind := protocol.KindOf(err); !loss && (kind == protocol.PreconditionFailed || kind == protocol.Unavailable) {
		defer sayCost()
	}
	if protocol.KindOf(err) == protocol.PreconditionFailed {
		if stop, serr := admin.New(c).MayStop(ctx, n, DefaultCriticalBlocks); serr == nil && stop.GetCriticalBlocks() > 0 {
			return cmp.Or(show.MayStop(report.StopOf(n, stop)), err)
		}
	}
	return err
}
