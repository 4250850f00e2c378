//go:build scenarios

package server

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// Release 0.9 has stored every path as a bare prefix. Those grants stay, and new ones are for an object and its folder.
func TestGrantsOfASetupFileOutlastAMigration(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	start := func(setup string) {
		must(t, os.WriteFile(filepath.Join(m.Dir, "setup.yaml"), []byte(setup), 0o600))
		m.Start("data", "--buckets", "docs", "--setup", "setup.yaml")
	}
	m.SetBinary(cluster.BuildReleased(t, t.Context(), cluster.NinthRelease))
	start("users: {old: {allow: 'read:docs/app'}}\nkeys: {old: {allow: 'read:docs/app'}}\n")
	m.Run("bucket", "create", "invoices", "--owner", "shop")
	m.Run("key", "create", "--name", "auditor", "--allow", "read:invoices")
	m.Stop()

	m.SetBinary(ashlar)
	start("users: {old: {allow: 'read:docs/app'}}\nkeys: {old: {allow: 'read:docs/app'}, app: {allow: 'read:docs/app'}}\n")
	soon, cancel := context.WithTimeout(t.Context(), 30*time.Second) // The leader's other work on keys begins after a minute.
	defer cancel()
	wait.Within(t, soon, "the old key is bound", func() bool {
		return strings.Contains(m.Run("key", "show", "auditor"), "bucket invoices of owner shop")
	})
	expect(t, m.Run("key", "show", "old"), "read:docs/app*")
	expect(t, m.Run("user", "show", "old"), "read:docs/app*")
	if shown := m.Run("key", "show", "app"); !strings.Contains(shown, "read:docs/app") || strings.Contains(shown, "read:docs/app*") {
		t.Errorf("the new key is not for the object and its folder:\n%s", shown)
	}

	m.Run("bucket", "create", "shared", "--owner", "shop")
	m.Run("key", "set", "app", "--allow", "read:shared", "--rebind", "shared")
	expect(t, m.Run("key", "show", "app"), "bucket shared of owner shop")
}
