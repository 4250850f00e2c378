package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/spill"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// SalvageCommand returns `ashlar salvage`. It stores the reconstructed blocks as ordinary copies. Registering a
// stripe from its parity files alone would skip the independent parity check (the rule ParityTwice).
func SalvageCommand(a *app.App) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "salvage",
		Short: "Recover lost blocks from parity after a restore of the metadata",
		Long: "Blocks that were erasure coded after a backup of the metadata have one copy, and the backup does not\n" +
			"know their stripes. If such a copy is lost too, only its parity has the block.\n\n" +
			"salvage finds this parity on the blockservers, reconstructs the blocks that objects lack, checks them\n" +
			"against their hashes and stores them. It deletes nothing, and you can run it again.\n\n" +
			"Run it after a restore, when all blockservers that are left run, and before `ashlar gc resume`,\n" +
			"which deletes unknown parity. Both keep long lists of blocks in TMPDIR, or in /var/tmp.",
		Example: "  ashlar salvage --dry-run\n  ashlar salvage",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error { return runSalvage(cmd.Context(), a, c, dryRun) })
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "reconstruct the blocks, but store nothing")
	return cmd
}

func runSalvage(ctx context.Context, a *app.App, c *client.Client, dryRun bool) error {
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}
	out := salvageResult{DryRun: dryRun, Unasked: []uint32{}}
	leftOut := func(node uint32, err error) {
		out.Unasked = append(out.Unasked, node)
		a.Screen.Notef("node %d is left out: %v", node, err)
	}
	err = withGaps(ctx, a, c, status, leftOut, func(gaps *inventory.Gaps) error {
		for gap, err := range gaps.Judge(ctx) {
			if err == nil && gap.Fate == inventory.Salvageable && !dryRun {
				_, err = c.RepairBlock(ctx, gap.Plain)
			}
			if err != nil {
				return err
			}
			out.Count(gap.Fate)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return printSalvaged(a, out)
}

// withGaps compares the metadata with the files of the nodes that respond, and passes the result to use.
func withGaps(
	ctx context.Context, a *app.App, c *client.Client, status *pb.ClusterStatus,
	leftOut func(uint32, error), use func(*inventory.Gaps) error,
) (err error) {
	nodes, err := openNodes(ctx, a, c, status, leftOut)
	if err != nil {
		return err
	}
	defer closeNodes(nodes)
	sources := slices.Collect(maps.Values(nodes))
	gaps := inventory.NewGaps(spill.DefaultParent(), sources)
	defer func() { err = cmp.Or(err, gaps.Close()) }()
	for b, err := range inventory.Compare(ctx, recordsOf(c), sources) {
		if err != nil {
			return err
		}
		gaps.Note(b)
	}
	return use(gaps)
}

// salvageResult is the result of `ashlar salvage`. It counts the referenced blocks that have no intact copy on any reachable
// node.
type salvageResult struct {
	// Salvaged counts the blocks reconstructed from parity. They were also stored, unless DryRun is set.
	Salvaged uint64 `json:"salvaged_blocks"`
	DryRun   bool   `json:"dry_run"`
	// Decodable counts the blocks that the cluster rebuilds by itself, and Lost those that cannot be reconstructed.
	Decodable uint64 `json:"decodable_blocks"`
	Lost      uint64 `json:"lost_blocks"`
	// Unasked are the nodes that did not respond.
	Unasked []uint32 `json:"unasked_nodes"`
}

// Count increments the counter for one block's outcome.
func (s *salvageResult) Count(fate inventory.Fate) {
	switch fate {
	case inventory.Salvageable:
		s.Salvaged++
	case inventory.Decodable:
		s.Decodable++
	case inventory.Lost:
		s.Lost++
	}
}

func printSalvaged(a *app.App, s salvageResult) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(s)
	}
	salvaged := text.Count(s.Salvaged, "block") + " computed from parity and stored"
	if s.DryRun {
		salvaged = text.Count(s.Salvaged, "block") + " computed from parity; nothing was stored"
	}
	lost := text.Count(s.Lost, "block")
	if s.Lost > 0 {
		lost += "; when the missing nodes are removed, `ashlar scrub damaged` lists their objects"
	}
	return a.Screen.PrintTable([][]string{
		{"salvaged", salvaged},
		{"in stripes", text.Count(s.Decodable, "block") + " without a file, which the cluster rebuilds by itself"},
		{"lost", lost},
	})
}
