package mount

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestDescribeAbove(t *testing.T) {
	const above = "1 0 8:1 / / rw\n2 1 8:2 / /srv/a\\011b rw\n"
	const others = "3 1 8:3 / /srv/a rw\n4 2 8:4 / /srv/a\\011b/c rw\n"
	now := filepath.Join(t.TempDir(), "mountinfo")
	if err := os.WriteFile(now, []byte(above+others), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := DescribeAbove("/srv/a\tb", now); got != above {
		t.Errorf("got %q, want %q", got, above)
	}
}

func TestMissingDiskWithAUnicodeSpace(t *testing.T) {
	base := t.TempDir()
	place, table := filepath.Join(base, "disk\u00a01"), filepath.Join(base, "fstab")
	if err := errors.Join(os.Mkdir(place, 0o700), os.WriteFile(table, []byte("LABEL=disk\t"+place+" xfs defaults 0 0\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if got, err := FindUnmounted(filepath.Join(place, "blocks"), table, Now); got != place || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, place)
	}
}
