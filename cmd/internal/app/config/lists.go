package config

import (
	"strings"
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
