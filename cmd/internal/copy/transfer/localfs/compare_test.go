package localfs

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// What has changed in the source can be left out, and hides no other difference.
func TestCompareWithoutWhatHasChanged(t *testing.T) {
	a, b := t.TempDir(), t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(dir, name, content string, modified int64) {
		check(os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
		check(os.Chtimes(filepath.Join(dir, name), time.Time{}, time.Unix(modified, 0)))
	}
	for _, name := range []string{"touched", "removed", "damaged"} {
		write(a, name, "one", 1000)
		write(b, name, "one", 1000)
	}
	before, err := ReadItems(t.Context(), a)
	check(err)
	write(a, "touched", "one", 2000)
	write(a, "added", "one", 2000)
	check(os.Remove(filepath.Join(a, "removed")))
	write(b, "damaged", "two", 1000)

	changed, err := FindChanged(t.Context(), a, before)
	check(err)
	if got, err := Compare(t.Context(), a, b, 10, changed...); err != nil || !slices.Equal(got, []string{"damaged: other bytes"}) {
		t.Errorf("without %v: %v, %v", changed, got, err)
	}
}
