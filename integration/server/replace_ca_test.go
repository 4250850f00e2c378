//go:build scenarios

package server

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// After a theft, the operator ends all logins. That of the machine is one of them.
func TestAMachineLogsInAgainAfterTheCAWasReplaced(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	first := m.Start("disk")
	c := m.S3(first, first.Key())
	load := NewLoad(t, c)
	load.Write(c, 2)
	login := filepath.Join(m.Dir, "disk", "login.pem")
	old, err := os.ReadFile(login)
	must(t, err)

	m.Run("certificate", "replace-authority", "--log-in-again")
	wait.Until(t, "commands work again", func() bool { _, err := m.Try("key", "list"); return err == nil })
	m.Stop()
	must(t, os.WriteFile(login, old, 0o600)) // as if it had stopped before it logged in again
	c = m.S3(m.Start("disk"), first.Key())
	load.Write(c, 2)
	load.Verify(c)
}

// A restore without the recovery key makes a new CA. The machine's blockservers have to follow.
func TestBlockserversFollowARestoreWithANewCA(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start("disk")
	content := make([]byte, 1<<20)
	_, _ = rand.Read(content)
	must(t, os.WriteFile(filepath.Join(m.Dir, "file"), content, 0o644))
	m.Run("put", "file", "docs/file")
	m.Run("cluster", "backup", "saved")
	m.Stop()

	line := []string{"disk", "--restore-from", "saved", "--restore-generation", "2"}
	expect(t, m.Refused(line...), "a restore does not overwrite")
	must(t, os.RemoveAll(filepath.Join(m.Dir, "disk", "meta")))
	m.Start(line...)
	m.Stop()
	m.Start(line...)
	wait.Until(t, "the object can be read", func() bool { _, err := m.Try("get", "docs/file", "back"); return err == nil })
	if back, err := os.ReadFile(filepath.Join(m.Dir, "back")); err != nil || !bytes.Equal(back, content) {
		t.Errorf("got %d other bytes: %v", len(back), err)
	}
}

// The flags of a restore stay in the command line of a service.
func TestARestoreIsNotRepeated(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start("disk")
	m.Run("cluster", "backup", "saved")
	loseMetadata := func() {
		m.Kill()
		must(t, os.RemoveAll(filepath.Join(m.Dir, "disk", "meta")))
	}
	line := func(generation string) []string {
		return []string{"disk", "--restore-from", "saved", "--restore-generation", generation}
	}
	loseMetadata()
	m.Start(line("2")...)
	loseMetadata()
	expect(t, m.Refused(line("2")...), "generation 2 already", "Start without --restore-from")

	m.Start(line("3")...)
	m.Run("put", "saved", "docs/since")
	m.Stop()
	m.Start(line("3")...)
	expect(t, m.Run("ls", "docs"), "since")
}
