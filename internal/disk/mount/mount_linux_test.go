package mount

import (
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
