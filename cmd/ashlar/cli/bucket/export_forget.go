package bucket

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/lastrun"
	"github.com/ashlar/ashlar/internal/text"
)

func exportForgetCommand(a *app.App) *cobra.Command {
	var warnings bool
	cmd := &cobra.Command{
		Use:   "forget TARGET",
		Short: "Stop reporting a retired export target",
		Long: "forget removes the cluster's record of the last export to TARGET, so status, doctor and the metrics no longer\n" +
			"show it. A new export can then begin there, as on a replaced disk. forget does not touch the target.\n\n" +
			"Name a folder of another machine as `ashlar status` does: HOST:FOLDER. To remove only the record of\n" +
			"runs with --bucket, include the parentheses that status shows.\n\n" +
			"--warnings keeps the record. It also accepts every lost file that a finished run has reported, so that later\n" +
			"runs no longer fail for it, and says how many that can be. `ashlar export verify` lists them.",
		Example: "  ashlar export forget /mnt/usb/ashlar\n  ashlar export forget host1:/mnt/usb/ashlar",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				if warnings {
					return dismissExportWarnings(cmd.Context(), a, c, args[0])
				}
				label, err := lastrun.Forget(cmd.Context(), c, args[0])
				if err == nil {
					a.Screen.Notef("the cluster has forgotten its exports to %s; no file was deleted", text.SafeName(label))
				}
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&warnings, "warnings", false, "keep the record; only dismiss its warnings of damaged files and shrunk buckets, and accept lost files")
	return cmd
}

func dismissExportWarnings(ctx context.Context, a *app.App, c *client.Client, target string) error {
	label, maxLost, err := lastrun.Dismiss(ctx, c, target)
	if err != nil {
		return err
	}
	a.Screen.Notef("the cluster has forgotten the warnings of its exports to %s; no file was deleted", text.SafeName(label))
	if maxLost > 0 {
		a.Screen.Notef("this accepts up to %s, if a finished run has reported the loss; `ashlar export verify` lists what is lost",
			text.Count(maxLost, "lost file"))
	}
	return nil
}
