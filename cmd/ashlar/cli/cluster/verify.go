package cluster

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/protocol"
)

// VerifyCommand makes `ashlar verify`.
func VerifyCommand(a *app.App) *cobra.Command {
	var read bool
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Check that the files on the disks match the metadata",
		Long: "verify asks every blockserver for its inventory and compares it with the metadata, while\n" +
			"the cluster runs. It reports copies that are missing or corrupt, blocks with too few or too many\n" +
			"copies, and unknown files; then it has the leader recount all rows. It repairs\n" +
			"nothing: the scrub and the leader's own inventories do that.\n\n" +
			"verify has no deadline, and its memory does not grow with the store. It shows its progress, and you\n" +
			"can interrupt it. If it had to leave out a check, it names that check and fails.\n\n" +
			"verify reads only the header of each file. The blockservers read all files in their scrub; the\n" +
			"last line says when, and how many bad copies were found. --read reads and checks every block\n" +
			"now, which takes as long as reading all disks.\n\n" +
			"With erasure codes, verify also reports stripes that lack a shard, and shards that do not match their\n" +
			"parity. Without --read it notices those only if their size differs. It reports such a shard to\n" +
			"the leader, which checks it and rebuilds it.",
		Example: "  ashlar verify\n  ashlar verify -o json | jq .counts",
		Args:    cobra.NoArgs,
		RunE:    runWithClient(a, func(ctx context.Context, c *client.Client, _ []string) error { return verifyCluster(ctx, a, c, read) }),
	}
	cmd.Flags().BoolVar(&read, "read", false, "read every block and check it against its hash")
	return cmd
}

func verifyCluster(ctx context.Context, a *app.App, c *client.Client, read bool) error {
	out, err := inventory.VerifyCluster(ctx, a, c, read)
	if out == nil {
		return err
	}
	verdict := printVerified(a, out)
	if err != nil && ctx.Err() == nil && protocol.KindOf(verdict) == protocol.Corrupt {
		a.Screen.Notef("%v", err)
		return verdict // Scripts must learn of the damage from the exit code.
	}
	return cmp.Or(err, verdict)
}

func printVerified(a *app.App, v *inventory.Verified) error {
	if a.Screen.JSON {
		return cmp.Or(a.Screen.PrintJSON(v), v.Err())
	}
	for _, f := range v.Findings {
		where := ""
		if f.Node != 0 {
			where = fmt.Sprintf(" on node %s", f.Node)
		}
		a.Screen.Printf("%-8s %s%s, %d copies of %d\n", f.What, f.Hash, where, f.Copies, f.Wanted)
	}
	rows := [][]string{
		{"looked at", fmt.Sprintf("%d blocks, %d files, versions %s to %s", v.Blocks, v.Files, v.From, v.To)},
		{"missing", cmdutil.NumberText(v.Counts[inventory.Missing]) + " copies"},
		{"corrupt", cmdutil.NumberText(v.Counts[inventory.Corrupt]) + " copies"},
		{"too few", cmdutil.NumberText(v.Counts[inventory.Few]) + " blocks"},
		{"too many", cmdutil.NumberText(v.Counts[inventory.Many]) + " blocks; the leader deletes the surplus copies"},
		{"extra", cmdutil.NumberText(v.Counts[inventory.Extra]) + " files; the leader deletes them when it takes the node's inventory"},
		{"uploads", cmdutil.NumberText(v.Uploading) + " files that an upload may still need"},
		{"set aside", cmdutil.NumberText(v.Aside) + " bad files that no longer count as copies"},
		{"counters", v.CountersText()},
	}
	if lacking, unfit := v.Counts[inventory.NoPiece], v.Counts[inventory.OtherForm]; lacking+unfit > 0 {
		rows = append(rows, []string{"stripes", fmt.Sprintf("%d shards are missing, %d do not match their parity", lacking, unfit)})
	}
	if v.Garbage > 0 {
		rows = append(rows, []string{"garbage", cmdutil.NumberText(v.Garbage) + " copies were lost with a disk; no object needs them"})
	}
	if len(v.Unasked) > 0 {
		rows = append(rows, []string{"left out", fmt.Sprintf("files of the nodes %v", v.Unasked)})
	}
	for _, check := range v.LeftOut {
		rows = append(rows, []string{"left out", check})
	}
	if v.Scrub != nil {
		rows = append(rows, []string{"scrub", v.Scrub.Summary(time.Now())})
	}
	return cmp.Or(a.Screen.PrintTable(rows), v.Err())
}
