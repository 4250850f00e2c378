package localfs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// TestWalkOverAnotherDisk: a file that is missing was deleted, unless another disk is mounted there. Then that disk may
// be gone.
func TestWalkOverAnotherDisk(t *testing.T) {
	const root, below = "/dev", "/dev/shm"
	outer, err := os.Stat(root)
	inner, failed := os.Stat(below)
	if err := errors.Join(err, failed); err != nil || diskOf(outer) == diskOf(inner) {
		t.Skipf("no other disk is mounted at %s: %v", below, err)
	}
	dir, err := os.MkdirTemp(below, "ashlar-test")
	must(t, err)
	defer os.RemoveAll(dir)
	for _, c := range []struct {
		root      string
		isDeleted bool
	}{{dir, true}, {root, false}} {
		for _, name := range []string{"a", "b"} {
			must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
		}
		var missing error
		must(t, Walk(context.Background(), c.root, func(it Item) error {
			if filepath.Join(c.root, it.Path) != filepath.Join(dir, "a") {
				return nil
			}
			if it.OnOtherDisk == c.isDeleted {
				t.Errorf("from %s: on another disk %v", c.root, it.OnOtherDisk)
			}
			return os.Remove(filepath.Join(dir, "b"))
		}, func(path string, err error) {
			if filepath.Join(c.root, path) == filepath.Join(dir, "b") {
				missing = err
			}
		}))
		if missing == nil || errors.Is(missing, fs.ErrNotExist) != c.isDeleted {
			t.Errorf("from %s, the missing file is %v", c.root, missing)
		}
	}
}
