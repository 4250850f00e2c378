package cmdutil

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// BindReplaceRunning adds --replace-running-cluster.
func BindReplaceRunning(f *pflag.FlagSet, into *bool) {
	f.BoolVar(into, "replace-running-cluster", false,
		"recover even if the cluster still has a leader elsewhere; this stops that leader, and loses the changes that only it has")
}

// OnlyOnce is the annotation of a flag that must not be repeated. Its value is the explanation and advice to put in the
// error message.
const OnlyOnce = "only-once"

// RefuseSecondPolicy makes repeating --policy for a bucket an error. The second policy would replace the first, and so
// drop its Deny statements.
func RefuseSecondPolicy(cmd *cobra.Command) {
	// This cannot fail, because the caller has just defined the flag.
	_ = cmd.Flags().SetAnnotation("policy", OnlyOnce, []string{"a bucket has one policy; put all statements into one file"})
}
