package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/internal/text"
)

func nodeRemoveCommand(a *app.App) *cobra.Command {
	var loss bool
	cmd := nodeVerbCommand(a, "remove {N | --machine NAME}", "Remove a node or a machine that will not return", func(ctx context.Context, c *client.Client, n uint32) error {
		operator := admin.New(c)
		before, _ := report.FindNode(ctx, operator, n) // Remove reports an invalid node number
		noteRedundancy := fleet.WatchRedundancy(ctx, a, operator)
		if err := fleet.RemoveNode(ctx, a, c, n, before.Copies > 0, loss, nodePrinter{a}); err != nil {
			return err
		}
		defer noteRedundancy()
		kept, err := giveup.AwaitRelease(ctx, c, n)
		if err != nil {
			return err
		}
		if kept != "" {
			a.Screen.Notef("the cluster still uses metaserver %s on the disk of node %d; keep that disk until `ashlar member list` no longer shows it",
				report.ShortID(kept), n)
		}
		if !before.Answers && before.State != "removed" {
			defer a.Screen.Notef("%s", giveup.UnerasedAdvice)
		}
		return printRemoved(ctx, a, operator, n, before.Copies)
	})
	cmd.Long = "remove takes a node out of the cluster permanently, and revokes its certificates. With the last node of a\n" +
		"machine, it also revokes the machine's login. The machine can join again after you empty its data folder.\n\n" +
		"If the node responds, drain it first: remove is refused while it has copies, and if too few nodes\n" +
		"would remain for the copies of a block. If it does not respond, wait until its blocks are re-replicated\n" +
		"on other nodes: remove is refused if blocks would be left with too few copies, which it lists.\n" +
		"It then also counts the objects that --accept-loss would damage, by bucket.\n\n" +
		"With `ashlar server`, it returns when the metaserver on the node's disk has left the Raft group too.\n\n" +
		"The folder of one of several disks of a blockserver removes only that disk, which must be drained.\n\n" +
		"An automatic replication factor falls with the number of nodes. So one of two disks can be\n" +
		"removed when it has died, if the other one has every block.\n\n" +
		"--machine removes all nodes and metaservers of lost machines of `ashlar server`. It is refused if they\n" +
		"respond, or may hold the last copy of a block. If the quorum was lost with them, run it on one surviving\n" +
		"machine, beside its server. It then needs --accept-loss, because the last changes may be lost.\n" +
		"While there is a quorum, a machine's host name, or its first label, also names it."
	cmd.Example = "  ashlar node drain 4 --wait\n  ashlar node remove 4\n  ashlar node remove --machine host3"
	acceptDisks(a, cmd, removeDisk)
	acceptMachines(cmd, "`names` of lost or stopped machines, as under MACHINE or else ZONE in ashlar node list", func(ctx context.Context, names []string) error {
		return fleet.GiveUpMachines(ctx, a, names, loss, nodePrinter{a})
	})
	cmd.Flags().BoolVar(&loss, "accept-loss", false, "remove it even if blocks are left with too few copies, or none")
	return cmd
}

// printRemoved prints a removed node, the number of copies it held, and the repair work that remains.
func printRemoved(ctx context.Context, a *app.App, c *admin.Client, n uint32, copies uint64) error {
	node, err := report.FindNode(ctx, c, n)
	if err != nil {
		return err
	}
	if err := printNodes(a, []report.Node{node}, nil); err != nil {
		return err
	}
	if copies > 0 {
		a.Screen.Notef("%d blocks had a copy on the removed node; `ashlar status` shows how many still have fewer copies than wanted", copies)
	}
	// The node is already removed, so an error here does not fail the command.
	found, err := c.Findings(ctx, false)
	if err != nil {
		return nil
	}
	for _, f := range report.FindingsOf(found.GetFindings()) {
		if f.Code == "too-few-blockservers" {
			a.Screen.Notef("%s: %s", f.What, f.Next)
		}
	}
	return nil
}

func (a nodePrinter) GivenUp(result giveup.Result) error {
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
