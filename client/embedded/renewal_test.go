//go:build scenarios

package embedded

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// startOwnAuthority starts a metaserver whose cluster makes its own certificates.
func startOwnAuthority(t *testing.T) (*metaserver.Server, *authority.Authority) {
	t.Helper()
	dir := t.TempDir()
	a := servers.WriteAuthority(t, dir)
	s := servers.StartMeta(t, metaserver.Config{Dir: dir, Bootstrap: true, NoRequireKeys: true})
	t.Cleanup(func() { servers.Close(t, s) })
	return s, a
}

// logIn writes a login that was made some time ago, and returns its id.
func logIn(t *testing.T, a *authority.Authority, path string, role trust.Roles, ago time.Duration) protocol.ID {
	t.Helper()
	key, err := join.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	cert, err := a.Issue(key.Public(), role, "", nil, time.Now().Add(-ago))
	if err != nil {
		t.Fatal(err)
	}
	if err := join.NewFile(cert, key).Save(path); err != nil {
		t.Fatal(err)
	}
	return idIn(t, path)
}

// idIn returns the id of the certificate in a file, as `ashlar certificate revoke` takes it.
func idIn(t *testing.T, path string) protocol.ID {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(path, path)
	if err != nil {
		t.Fatal(err)
	}
	return trust.IDOf(pair.Leaf)
}

// warnings counts what a client warns of.
type warnings struct {
	slog.Handler
	count atomic.Int32
}

func (w *warnings) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }

func (w *warnings) Handle(context.Context, slog.Record) error {
	w.count.Add(1)
	return nil
}

// TestRenewedLogin: clients renew a login that is older than a third of its time, also if several use its file. Who
// revokes the old certificate also ends the new one. A client that cannot replace the file continues, and warns.
func TestRenewedLogin(t *testing.T) {
	tier.Need(t, tier.Full)
	s, a := startOwnAuthority(t)
	const age = 20 * 24 * time.Hour
	open := func(path string, log slog.Handler) (*client.Client, error) {
		c, err := client.Open(t.Context(), client.Config{Endpoints: []string{s.ClientAddr()}, TLS: join.Names(path), Logger: slog.New(log)})
		if err == nil {
			t.Cleanup(func() { _ = c.Close() })
		}
		return c, err
	}
	mustOpen := func(path string, log slog.Handler) *client.Client {
		t.Helper()
		c, err := open(path, log)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	login := filepath.Join(t.TempDir(), "login.pem")
	id := logIn(t, a, login, trust.Client, age)
	shared := &warnings{}
	first, second := mustOpen(login, shared), mustOpen(login, shared)
	isNew := func() bool {
		saved, err := join.Load(login)
		return err == nil && time.Until(saved.Until) > age
	}
	if !wait.For(isNew) {
		t.Fatal("the login was not renewed")
	}
	if info, err := os.Stat(login); err != nil || info.Mode().Perm() != 0o600 || idIn(t, login) != id {
		t.Errorf("the new login has the mode %v and the id %s, not %s: %v", info.Mode(), idIn(t, login), id, err)
	}
	for _, c := range []*client.Client{first, second} {
		if err := errors.Join(putText(t.Context(), c, "docs", "a"), c.Close()); err != nil || shared.count.Load() > 0 {
			t.Errorf("with a renewed login: %d warnings, %v", shared.count.Load(), err)
		}
	}

	// A temporary file beside one with such a long name cannot be made, also not by root.
	fixed := filepath.Join(t.TempDir(), strings.Repeat("l", 250))
	operator := filepath.Join(t.TempDir(), "login.pem")
	logIn(t, a, operator, trust.Admin, age)
	if err := os.Rename(operator, fixed); err != nil {
		t.Fatal(err)
	}
	log := &warnings{}
	admin := mustOpen(fixed, log)
	if !wait.For(func() bool { return log.count.Load() > 0 }) {
		t.Error("there is no warning about a file that cannot be replaced")
	}

	if err := admin.Ask(t.Context(), protocol.PathCertificateRevoke, &pb.CertificateRevokeRequest{Id: id[:]}, &pb.CertificateRevokeAnswer{}); err != nil {
		t.Fatal(err)
	}
	if !wait.For(func() bool {
		c, err := open(login, slog.DiscardHandler)
		if err == nil {
			err = c.Ask(t.Context(), protocol.PathCertificateUpdate, &pb.CertificateUpdateRequest{}, &pb.CertificateUpdateAnswer{})
		}
		return errors.Is(err, client.ErrUnauthorized)
	}) {
		t.Error("the renewed login can still be used after the old certificate was revoked")
	}
}
