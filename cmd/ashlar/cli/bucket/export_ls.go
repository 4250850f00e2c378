package bucket

import (
	"cmp"
	"context"
	"slices"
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

// exportedVersion is one line of `ashlar export ls`.
type exportedVersion struct {
	Bucket       string    `json:"bucket"`
	Name         string    `json:"name"`
	VersionID    string    `json:"version_id"`
	Latest       bool      `json:"latest"`
	DeleteMarker bool      `json:"delete_marker,omitempty"`
	Modified     time.Time `json:"modified"`
	Size         int64     `json:"size"`
	// SinceRun is the first run that had the version in this state.
	SinceRun int64  `json:"since_run"`
	File     string `json:"file,omitempty"`
	SHA256   string `json:"sha256,omitempty"`
	// Missing means that the export is known to lack the content.
	Missing bool `json:"missing,omitempty"`
}

func exportListCommand(a *app.App) *cobra.Command {
	var from cmdutil.TargetFlags
	var at string
	cmd := &cobra.Command{
		Use:   "ls TARGET [BUCKET[/PREFIX]...]",
		Short: "List the names and versions of a run",
		Long: "ls lists what a run of an export can restore, by name and from the oldest version to the newest. Each line\n" +
			"has the date, the size, the first run that had the version in this state, and the name. ls reads only the\n" +
			"catalog, and needs no cluster. The JSON output also names the file with the content.",
		Example: "  ashlar export ls /mnt/usb/ashlar photos/2024/ --at 3d",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			places, err := parsePlaces(args[1:], "")
			if err != nil {
				return err
			}
			r, files, err := from.OpenExport(cmd.Context(), a, args[0])
			if err != nil {
				return err
			}
			defer files.Close()
			run, err := restore.ChooseRun(r, at, time.Now())
			if err != nil {
				return err
			}
			return listRun(cmd.Context(), a, r, run, places)
		},
	}
	from.Bind(cmd, "target")
	cmdutil.BindRetry(cmd, a)
	cmd.Flags().StringVar(&at, "at", "", "list this `run`: its number, a time, or a time ago such as 2d (default: the latest)")
	return cmd
}

// listRun goes on after a damaged part of the catalog, and returns the first error.
func listRun(ctx context.Context, a *app.App, r *export.Reader, run export.Run, places []s3.ImportPlace) (failed error) {
	buckets, err := r.Buckets(ctx, run)
	if err != nil {
		return err
	}
	if len(places) == 0 {
		for _, b := range buckets {
			places = append(places, s3.ImportPlace{Bucket: b.Name})
		}
	}
	for _, p := range places {
		if !slices.ContainsFunc(buckets, func(b export.Bucket) bool { return b.Name == p.Bucket }) {
			return protocol.Errorf(protocol.NotFound, "run %d of the export has no bucket %s; --at chooses another run", run.Number, protocol.Quote(p.Bucket))
		}
		for e, err := range r.Versions(ctx, run, p.Bucket, p.Prefix) {
			if err != nil {
				failed = cmp.Or(failed, err)
			} else if err := printExportedVersion(a, e); err != nil {
				return err
			}
		}
	}
	return failed
}

func printExportedVersion(a *app.App, e export.Entry) error {
	isMissing := e.Unreadable != "" || e.Lost
	if a.Screen.JSON {
		return a.Screen.PrintJSONLine(exportedVersion{
			Bucket: e.Bucket, Name: e.Name, VersionID: e.VersionID, Latest: e.Latest, DeleteMarker: e.DeleteMarker, Modified: e.Modified,
			Size: e.Size, SinceRun: e.From, File: e.Location(), SHA256: e.SHA256, Missing: isMissing,
		})
	}
	size, name := text.Size(uint64(e.Size)), text.SafeName(e.Bucket+"/"+e.Name)
	if e.DeleteMarker {
		size = "deleted"
	}
	if e.VersionID != protocol.NullVersionID {
		name += "  version " + text.SafeName(e.VersionID)
	}
	if !e.Latest {
		name += "  (noncurrent)"
	}
	if isMissing {
		name += "  (content is missing)"
	}
	a.Screen.Printf("%s  %10s  run %-4d  %s\n", text.Time(e.Modified.Local()), size, e.From, name)
	return a.Screen.WriteError()
}
