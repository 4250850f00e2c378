//go:build scenarios

package server

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/trust/join"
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

// A metaserver accepts old logins for a moment after the last step, also after a restart. Here the old CA is kept, so
// that this moment lasts.
func TestAMachineDoesNotServeWithALoginThatIsAboutToEnd(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	first := m.Start("disk")
	load := NewLoad(t, m.S3(first, first.Key()))
	login := filepath.Join(m.Dir, "disk", "login.pem")
	old, err := os.ReadFile(login)
	must(t, err)
	operator := openWithLogin(t, first, old)
	must(t, admin.New(operator).ReplaceAuthority(t.Context(), true, true))
	wait.Until(t, "all servers use the new CA", func() bool {
		status, _ := operator.Status(t.Context())
		return status.GetAuthorityChange().GetComplete()
	})
	m.Stop()
	must(t, os.WriteFile(login, old, 0o600))
	before, err := join.Load(login)
	must(t, err)

	c := m.S3(m.Start("disk"), first.Key())
	after, err := join.Load(login)
	must(t, err)
	if after.Authority == before.Authority {
		t.Fatal("the machine serves with a login of the old CA")
	}
	load.Write(c, 2)
	operator = openWithLogin(t, first, old)
	m.Run("certificate", "replace-authority")
	awaitEndOfLogin(t, operator)
	load.Write(c, 4)
	load.Verify(c)
}

// The theft of a disk is a reason to end all logins, and the machine may have read its login from that disk.
func TestAMachineUsesANewLoginWithoutTheDiskOfTheOldOne(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	first := m.Start("disk1", "disk2", "disk3")
	c := m.S3(first, first.Key())
	load := NewLoad(t, c)
	login := filepath.Join(m.Dir, "disk1", "login.pem")
	old, err := os.ReadFile(login)
	must(t, err)
	operator := openWithLogin(t, first, old)
	// A folder in its place makes the file fail alone. The server may write it again in between.
	wait.Until(t, "the login on the first disk is unusable", func() bool { return os.Remove(login) == nil && os.Mkdir(login, 0o700) == nil })
	must(t, admin.New(operator).ReplaceAuthority(t.Context(), false, true))
	awaitEndOfLogin(t, operator)
	wait.Until(t, "the gateway stores an object", func() bool { return load.put(t.Context(), c) == nil })
	load.Write(c, 4)
	load.Verify(c)
}

func openWithLogin(t *testing.T, s Started, login []byte) *client.Client {
	t.Helper()
	file := filepath.Join(t.TempDir(), "login.pem")
	must(t, os.WriteFile(file, login, 0o600))
	c, err := client.Open(t.Context(), client.Config{Endpoints: s.Endpoints, TLS: join.Names(file)})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// awaitEndOfLogin waits until the login of c has ended. On a new connection, it is the client that refuses the handshake.
func awaitEndOfLogin(t *testing.T, c *client.Client) {
	t.Helper()
	wait.Until(t, "the old login is refused", func() bool { _, err := c.Status(t.Context()); return err != nil })
}

// A restore without the recovery key or a spare copy of the secrets makes a new CA. The machine's blockservers have to follow.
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
	must(t, os.RemoveAll(filepath.Join(m.Dir, "disk", "secrets.key")))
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
