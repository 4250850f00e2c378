package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/internal/health/damage"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

func scrubDamagedCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "damaged", Short: "List the objects that cannot be read completely", Args: cobra.NoArgs,
		Long: "damaged lists the objects that cannot be read, also noncurrent versions and those in the trash and\n" +
			"in snapshots. A block is lost if the cluster has no copy of it, and too few shards of its stripe.\n" +
			"It is unreachable if these are only on nodes or disks that do not respond.\n\n" +
			"The cluster deletes nothing of a damaged object. `ashlar heal` repairs it. So does storing the same\n" +
			"content again, under any name.",
		RunE: runWithClient(a, func(ctx context.Context, c *client.Client, _ []string) error { return listDamaged(ctx, a, c) }),
	}
}

// damagedPage is how many objects are printed at a time. After the loss of several machines, all may be damaged.
const damagedPage = 10_000

// unreadable collects the blocks and objects that cannot be read.
type unreadable struct {
	// printed counts the objects that earlier batches of output have listed.
	printed int
	objects []report.Damaged
	damage.Count
	lostBlocks, unreachableBlocks uint64
}

func listDamaged(ctx context.Context, a *app.App, c *client.Client) error {
	var found unreadable
	leaderErr := fleet.AwaitLeader(ctx, c)
	if leaderErr == nil {
		leaderErr = found.countBlocks(ctx, c)
	}
	for h, err := range damage.Objects(ctx, c, damage.Query{Unreachable: leaderErr == nil}) {
		if err != nil {
			return err
		}
		if h.GetBucket() == protocol.BackupBucket {
			continue
		}
		if len(found.objects) == damagedPage {
			if err := found.printPage(a, false); err != nil {
				return err
			}
		}
		found.objects = append(found.objects, report.DamagedOf(h))
		found.Add(h)
	}
	if err := found.printPage(a, true); err != nil {
		return err
	}
	if leaderErr != nil {
		return fmt.Errorf("%w; so the list lacks the objects whose nodes or disks do not respond", leaderErr)
	}
	if !a.Screen.JSON {
		found.printSums(a)
	}
	return nil
}

func (u *unreadable) countBlocks(ctx context.Context, c *client.Client) error {
	for b, err := range damage.Blocks(ctx, c, damage.Query{Unreachable: true}) {
		switch {
		case err != nil:
			return err
		case b.GetLost():
			u.lostBlocks++
		default:
			u.unreachableBlocks++
		}
	}
	return nil
}

// printPage prints the buffered objects and clears the buffer. In JSON, all batches form one array.
func (u *unreadable) printPage(a *app.App, isLast bool) error {
	page, isFirst := u.objects, u.printed == 0
	u.objects, u.printed = nil, u.printed+len(page)
	if a.Screen.JSON {
		return a.Screen.PrintJSONPart(append([]report.Damaged{}, page...), isFirst, isLast)
	}
	var rows [][]string
	if isFirst && len(page) > 0 {
		rows = append(rows, []string{"OBJECT", "KIND", "VERSION", "MISSING BLOCKS"})
	}
	for _, o := range page {
		missing := fmt.Sprint(o.MissingBlocks)
		if o.UnreachableBlocks > 0 {
			missing += fmt.Sprintf(" (%d unreachable)", o.UnreachableBlocks)
		}
		rows = append(rows, []string{text.SafeName(o.Bucket + "/" + o.Name), o.Kind, o.Version + report.IDText(o.VersionID), missing})
	}
	return a.Screen.PrintTable(rows)
}

func (u *unreadable) printSums(a *app.App) {
	switch blocks := u.lostBlocks + u.unreachableBlocks; {
	case u.printed > 0:
	case blocks == 0:
		a.Screen.Printf("No object is damaged: every block can be read.\n")
		return
	default:
		a.Screen.Printf("%s cannot be read. No object has them, only backups of the metadata, unfinished uploads, running reads or objects that are being deleted.\n",
			text.Count(blocks, "block"))
		return
	}
	if u.lostBlocks > 0 {
		a.Screen.Printf("\nLost: %s. Damaged: %s.\n", text.Count(u.lostBlocks, "block"), u.Damaged.Text())
		a.Screen.Printf("`ashlar heal` repairs them from a second site, a disk that was declared lost, or the original files.\n")
	}
	if u.unreachableBlocks > 0 {
		a.Screen.Printf("\nUnreachable: %s. Not damaged, but unreadable now: %s.\n", text.Count(u.unreachableBlocks, "block"), u.Unreachable.Text())
		a.Screen.Printf("`ashlar doctor` names the nodes and disks that must come back.\n")
	}
}
