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
	expectFinding := func(ids ...string) {
		t.Helper()
		out, _ := m.Try("doctor", "-o", "json")
		if out == "" || strings.Count(out, "replaced-first-key") != len(ids) {
			t.Fatalf("want findings for %q:\n%s", ids, out)
		}
		for _, id := range ids {
			advice := "ashlar key revoke " + id
			expect(t, out, advice)
			wait.Until(t, "the log says "+advice, func() bool { return strings.Contains(m.Log(), advice) })
		}
	}
	restartWith := func(id string) {
		m.Stop()
		m.Env = append(slices.Clone(plain), "ASHLAR_SERVER_ACCESS_KEY="+id, "ASHLAR_SERVER_SECRET_KEY=the-long-secret-of-"+id)
		m.Start("data")
	}
	printed := m.Start("data").AccessKey
	expectFinding()
	restartWith("one")
	expectFinding()
	if keys := m.Run("key", "list"); strings.Contains(keys, printed) {
		t.Fatalf("the former first key is valid:\n%s", keys)
	}
	m.Run("key", "set", "one", "--name", "backups")
	restartWith("two")
	expectFinding()
	restartWith("one") // These settings may be the older ones, so they revoke nothing.
	expectFinding("two")
	m.Run("key", "revoke", "two")
	expectFinding()
}
