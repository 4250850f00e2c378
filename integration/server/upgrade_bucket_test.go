//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

// Until the upgrade is finalized, a bucket's storage needs a request of its own.
func TestABucketChangesWholeDuringAnUpgrade(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, cluster.BuildReleased(t, t.Context(), cluster.LastRelease), nil)
	m.Start("data")
	m.SetBinary(ashlar)
	expectWholeChanges(m, "under-the-last-release")
	m.Stop()
	m.Start("data")
	awaitUpgrade(m, "pending")
	expectWholeChanges(m, "before-the-finalization")
}

func expectWholeChanges(m *Machine, bucket string) {
	m.t.Helper()
	expectFailure(m, "9 nodes", "bucket", "create", bucket, "--lock", "--code", "6+3")
	m.Run("bucket", "create", bucket, "--quota", "1GiB", "--trash", "3d")
	before := m.Run("bucket", "show", bucket)
	expect(m.t, before, "GiB", "3d")
	expectFailure(m, "9 nodes", "bucket", "set", bucket, "--lock", "--code", "6+3")
	expectFailure(m, "erasure code", "bucket", "set", bucket, "--lock", "--code-writes", "on")
	expectFailure(m, "missing", "bucket", "set", bucket, "--trash", "5d", "--website-snapshot", "missing")
	if after := m.Run("bucket", "show", bucket); after != before {
		m.t.Errorf("refused commands have changed the bucket from\n%s\nto\n%s", before, after)
	}
	m.Run("bucket", "set", bucket, "--versioning", "enabled", "--trash", "5d", "--copies", "1")
	expect(m.t, m.Run("bucket", "show", bucket), "enabled", "5d")
}

// The first upgraded machine starts, and applies all of its setup file but what the leader cannot plan.
func TestASetupFileUnderALeaderOfTheLastRelease(t *testing.T) {
	all := newMachines(t, "one", "two", "three")
	t.Parallel()
	one, three := all[0], all[2]
	released := cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	for _, m := range all {
		m.Env = append(m.Env, "ASHLAR_SERVER_LISTEN="+m.Address)
		m.SetBinary(released)
	}
	one.Start("disk")
	makeRecoveryKey(one)
	for _, m := range all[1:] {
		m.Start(append([]string{"disk"}, one.JoinWords()...)...)
	}
	awaitStatus(one, "three voters and copies", func(s status) bool { return s.voters() == 3 && s.hasCopies(3) })
	setup := filepath.Join(three.Dir, "setup.yaml")
	must(t, os.WriteFile(setup, []byte(`
cluster: {copies: 2}
buckets:
  docs: {copies: 2, trash: 3d, versioning: enabled}
  fresh: {code: 2+1, trash: 5d, lock: true}
`), 0o600))
	one.Run("bucket", "create", "docs")
	one.Run("put", setup, "docs/a")

	three.Stop()
	three.SetBinary(ashlar)
	three.Start("disk", "--setup", setup)
	if log := three.Log(); strings.Count(log, "upgrade all metaservers first") < 2 {
		t.Errorf("the server does not warn of both replication factors:\n%s", log)
	}
	expect(t, three.Run("bucket", "show", "docs"), "3d", "enabled")
	expect(t, three.Run("bucket", "show", "fresh"), "2+1", "5d", "enabled")
	expectFailure(three, "upgrade all metaservers first", "bucket", "set", "docs", "--copies", "2")
	awaitStatus(three, "the factor is unchanged", func(s status) bool { return s.hasCopies(3) })
}
