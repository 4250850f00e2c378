//go:build scenarios

package server

import (
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

func TestReplacedFirstKey(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	plain := m.Env
	expectFinding := func(want bool) {
		t.Helper()
		out, _ := m.Try("doctor", "-o", "json")
		if out == "" || strings.Contains(out, "setup-differs") != want {
			t.Fatalf("want a finding: %t\n%s", want, out)
		}
	}
	restartWith := func(id string) {
		m.Stop()
		m.Env = append(slices.Clone(plain), "ASHLAR_SERVER_ACCESS_KEY="+id, "ASHLAR_SERVER_SECRET_KEY=the-long-secret-of-"+id)
		m.Start("data")
	}
	printed := m.Start("data").AccessKey
	expectFinding(false)
	restartWith("one")
	expectFinding(false)
	if keys := m.Run("key", "list"); strings.Contains(keys, printed) {
		t.Fatalf("the former first key is valid:\n%s", keys)
	}
	m.Run("key", "set", "one", "--name", "backups")
	restartWith("two")
	expectFinding(false)
	restartWith("one")
	expectFinding(false)
	if keys := m.Run("key", "list"); strings.Contains(keys, "first key") {
		t.Fatalf("the former first key is valid after a start with a key that exists:\n%s", keys)
	}

	// Unchanged settings may be the older ones, so they revoke nothing.
	m.Run("key", "create", "--name", "first key", "--allow", "all:*")
	restartWith("one")
	expectFinding(true)
	m.Run("key", "revoke", "first key")
	wait.Until(t, "the finding ends", func() bool {
		out, _ := m.Try("doctor", "-o", "json")
		return out != "" && !strings.Contains(out, "setup-differs")
	})
}
