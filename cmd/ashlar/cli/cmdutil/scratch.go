package cmdutil

import (
	"cmp"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/spill"
	"github.com/ashlar/ashlar/protocol"
)

// DefaultScratch returns TMPDIR, or else the first writable one of the usual folders for temporary files. /tmp is often
// in memory, so it is not the first. /dev/shm is small, but writable also in a container with a read-only root.
func DefaultScratch() string {
	if os.Getenv("TMPDIR") != "" {
		return os.TempDir()
	}
	cache, _ := os.UserCacheDir() // A service may have none.
	for _, folder := range []string{"/var/tmp", os.TempDir(), cache, "/dev/shm"} {
		if folder != "" && spill.CheckParent(folder) == nil {
			return folder
		}
	}
	return os.TempDir()
}

// BindScratch adds --temp-dir, and sets folder before the command runs. cmd.RunE must be set.
func BindScratch(cmd *cobra.Command, a *app.App, folder *string) {
	cmd.Flags().StringVar(folder, "temp-dir", "", "`folder` for temporary files (default: TMPDIR, or /var/tmp, or another writable one)")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *folder == "" {
			*folder = DefaultScratch()
		}
		// A small run needs no file, so this is no error yet.
		if err := spill.CheckParent(*folder); err != nil {
			a.Screen.Notef("warning: %s; --temp-dir names another folder", protocol.AsError(err).Detail)
		}
		err := run(cmd, args)
		if errors.Is(err, spill.ErrFolder) {
			return app.WithHint(err, "name another folder with --temp-dir; in a container, one on a volume")
		}
		return err
	}
}

// BindScratchAlias adds --scratch, which `ashlar cluster drill` was released with. Call it after BindScratch.
func BindScratchAlias(cmd *cobra.Command, folder *string) {
	alias := cmd.Flags().String("scratch", "", "the same as --temp-dir `folder`")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *folder != "" && *alias != "" && *folder != *alias {
			return protocol.Errorf(protocol.InvalidArgument, "--temp-dir and --scratch are one setting, but name two folders; leave out one")
		}
		*folder = cmp.Or(*folder, *alias)
		return run(cmd, args)
	}
}
