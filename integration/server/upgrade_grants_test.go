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

// A new grant for an object and its folder waits for the finalization, and stops no start. Stored grants stay.
func TestSetupFileBeforeFinalization(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	start := func(setup string) {
		must(t, os.WriteFile(filepath.Join(m.Dir, "setup.yaml"), []byte(setup), 0o600))
		m.Start("data", "--buckets", "docs", "--setup", "setup.yaml")
	}
	m.SetBinary(cluster.BuildReleased(t, t.Context(), cluster.LastRelease))
	start("users: {old: {allow: 'read:docs/app'}}\nkeys: {old: {allow: 'read:docs/app'}}\n")
	m.Stop()

	m.SetBinary(ashlar)
	start(`
groups: {staff: {allow: 'read:docs/a.pdf'}}
users: {old: {allow: 'read:docs/app'}, ann: {groups: [staff]}, bob: {}}
keys: {old: {allow: 'read:docs/app'}, app: {allow: 'read:docs/a.pdf'}, anns: {user: ann}, bobs: {user: bob, allow: 'read:docs/a.pdf'}}
`)
	wait.Until(t, "a warning about the grant", func() bool { return strings.Contains(m.Log(), "read:docs/a.pdf*") })
	expect(t, m.Run("key", "show", "old"), "read:docs/app*")
	expect(t, m.Run("user", "show", "old"), "read:docs/app*")
	expectFailure(m, "finalize", "user", "create", "eve", "--allow", "read:docs/a.pdf")

	m.AwaitSuccess("cluster", "upgrade", "finalize")
	m.Run("apply", "setup.yaml")
	m.Run("bucket", "create", "shared", "--owner", "shop")
	m.Run("key", "set", "app", "--allow", "read:shared", "--rebind", "shared")
	expect(t, m.Run("key", "show", "app"), "bucket shared of owner shop")
}
