//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

func TestBlockSizeOfNewCluster(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start("a")
	must(t, os.WriteFile(filepath.Join(m.Dir, "file"), randomBytes(5<<20), 0o600))
	wantBlocks := func(count string) {
		t.Helper()
		m.Run("put", "file", "docs/file")
		if out := m.Run("stat", "docs/file", "-o", "json"); !regexp.MustCompile(`"blocks": ?` + count + `\b`).MatchString(out) {
			t.Errorf("want %s blocks: %s", count, out)
		}
	}
	wantBlocks("2")
	m.Run("cluster", "set", "--block-size", "1MiB")
	m.Stop()
	m.Start("a")
	wantBlocks("5")

	const setup = "cluster: {block-size: 2MiB}\nbuckets: {docs: {compression: off}}\n"
	must(t, os.WriteFile(filepath.Join(m.Dir, "setup.yaml"), []byte(setup), 0o600))
	m.Run("apply", "setup.yaml")
	wantBlocks("3")
	expect(t, m.Run("bucket", "show", "docs"), "compression")
}
