package cluster

import (
	"context"
	"errors"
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
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// giveUpFolders gives up disks of the server on this machine.
func giveUpFolders(ctx context.Context, a *app.App, names []string, loss bool) (err error) {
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
	err = giveUpHere(ctx, a, q)
	if errors.Is(err, control.ErrNoServer) || protocol.KindOf(err) == protocol.NotFound {
		err = forgetAtBlockservers(ctx, a, q, err)
	}
	if errors.Is(err, control.ErrNoServer) {
		return protocol.Errorf(protocol.PreconditionFailed,
			"%w, and no `ashlar blockserver`; start it, and run the command beside it, as its user. From another machine, use `ashlar disk forget --node N`", control.ErrNoServer)
	}
	return err
}

// forgetAtBlockservers sends each folder of q to the blockserver on this machine that has it. It returns otherwise if none
// runs.
func forgetAtBlockservers(ctx context.Context, a *app.App, q giveup.Request, otherwise error) error {
	sockets := monitor.ListRunning(a.RoleMemories()...)
	maps.DeleteFunc(sockets, func(name, _ string) bool { return !strings.HasPrefix(name, string(diagnosis.Blockserver)) })
	for _, folder := range q.Disks {
		var disk report.Disk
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
		if err := printForgotten(a, disk); err != nil {
			return err
		}
	}
	return nil
}

// giveUpMachines prefers the server on this machine, which can also act without a quorum.
func giveUpMachines(ctx context.Context, a *app.App, names []string, loss bool) error {
	err := giveUpHere(ctx, a, giveup.Request{Machines: names, AcceptLoss: loss})
	if !errors.Is(err, control.ErrNoServer) {
		return err
	}
	return giveUpAtLeader(ctx, a, "without a quorum, run the command on a surviving machine, as the user of its server",
		func(c *client.Client) (giveup.Result, error) { return giveup.Machines(ctx, c, names, loss) })
}

func giveUpNode(ctx context.Context, a *app.App, node uint32, loss bool) error {
	return giveUpAtLeader(ctx, a, "without a quorum, run `ashlar disk forget` with the disk's folder, on its machine",
		func(c *client.Client) (giveup.Result, error) { return giveup.ReplaceNode(ctx, c, node, loss) })
}

// applyOrSwap applies a plan. If object lock forbids that, it asks the servers on this machine, which may swap a disk.
func applyOrSwap(ctx context.Context, a *app.App, c *admin.Client, plan *pb.LayoutPlanAnswer, reason string) (*pb.LayoutApplyAnswer, error) {
	resp, err := c.Apply(ctx, plan, reason)
	if protocol.KindOf(err) == protocol.Locked {
		return swapHere(ctx, a, giveup.Swap{Plan: plan, Reason: reason}, err)
	}
	return resp, err
}

// swapHere sends q to the servers on this machine. It returns refusal if object lock stops them too.
func swapHere(ctx context.Context, a *app.App, q giveup.Swap, refusal error) (resp *pb.LayoutApplyAnswer, _ error) {
	for _, login := range a.LocalServers() {
		err := control.Call(ctx, login, giveup.PathSwap, q, &resp)
		if err == nil {
			a.Screen.Notef("ashlar: object lock forbids lowering the replication factor or the write quorum. This change went past it, as the swap of a disk, " +
				"so locked versions are now kept as they were before the new disk came; the audit log has it")
		}
		if !errors.Is(err, control.ErrNoServer) && protocol.KindOf(err) != protocol.Locked {
			return resp, err
		}
	}
	return nil, refusal
}

// giveUpHere sends q to the first server on this machine that knows what it names.
func giveUpHere(ctx context.Context, a *app.App, q giveup.Request) error {
	failed := control.ErrNoServer
	for _, login := range a.LocalServers() {
		var result giveup.Result
		switch err := control.Call(ctx, login, giveup.Path, q, &result); {
		case err == nil:
			return printGivenUp(a, result)
		case protocol.KindOf(err) == protocol.NotFound:
			failed = err
		case !errors.Is(err, control.ErrNoServer):
			return err
		}
	}
	return failed
}

func giveUpAtLeader(ctx context.Context, a *app.App, withoutLeader string, remove func(*client.Client) (giveup.Result, error)) error {
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := awaitLeader(ctx, c); protocol.KindOf(err) == protocol.Unavailable {
		return app.WithHint(err, withoutLeader)
	} else if err != nil {
		return err
	}
	result, err := remove(c)
	if err != nil {
		return err
	}
	return printGivenUp(a, result)
}

func printGivenUp(a *app.App, result giveup.Result) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(result)
	}
	a.Screen.Printf("%s\n", result.Cost)
	if result.NewGroup {
		a.Screen.Printf("The metadata has a quorum again.\n")
	}
	if len(result.Nodes) > 0 {
		a.Screen.Printf("Removed %s. `ashlar status` shows how many blocks still lack copies.\n", text.Count(uint64(len(result.Nodes)), "node"))
	}
	for _, note := range result.Notes {
		a.Screen.Printf("%s\n", note)
	}
	if len(result.Nodes) > 0 {
		a.Screen.Notef("%s", giveup.UnerasedAdvice)
	}
	return nil
}
