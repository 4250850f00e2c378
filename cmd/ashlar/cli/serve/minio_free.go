package serve

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/minio/miniomode"
	"github.com/ashlar/ashlar/cmd/internal/minio/movein"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
)

// freedFiles is the last line of `ashlar minio free -o json`. Each object that stays or is superseded has a line before it.
type freedFiles struct {
	movein.Freed
	DryRun bool `json:"dry_run,omitempty"`
}

func minioFreeCommand(a *app.App) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "free DIR...",
		Short: "Verify what has moved in from MinIO, and delete MinIO's files",
		Long: "free compares each object version in MinIO's folders with its copy in Ashlar, byte by byte. With --yes, it\n" +
			"then deletes MinIO's files, which ends the way back to MinIO. Run it while the server runs, with the\n" +
			"server's user, folders and MINIO_* variables. If it is interrupted, run it again.\n\n" +
			"It also deletes the originals of objects that were deleted or replaced in Ashlar since a complete move.\n" +
			"It keeps and lists the objects that may not have been copied, and then exits with 10. It deletes nothing\n" +
			"if a copy is wrong or unreadable, or if the store lacks redundancy.",
		Example: "  ashlar minio free /data\n  ashlar minio free /data{1...4} --yes",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			source, _, err := miniomode.ReadSecrets(a.Environ(), "")
			if err != nil {
				return err
			}
			if source.Folders, err = disks.ExpandFolders(args...); err != nil {
				return err
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				count := a.Screen.ShowCount("versions")
				freed, err := movein.Free{
					Client: c, Source: source, DryRun: !yes,
					Progress:  func(n movein.Counts) { count.Set(uint64(n.Verified + n.Superseded)) },
					Keep:      func(item, why string) { printKept(a, item, why) },
					Supersede: func(item string) { printSuperseded(a, item) },
					Await:     func(item string) { a.Screen.Notef("waiting for the end of a download of %s", text.SafeName(item)) },
					AskServer: func(ctx context.Context, o movestatus.Order) []string { return miniomode.AskServers(ctx, a, o) },
				}.Run(cmd.Context())
				count.Done()
				if err != nil {
					return err
				}
				printFreed(a, freedFiles{freed, !yes}, source.Folders)
				if freed.Kept > 0 {
					return app.WithHint(&app.Partial{Failed: int(freed.Kept), All: int(freed.Kept + freed.Verified + freed.Superseded)},
						"clients may have deleted these objects on purpose. To get one that can be read, run `ashlar import DIR... BUCKET/NAME`, first with --dry-run, "+
							"because it copies all names that begin with NAME; delete the others by hand when you no longer need them")
				}
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "delete MinIO's files after the verification; this cannot be undone")
	return cmd
}

func printKept(a *app.App, item, why string) {
	_ = a.Screen.PrintLine(map[string]string{"item": item, "problem": why}, "stays: %s: %s", text.SafeName(item), text.SafeName(why))
}

func printSuperseded(a *app.App, item string) {
	_ = a.Screen.PrintLine(map[string]any{"item": item, "last_copy": true}, "last copy: %s: it was deleted or replaced in Ashlar", text.SafeName(item))
}

func printFreed(a *app.App, f freedFiles, folders []string) {
	if a.Screen.JSON {
		_ = a.Screen.PrintJSONLine(f) // Screen.WriteError reports a failed write.
		return
	}
	a.Screen.Printf("verified %s; %d more were copied, and later deleted or replaced in Ashlar\n", text.Count(f.Verified, "version"), f.Superseded)
	if f.Weakened > 0 {
		a.Screen.Printf("warning: %s had more parity in MinIO, so fewer drives may fail in Ashlar; see `ashlar status`\n", text.Count(f.Weakened, "version"))
	}
	if f.DryRun {
		again := advice.Run("", slices.Concat([]string{"minio", "free"}, folders, []string{"--yes"})...)
		a.Screen.Printf("nothing was deleted; to free %s and end the way back to MinIO, run:\n  %s\n",
			text.Size(uint64(f.Bytes)), a.Place().CompleteSteps(again)[0].Command)
		return
	}
	a.Screen.Printf("freed %s\n", text.Size(uint64(f.Bytes)))
	if len(f.Remaining) > 0 {
		a.Screen.Printf("these folders stay, with the files that were not verified: %s\n", strings.Join(f.Remaining, " "))
	}
	if len(f.Settings) > 0 {
		a.Screen.Printf("MinIO's settings, secret keys and unfinished uploads stay until you delete %s\n", strings.Join(f.Settings, " "))
	}
}
