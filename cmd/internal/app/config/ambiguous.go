package config

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/protocol"
)

// itemReaders is keyed by the value placeholder in a flag's usage text.
var itemReaders = map[string]func(string) (string, error){
	"KEY=VALUE": literal.ReadPair,
	"NODE=ZONE": literal.ReadPair,
	"folder":    literal.ReadItem,
	"pattern":   literal.ReadPattern,
	"BUCKET":    literal.ReadBucketRule,
}

// RefuseAmbiguous refuses a flag or an argument with minutes that may be months, and a value of a repeated flag that
// looks like several. It removes literal.Marker from the values that have it.
func RefuseAmbiguous(cmd *cobra.Command) error {
	args := cmd.Flags().Args()
	afterPlace := args[min(1, len(args)):] // The name of a folder may look like a period.
	refusal := literal.CheckPeriod(cmd.Name(), strings.Join(afterPlace, " "))
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if err := readFlag(f); err != nil && refusal == nil {
			refusal = protocol.Errorf(protocol.InvalidArgument, "--%s: %w", f.Name, dropKind(err))
		}
	})
	return refusal
}

func readFlag(f *pflag.Flag) (err error) {
	if v, isTime := f.Value.(*timeValue); isTime {
		return literal.CheckPeriod(f.Name, v.typed)
	}
	many, isList := f.Value.(pflag.SliceValue)
	kind, _ := pflag.UnquoteUsage(f)
	if !isList || itemReaders[kind] == nil {
		return literal.CheckPeriod(f.Name, f.Value.String())
	}
	items := slices.Clone(many.GetSlice())
	for i := range items {
		if items[i], err = itemReaders[kind](items[i]); err != nil {
			return err
		}
	}
	if slices.Equal(items, many.GetSlice()) {
		return nil
	}
	return many.Replace(items)
}
