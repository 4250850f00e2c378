package config

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// addsUp annotates a flag that accumulates its values when repeated, although its type is not a list.
const addsUp = "adds-up"

// AllowRepeats tells ListOverridden that the flag keeps all its values.
func AllowRepeats(cmd *cobra.Command, name string) {
	_ = cmd.Flags().SetAnnotation(name, addsUp, []string{"true"}) // the caller has just made the flag
}

// ListOverridden returns the single-valued flags that the command line repeats with different values. cmd must have
// parsed args already. Boolean flags are ignored, because turning one off again loses no value.
func ListOverridden(cmd *cobra.Command, args []string) (names []string) {
	again := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	again.AddFlagSet(cmd.Flags())
	seen := map[*pflag.Flag]string{}
	_ = again.ParseAll(args, func(f *pflag.Flag, value string) error { // cmd has reported all other errors
		_, isList := f.Value.(pflag.SliceValue)
		keepsOne := !isList && f.Annotations[addsUp] == nil && f.Value.Type() != "bool"
		if before, ok := seen[f]; ok && before != value && keepsOne && !slices.Contains(names, f.Name) {
			names = append(names, f.Name)
		}
		seen[f] = value
		return nil
	})
	return names
}
