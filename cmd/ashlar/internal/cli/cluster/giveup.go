package cluster

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/giveup"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/control"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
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
	if errors.Is(err, control.ErrNoServer) {
		return protocol.Errorf(protocol.PreconditionFailed,
			"%w; start it, and run the command beside it, as its user. From another machine, use `ashlar disk forget --node N`", control.ErrNoServer)
	}
	return err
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
		func(c *client.Client) (giveup.Result, error) { return giveup.Node(ctx, c, node, loss) })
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
	return nil
}
