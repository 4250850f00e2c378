package levels

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// describe lists the field numbers, with the fields of a nested message in braces.
func describe(f fields, separator string) string {
	var all []string
	for _, number := range slices.Sorted(maps.Keys(f)) {
		one := fmt.Sprint(number)
		if f[number] != nil {
			one += "{" + describe(f[number], " ") + "}"
		}
		all = append(all, one)
	}
	return strings.Join(all, separator)
}

func TestReleasedLevelsNeverChange(t *testing.T) {
	for i, bodies := range released {
		file := fmt.Sprintf("testdata/level%d.golden", i+1)
		want, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if got := describe(bodies, "\n") + "\n"; got != string(want) {
			t.Errorf("the table differs from %s:\n%s", file, got)
		}
	}
}
