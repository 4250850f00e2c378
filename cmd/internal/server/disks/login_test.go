package disks

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

// The blockserver of a removed node stops before its disk leaves, so the login can be replaced on that disk too.
func TestEachFormerLoginIsRevokedWhenADiskLeaves(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, err := openSet(Config{Disks: []store.Dir{{Path: t.TempDir()}, {Path: t.TempDir()}}})
	check(err)
	defer s.Close()
	issuer := metaserver.Folder{Dir: t.TempDir()}
	servers.WriteAuthority(t, issuer.Dir)
	logIn := func(d *Disk) protocol.ID {
		f, err := issuer.IssueAdmin()
		check(err)
		check(s.ReplaceLogin(d, func() error { return s.SaveLogin(f) }))
		_, saved := s.FindLogin()
		return saved.ID
	}
	var revoked []protocol.ID
	calls := 0
	revoke := func(id protocol.ID) error {
		calls++
		if calls == 3 {
			return context.DeadlineExceeded
		}
		revoked = append(revoked, id)
		return nil
	}

	leaves, stays := s.All()[0], s.All()[1]
	held := []protocol.ID{logIn(leaves)}
	for range maxFormerLogins + 1 {
		held = append(held, logIn(stays))
	}
	check(s.RevokeFormerLogins(revoke))
	if !slices.Equal(revoked, held[:1]) {
		t.Fatalf("no disk has left, but %v are revoked", revoked)
	}

	check(s.Update((*Record).abandonLogin))
	logIn(stays)
	if err := s.RevokeFormerLogins(revoke); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal("a failed revocation gives ", err)
	}
	check(s.RevokeFormerLogins(revoke))
	slices.Reverse(held[1:])
	if !slices.Equal(revoked, held) || s.Record().OwesRevocation {
		t.Errorf("revoked are %v, and the disk has held %v", revoked, held)
	}
}
