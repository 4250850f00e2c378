//go:build scenarios && linux

package soak

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/server"
)

const (
	backups   = "backups"
	cache     = "cache"
	archive   = "archive"
	documents = "documents"

	cacheQuota = 64 << 20
	auditRows  = 5000
)

var buckets = []string{backups, cache, archive, documents}

// Days are the shortest period of a lifecycle rule, but a count of versions needs none.
const lifecycleRules = "- {id: catalog, prefix: catalog, keep-noncurrent: 3}\n"

func shortenPeriods(m *server.Machine) {
	m.Run("gc", "set", "--grace", "10s", "--code-after", "10s", "--recode-within", "0h1m", "--audit-rows", fmt.Sprint(auditRows))
}

// createBuckets needs only what the last release has.
func createBuckets(t *testing.T, m *server.Machine, receiver string) {
	shortenPeriods(m)
	for _, name := range buckets {
		m.Run("bucket", "create", name)
	}
	m.Run("bucket", "set", backups, "--lock", "--cut", "by-content", "--feed", "0h1m")
	must(t, os.WriteFile(filepath.Join(m.Dir, "rules.yaml"), []byte(lifecycleRules), 0o600))
	m.Run("lifecycle", "set", backups, "rules.yaml")
	m.Run("bucket", "set", cache, "--quota", fmt.Sprint(cacheQuota))
	m.Run("bucket", "set", archive, "--code", "4+2", "--code-writes", "on", "--trash", "20s")
	m.Run("bucket", "set", documents, "--trash", "30s", "--feed", "0h1m", "--snapshots", "every=0h1m,last=3")
	m.Run("webhook", "set", "receiver", receiver, "--batch", "20")
	m.Run("webhook", "subscribe", "receiver", documents)
}
