package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ExplainCommand makes `ashlar explain`.
func ExplainCommand(a *app.App) *cobra.Command {
	var scan uint32
	var versionID string
	var at cmdutil.Moment
	cmd := &cobra.Command{
		Use:   "explain (BUCKET/KEY | HASH)",
		Short: "Show where the blocks of an object are, or all about one block",
		Long: "For an object, explain lists its blocks: the offset and hash of each, the nodes that have its copies\n" +
			"or the shards of its stripe, and what it is waiting for. It needs the rights of an operator.\n\n" +
			"For a block, it shows what the metadata knows: how many references it has and which objects\n" +
			"refer to it, its copies and stripes, deletes that are still to be done, scheduled work, and what the\n" +
			"block is waiting for now. To find the objects, it searches at most --scan names.\n\n" + hashHelp,
		Example: "  ashlar explain docs/report.pdf\n  ashlar explain 2f5e81c09a47",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			isObject := strings.Contains(args[0], "/")
			switch {
			case isObject && cmd.Flags().Changed("scan"):
				return protocol.Errorf(protocol.InvalidArgument, "--scan applies to the hash of a block, not to an object; leave it out")
			case !isObject && (versionID != "" || at.IsPast()):
				return protocol.Errorf(protocol.InvalidArgument, "--version-id and --at apply to an object; name one as BUCKET/KEY")
			case !isObject:
				return explainBlock(cmd.Context(), a, args[0], scan)
			}
			o, err := location.ParseObject(args[0])
			if err != nil {
				return err
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error { return explainObject(cmd.Context(), a, c, o, versionID, &at) })
		},
	}
	cmd.Flags().Uint32Var(&scan, "scan", 0, "search at most this many `rows` for objects that refer to the block (default 20000)")
	cmdutil.BindVersionID(cmd, &versionID, "explain")
	at.Bind(cmd, "explain the object", "version-id")
	return cmd
}

func explainBlock(ctx context.Context, a *app.App, digits string, scan uint32) error {
	hash, err := query.CompleteHash(ctx, a, digits)
	if protocol.KindOf(err) == protocol.InvalidArgument && protocol.CheckBucket(digits) == nil {
		return app.WithHint(err, "to explain an object, write BUCKET/KEY")
	}
	if err != nil {
		return err
	}
	resp, err := cmdutil.CallAdmin(ctx, a, func(c *admin.Client) (*pb.ExplainAnswer, error) { return c.ExplainBlock(ctx, hash, scan) })
	if err != nil {
		return err
	}
	e := report.ExplanationOf(resp)
	return a.Screen.PrintResultTable(e, explanationRows(e))
}

func explanationRows(e report.Explanation) [][]string {
	rows := [][]string{
		{"hash", e.Hash},
		{"phase", fmt.Sprintf("%s, %d references", e.Phase, e.References)},
		{"size", text.Size(uint64(e.PlainSize)) + ", stored as " + text.Size(uint64(e.StoredSize))},
		{"copies", report.CopiesText(e.Redundancy, e.ReferencesByRedundancy)},
		{"floor", e.Floor},
		{"wanted on", nodeNumbers(e.Wanted)},
	}
	for _, c := range e.Copies {
		line := fmt.Sprintf("node %d at %s", c.Node, c.Version)
		if !c.Trusted {
			line += ", not trusted"
		}
		rows = append(rows, []string{"copy", line})
	}
	rows = append(rows, stripeRows(e.Code, e.Strength, e.Stripes)...)
	for _, d := range e.Drops {
		rows = append(rows, []string{"drop", fmt.Sprintf("node %d, files below %s", d.Node, d.Version)})
	}
	for _, p := range e.Pending {
		rows = append(rows, []string{"pending", fmt.Sprintf("node %d has to delete its file", p)})
	}
	for _, h := range e.Holders {
		rows = append(rows, []string{"held by", holderText(h)})
	}
	if e.HoldersCut {
		rows = append(rows, []string{"", fmt.Sprintf("more objects may refer to the block: %d rows were scanned (--scan)", e.RowsScanned)})
	}
	for _, w := range e.Work {
		rows = append(rows, []string{"work", w.Class + ", " + w.StateText(time.Now())})
	}
	if len(e.InFlight) > 0 {
		rows = append(rows, []string{"ordered", "nodes " + nodeNumbers(e.InFlight)})
	}
	if len(e.SilentNodes) > 0 {
		rows = append(rows, []string{"silent", "nodes " + nodeNumbers(e.SilentNodes)})
	}
	return append(rows, []string{"waits for", e.WaitsFor})
}

func holderText(h report.Holder) string {
	name := h.Kind
	switch {
	case h.Bucket != "":
		name += " " + text.SafeName(h.Bucket+"/"+h.Name)
	case h.Name != "":
		name += " " + h.Name
	}
	if h.Version != "" {
		name += ", version " + h.Version + report.IDText(h.VersionID)
	}
	if h.References > 1 {
		name += fmt.Sprintf(", %d times", h.References)
	}
	return name
}

func nodeNumbers(list []uint32) string {
	if len(list) == 0 {
		return "-"
	}
	var out []string
	for _, n := range list {
		out = append(out, fmt.Sprint(n))
	}
	return strings.Join(out, ", ")
}
