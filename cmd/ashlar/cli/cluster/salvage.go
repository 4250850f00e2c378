package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/internal/text"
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
		RunE: runWithClient(a, func(ctx context.Context, c *client.Client, _ []string) error {
			out, err := inventory.Salvage(ctx, a, c, dryRun)
			if err != nil {
				return err
			}
			return printSalvaged(a, out)
		}),
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "reconstruct the blocks, but store nothing")
	return cmd
}

func printSalvaged(a *app.App, s inventory.Salvaged) error {
	salvaged := text.Count(s.Salvaged, "block") + " computed from parity and stored"
	if s.DryRun {
		salvaged = text.Count(s.Salvaged, "block") + " computed from parity; nothing was stored"
	}
	lost := text.Count(s.Lost, "block")
	if s.Lost > 0 {
		lost += "; when the missing nodes are removed, `ashlar scrub damaged` lists their objects"
	}
	return a.Screen.PrintResultTable(s, [][]string{
		{"salvaged", salvaged},
		{"in stripes", text.Count(s.Decodable, "block") + " without a file, which the cluster rebuilds by itself"},
		{"lost", lost},
	})
}
