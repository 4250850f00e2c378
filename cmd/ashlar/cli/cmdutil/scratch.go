package cmdutil

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/spill"
	"github.com/ashlar/ashlar/protocol"
)

// BindScratch adds --temp-dir, and sets folder before the command runs. cmd.RunE must be set.
func BindScratch(cmd *cobra.Command, a *app.App, folder *string) {
	cmd.Flags().StringVar(folder, "temp-dir", "", "`folder` for temporary files (default: TMPDIR, or /var/tmp, or another writable one)")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *folder == "" {
			*folder = spill.DefaultParent()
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
