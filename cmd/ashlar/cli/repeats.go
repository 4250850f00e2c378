package cli

import (
	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/protocol"
)

// reportRepeats warns if a repeated flag overrides its earlier value. Scripts do that on purpose, so it is an error
// only for flags annotated with OnlyOnce.
func reportRepeats(a *app.App, cmd *cobra.Command, args []string) error {
	if isCompletion(cmd) {
		return nil
	}
	for _, name := range config.ListOverridden(cmd, args) {
		if why := cmd.Flag(name).Annotations[cmdutil.OnlyOnce]; why != nil {
			return protocol.Errorf(protocol.InvalidArgument, "--%s is given twice, and %s", name, why[0])
		}
		a.Screen.Notef("ashlar: warning: --%s is given twice with different values; only the last one counts", name)
	}
	return nil
}
