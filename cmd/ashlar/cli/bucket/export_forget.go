package bucket

import (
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
			"runs with --bucket, include the parentheses that status shows.",
		Example: "  ashlar export forget /mnt/usb/ashlar\n  ashlar export forget host1:/mnt/usb/ashlar",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				forget, what := lastrun.Forget, "its exports"
				if warnings {
					forget, what = lastrun.Dismiss, "the warnings of its exports"
				}
				label, err := forget(cmd.Context(), c, args[0])
				if err == nil {
					a.Screen.Notef("the cluster has forgotten %s to %s; no file was deleted", what, text.SafeName(label))
				}
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&warnings, "warnings", false, "keep the record; only dismiss its warnings of damaged files and shrunk buckets, and accept lost files")
	return cmd
}
