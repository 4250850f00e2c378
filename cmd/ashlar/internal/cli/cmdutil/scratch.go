package cmdutil

import (
	"cmp"
	"os"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
)

// DefaultScratch returns the default directory for temporary files. It avoids /tmp, which is often in memory.
func DefaultScratch() string {
	const onDisk = "/var/tmp"
	if _, err := os.Stat(onDisk); err == nil && os.Getenv("TMPDIR") == "" {
		return onDisk
	}
	return os.TempDir()
}

// BindScratch adds --temp-dir, and sets folder before the command runs. cmd.RunE must be set.
func BindScratch(cmd *cobra.Command, a *app.App, folder *string) {
	cmd.Flags().StringVar(folder, "temp-dir", "", "`folder` for temporary files (default $TMPDIR, or /var/tmp)")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		*folder = cmp.Or(*folder, DefaultScratch())
		return run(cmd, args)
	}
}
