package bucket

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/restore"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

func exportVerifyCommand(a *app.App) *cobra.Command {
	var from cmdutil.TargetFlags
	var parallel int
	cmd := &cobra.Command{
		Use:   "verify TARGET",
		Short: "Check every file of an export against its checksum",
		Long: "verify reads the catalog and the content of all kept runs. It needs no cluster, and writes nothing.\n" +
			"It names each file that is missing or damaged, and then exits with 7. It exits with 10 if the files\n" +
			"are intact, but the latest run could not copy everything.",
		Example: "  ashlar export verify /mnt/usb/ashlar\n" +
			"  ashlar export verify https://s3.example.com/vault --target-key vault.key --age-identity age.key",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, files, err := from.OpenExport(cmd.Context(), a, args[0])
			if err != nil {
				return err
			}
			defer files.Close()
			return verifyExport(cmd.Context(), a, r, parallel)
		},
	}
	from.Bind(cmd, "target")
	cmd.Flags().IntVar(&parallel, "parallel", 4, "read this many files at once")
	cmdutil.BindRetry(cmd, a)
	cmdutil.BindBandwidth(cmd, a, &from.BytesPerSecond)
	return cmd
}

func verifyExport(ctx context.Context, a *app.App, r *export.Reader, parallel int) error {
	const label = "files verified"
	count, drawn := a.Screen.ShowCount(label), time.Time{}
	done, err := restore.Verify(ctx, r, parallel, func(v restore.Verified, d *restore.Damage) {
		if d != nil {
			count.Done()
			printDamage(a, d)
			count = a.Screen.ShowCount(label)
		} else if time.Since(drawn) >= redrawEvery {
			count.Set(uint64(v.Files))
			drawn = time.Now()
		}
	})
	if count.Done(); err != nil {
		return err
	}
	err = a.Screen.PrintLine(done, "%s: %s (%s) intact, %d missing or damaged",
		text.Count(done.Runs, "run"), text.Count(done.Files, "file"), text.Size(uint64(done.Bytes)), done.Damaged)
	switch latest := r.Runs()[done.Runs-1]; {
	case done.Damaged > 0:
		return app.WithHint(protocol.Errorf(protocol.Corrupt, "files of the export that are missing or damaged: %d", done.Damaged),
			"export again with --verify 100, which repairs the catalog and sends the files that the cluster still has")
	case latest.Problems > 0:
		a.Screen.Notef("%s", describeIncomplete(latest))
		return &app.Partial{Failed: int(latest.Problems), All: int(done.Files + latest.Problems)}
	}
	return err
}

func printDamage(a *app.App, d *restore.Damage) {
	if a.Screen.JSON {
		_ = a.Screen.PrintJSONLine(d) // Screen.WriteError reports a failed write.
		return
	}
	printImportProblem(a, s3.ImportProblem{Bucket: cmp.Or(d.Bucket, "a run"), Name: d.Name, VersionID: d.VersionID, What: d.Problem})
}

func describeIncomplete(run export.Run) string {
	if run.Expired {
		return fmt.Sprintf("run %d of the export has %s; `ashlar export runs` lists the other runs", run.Number, describeExpired(run.Retains))
	}
	return fmt.Sprintf("run %d of the export ended with %s, so it may lack buckets or versions; `ashlar export runs` lists the other runs",
		run.Number, text.Count(run.Problems, "problem"))
}
