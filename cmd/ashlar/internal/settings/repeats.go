package settings

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/protocol"
)

// addsUp is the annotation of a flag that keeps all its values, although it is no list.
const addsUp = "adds-up"

// AllowRepeats tells RefuseRepeats that the flag keeps all its values.
func AllowRepeats(cmd *cobra.Command, name string) {
	_ = cmd.Flags().SetAnnotation(name, addsUp, []string{"true"}) // the caller has just made the flag
}

// RefuseRepeats returns InvalidArgument if the command line, which cmd has read, gives two values to a flag that keeps only
// the last.
func RefuseRepeats(cmd *cobra.Command, args []string) (refusal error) {
	again := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	again.AddFlagSet(cmd.Flags())
	seen := map[*pflag.Flag]string{}
	_ = again.ParseAll(args, func(f *pflag.Flag, value string) error { // cmd has reported all other errors
		_, isList := f.Value.(pflag.SliceValue)
		if before, ok := seen[f]; ok && before != value && !isList && f.Annotations[addsUp] == nil && refusal == nil {
			refusal = protocol.Errorf(protocol.InvalidArgument, "--%s is given twice with different values, and takes only one; remove one of them", f.Name)
		}
		seen[f] = value
		return nil
	})
	return refusal
}
