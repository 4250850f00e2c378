package cli

import (
	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/config"
	"github.com/ashlar/ashlar/protocol"
)

// onlyOnce is the annotation of a flag whose earlier value must not be dropped. It has the reason and the next step.
const onlyOnce = "only-once"

// refuseSecondPolicy makes a second --policy of a bucket an error, because the first may have a Deny.
func refuseSecondPolicy(cmd *cobra.Command) {
	// The caller has just made the flag.
	_ = cmd.Flags().SetAnnotation("policy", onlyOnce, []string{"a bucket has one policy; put all statements into one file"})
}

// reportRepeats warns of values that later ones replace. Scripts override flags that way, so it refuses only those
// with the annotation onlyOnce.
func reportRepeats(a *app.App, cmd *cobra.Command, args []string) error {
	if isCompletion(cmd) {
		return nil
	}
	for _, name := range config.ListOverridden(cmd, args) {
		if why := cmd.Flag(name).Annotations[onlyOnce]; why != nil {
			return protocol.Errorf(protocol.InvalidArgument, "--%s is given twice, and %s", name, why[0])
		}
		a.Screen.Notef("ashlar: warning: --%s is given twice with different values; only the last one counts", name)
	}
	return nil
}
