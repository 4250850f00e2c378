package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	adminport "github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxVerifyFindings bounds the findings that are listed; all are counted.
const maxVerifyFindings = 1000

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
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error { return verifyCluster(cmd.Context(), a, c, read) })
		},
	}
	cmd.Flags().BoolVar(&read, "read", false, "read every block and check it against its hash")
	return cmd
}

func verifyCluster(ctx context.Context, a *app.App, c *client.Client, read bool) error {
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}
	out := verifyResult{
		Counts: map[inventory.Wrong]uint64{}, Findings: []inventory.Finding{}, Unasked: []uint32{},
		LeftOut: []string{}, Scrub: report.SumScrubs(status.GetNodes()),
	}
	progress := a.Screen.ShowStatus("verify")
	leftOut := func(node uint32, err error) {
		out.Unasked = append(out.Unasked, node)
		progress.Clear()
		a.Screen.Notef("node %d is left out: %v", node, err)
	}
	nodes, err := openNodes(ctx, a, c, status, leftOut)
	if err != nil {
		return err
	}
	defer closeNodes(nodes)
	var percent float64
	v := inventory.Verifier{
		Records: recordsOf(c),
		Nodes:   nodes, Read: read,
		Found: func(f inventory.Finding) {
			if out.Counts[f.What]++; len(out.Findings) < maxVerifyFindings {
				out.Findings = append(out.Findings, f)
			}
		},
		Passed: func(h protocol.Hash) {
			percent = 100 * float64(binary.BigEndian.Uint16(h[:])) / (1<<16 - 1)
			progress.Setf("%.1f%% of the blocks compared with their files", percent)
		},
		LeftOut: func(node protocol.NodeID, err error) { leftOut(uint32(node), err) },
	}
	out.Sums, err = v.Run(ctx)
	progress.Clear()
	reportMismatchedShards(ctx, a, c, out.Findings)
	if err != nil {
		out.LeftOut = append(out.LeftOut, fmt.Sprintf("%.1f%% of the blocks", 100-percent), "the numbers of copies")
	} else {
		err = checkMetadata(ctx, a, progress, &out)
	}
	if progress.Clear(); err != nil {
		out.LeftOut = append(out.LeftOut, metadataCheck)
		if ctx.Err() != nil {
			err = protocol.Errorf(protocol.Canceled, "verify was interrupted; run it again to check everything")
		}
	}
	// Print partial results after a failure too, because they may have taken hours.
	verdict := printVerified(a, out)
	if err != nil && ctx.Err() == nil && protocol.KindOf(verdict) == protocol.Corrupt {
		a.Screen.Notef("%v", err)
		return verdict // Scripts must learn of the damage from the exit code.
	}
	return cmp.Or(err, verdict)
}

// lateReportTimeout bounds the reports to the leader after an interruption.
const lateReportTimeout = 5 * time.Second

// reportMismatchedShards reports shards whose encoding differs from the one their parity was computed from. Neither the
// scrub nor an inventory detects them.
func reportMismatchedShards(ctx context.Context, a *app.App, c *client.Client, findings []inventory.Finding) {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), lateReportTimeout)
		defer cancel()
	}
	for _, f := range findings {
		if f.What != inventory.OtherForm {
			continue
		}
		if err := admin.New(c).ReportCopy(ctx, f.Hash, f.Node, protocol.HashMismatch); err != nil {
			a.Screen.Notef("could not report the shards that do not match their parity to the leader; run verify again: %v", err)
			return
		}
	}
}

// openNodes opens the blockservers of a cluster, and calls leftOut for each that does not respond. A command with
// --retry-for first retries those that the leader can reach.
func openNodes(
	ctx context.Context, a *app.App, c *client.Client, status *pb.ClusterStatus, leftOut func(node uint32, err error),
) (map[protocol.NodeID]inventory.Source, error) {
	certificate, err := a.Trust()
	if err != nil {
		return nil, err
	}
	nodes := map[protocol.NodeID]inventory.Source{}
	for _, n := range status.GetNodes() {
		id := protocol.NodeID(n.GetNode())
		err := outage.ForCluster(c).Do(ctx, func() error {
			s, err := inventory.OpenNode(ctx, n.GetAddress(), id, certificate)
			switch {
			case err == nil:
				nodes[id] = s
			case outage.Limit(ctx) > 0 && n.GetReachable() && outage.IsTemporary(err):
				return outage.Mark(err, outage.Transient)
			}
			return outage.Mark(err, outage.Permanent)
		})
		if ctx.Err() != nil {
			closeNodes(nodes)
			return nil, context.Cause(ctx)
		} else if err != nil {
			leftOut(n.GetNode(), err)
		}
	}
	return nodes, nil
}

func closeNodes(nodes map[protocol.NodeID]inventory.Source) {
	for _, s := range nodes {
		_ = s.Close() // closes only connections
	}
}

func recordsOf(c *client.Client) inventory.Records {
	return func(ctx context.Context, after protocol.Hash) (*pb.BlockListAnswer, error) {
		q := &pb.BlockListRequest{}
		if !after.IsZero() {
			q.After = after[:]
		}
		return admin.New(c).Blocks(ctx, q)
	}
}

// checkMetadata has the leader recount its rows, and check their invariants.
func checkMetadata(ctx context.Context, a *app.App, progress *terminal.Status, out *verifyResult) error {
	leader, addr, err := a.ConnectLeader(ctx, "")
	if err != nil {
		return err
	}
	defer leader.Close()
	r, err := leader.Check(ctx, addr, func(p adminport.CheckProgress) {
		if p.Step == 0 {
			progress.Setf("waiting for another check of the metadata")
		} else {
			progress.Setf("metadata, step %d of %d, %d rows read", p.Step, p.Steps, p.Rows)
		}
	})
	if out.Drift, out.Broken = r.Drift, r.Broken; len(r.LeftOut) > 0 {
		out.LeftOut = append(out.LeftOut, "the invariants after the violated one: "+strings.Join(r.LeftOut, ", "))
	}
	return err
}

func printVerified(a *app.App, v verifyResult) error {
	if a.Screen.JSON {
		if err := a.Screen.PrintJSON(v); err != nil {
			return err
		}
		return v.Err()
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
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	return v.Err()
}
