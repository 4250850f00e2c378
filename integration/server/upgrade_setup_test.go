//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

func TestASetupIsRememberedFromTheFinalizationOn(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	start := func(keys string) {
		must(t, os.WriteFile(filepath.Join(m.Dir, "setup.yaml"), []byte("buckets: [docs]\nkeys: {"+keys+"}"), 0o600))
		m.Start("data", "--setup", "setup.yaml")
	}
	listMemory := func() string {
		out, _ := m.Try("ls", "-r", "ashlar.s3/setup/~declared/")
		return out
	}
	const app, old = "app: {id: app, allow: 'all:docs'}", "old: {id: old, allow: 'all:docs'}"
	m.SetBinary(cluster.BuildReleased(t, t.Context(), cluster.LastRelease))
	start(app + ", " + old)
	m.Run("key", "set", "app", "--allow", "read:docs")
	m.Stop()

	m.SetBinary(ashlar)
	start(app + ", " + old)
	expect(t, m.Run("key", "show", "app"), "read:docs")
	if stored := listMemory(); strings.Contains(stored, "key/") {
		t.Fatalf("before the finalization, the cluster has stored\n%s", stored)
	}
	m.AwaitSuccess("cluster", "upgrade", "finalize")
	wait.Until(t, "both lists have both keys", func() bool { return strings.Count(listMemory(), "key/") == 4 })
	m.Stop()

	start(app)
	expect(t, m.Run("key", "show", "app"), "read:docs")
	expect(t, m.Run("key", "show", "old"), "inactive")
}
