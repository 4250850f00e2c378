package localfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/ashlar/ashlar/protocol"
)

// TestWalkKeepsItsOrder: "b" sorts before "b.txt", but "b/x" after it.
func TestWalkKeepsItsOrder(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a", "b", "b.txt"} {
		must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	var names []string
	must(t, Walk(t.Context(), dir, func(it Item) error {
		if names = append(names, it.ObjectName()); it.Path != "a" {
			return nil
		}
		b := filepath.Join(dir, "b")
		return errors.Join(os.Remove(b), os.MkdirAll(filepath.Join(b, "x"), 0o755))
	}, func(path string, _ error) { names = append(names, path) }))
	if !slices.Equal(names, []string{"a", "b", "b.txt"}) {
		t.Errorf("visited or skipped are %q", names)
	}
}

// TestOnlyWhatHoldsNoFilesIsUnsupported: sync --delete continues after Unsupported.
func TestOnlyWhatHoldsNoFilesIsUnsupported(t *testing.T) {
	entries, err := fstest.MapFS{"junction": {Mode: fs.ModeIrregular}, "cloud": {Mode: fs.ModeIrregular | fs.ModeDir}, "pipe": {Mode: fs.ModeNamedPipe}}.ReadDir(".")
	must(t, err)
	for _, e := range entries {
		var reason error
		w := walker{skip: func(_ string, err error) { reason = err }}
		must(t, w.visitEntry(e.Name(), e, false))
		if reason == nil || (protocol.KindOf(reason) == protocol.Unsupported) != (e.Name() == "pipe") {
			t.Errorf("%s: %v", e.Name(), reason)
		}
	}
}
