package config

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app/literal"
)

// spacelessKinds are the placeholders in usage texts that denote lists whose items never contain a space.
var spacelessKinds = []string{"addresses", "hosts", "names", "buckets", "kinds", "events", "operations", "node"}

// listValue is a list with commas. pflag alone would keep the spaces around its items, and drop all lines but the first.
type listValue struct {
	manyValue
	splitsAtSpaces bool
}

var lineBreaks = strings.NewReplacer("\r", ",", "\n", ",")

func (v *listValue) Set(text string) error {
	if err := v.manyValue.Set(lineBreaks.Replace(text)); err != nil {
		return err
	}
	return v.Replace(v.GetSlice())
}

func (v *listValue) Replace(values []string) error {
	isSeparator := func(c rune) bool { return c == '\n' || v.splitsAtSpaces && strings.ContainsRune(" \t,", c) }
	var items []string
	for _, value := range values {
		for item := range strings.FieldsFuncSeq(value, isSeparator) {
			if item = strings.TrimSpace(item); item != "" {
				items = append(items, item)
			}
		}
	}
	if len(items) == 0 { // An empty list may mean "all", which "$A,$B" with unset variables must not.
		items = values
	}
	return v.manyValue.Replace(items)
}

// WarnOfLists warns if a value of a repeated flag looks like several values, or like a fragment of a list that contains
// spaces.
func WarnOfLists(cmd *cobra.Command, warn func(text string)) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		many, isList := f.Value.(pflag.SliceValue)
		kind, _ := pflag.UnquoteUsage(f)
		if !isList || listChecks[kind] == nil {
			return
		}
		for _, item := range many.GetSlice() {
			for _, warning := range listChecks[kind](item) {
				warn("--" + f.Name + ": " + warning)
			}
		}
	})
}

// listChecks is keyed by the value placeholder in a flag's usage text.
var listChecks = map[string]func(string) []string{
	"KEY=VALUE": literal.WarnOfPair,
	"NODE=ZONE": literal.WarnOfPair,
	"folder":    literal.WarnOfItem,
	"pattern":   literal.WarnOfPattern,
	"BUCKET": func(text string) []string {
		bucket, prefix, _ := strings.Cut(strings.TrimPrefix(text, "ashlar://"), "/")
		return slices.Concat(literal.WarnOfWord(strings.TrimSuffix(bucket, "*")), literal.WarnOfPrefix(prefix))
	},
}
