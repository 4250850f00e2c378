//go:build scenarios

package expiry_test

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// TestClusterComesBack: all servers were off for more than a year, and the token in the blockserver's script is used up. It
// starts before the metaservers.
func TestClusterComesBack(t *testing.T) {
	t.Parallel()
	r := startReturning(t, 2)
	key := r.expire().ID()
	for i, c := range r.configs {
		r.stop(i)
		redate(t, filepath.Join(c.Dir, join.FileName), c.Dir, longAgo)
	}
	ctx, started := r.context(), make(chan error, 1)
	var block *blockserver.Server
	go func() {
		var err error
		block, err = blockserver.Start(ctx, r.block)
		started <- err
	}()
	for i := range r.configs {
		r.start(i)
	}
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	if node := r.awaitBlock(block); node != r.node {
		t.Errorf("node %d came back as %d", r.node, node)
	}
	if saved, err := join.Load(r.blockFile()); err != nil || saved.ID != key || !saved.IsValid(time.Now()) || len(saved.Servers.Admin) != 2 {
		t.Errorf("it has %+v, %v", saved, err)
	}
}

// TestExpiresWhileRunning: a blockserver reaches no metaserver until its certificate has expired.
func TestExpiresWhileRunning(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	r := startReturning(t, 1)
	r.stop(0)
	r.block.Token = ""
	var block *blockserver.Server
	var ends time.Time
	for left := 2 * time.Second; block == nil; left *= 2 { // on a busy machine it may expire before the start
		_, ends = redate(t, r.blockFile(), r.configs[0].Dir, left-authority.DefaultLifetime).Validity()
		ctx, cancel := context.WithDeadline(t.Context(), ends)
		var err error
		block, err = blockserver.Start(ctx, r.block)
		if cancel(); err != nil && left > generous {
			t.Fatal(err)
		}
	}
	wait.Until(t, "the end of the certificate", func() bool { return time.Now().After(ends) })
	r.start(0)
	r.awaitBlock(block)
}

// TestExpiredAndRevoked: an expired certificate is good for nothing but its renewal, and for that only until it is
// revoked. The refusal does not wait until the metaserver has looked at the list.
func TestExpiredAndRevoked(t *testing.T) {
	t.Parallel()
	r := startReturning(t, 1)
	r.block.Token = ""
	expired := r.expire()
	if _, err := join.Renew(r.context(), r.block.Join, expired); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("another path: %v", err)
	}
	r.runBlock()
	r.expire()
	id := expired.ID()
	r.mustCall(protocol.PathCertificateRevoke, &pb.CertificateRevokeRequest{Id: id[:]}, &pb.CertificateRevokeAnswer{})
	r.wantRefused(expired, "was revoked")
	if _, err := blockserver.Start(r.context(), r.block); protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), "was revoked") {
		t.Fatalf("its start: %v", err)
	}
	r.block.Token = r.newToken()
	r.runBlock()
}

// TestExpiredKeyFromBefore: a key that the blockserver has replaced does not come back, although nobody revoked it.
func TestExpiredKeyFromBefore(t *testing.T) {
	t.Parallel()
	r := startReturning(t, 1)
	discarded := r.expire()
	r.block.Token = r.newToken()
	r.runBlock()
	r.wantRefused(discarded, "has used another key since")
	r.expire()
	r.runBlock()
}

// TestExpiredStrangers: only blockservers of the cluster come back.
func TestExpiredStrangers(t *testing.T) {
	t.Parallel()
	r := startReturning(t, 1)
	dir := r.configs[0].Dir
	for _, role := range []trust.Roles{trust.Admin, trust.Client, trust.Meta} {
		r.wantRefused(redate(t, issue(t, dir, role, ""), dir, longAgo), "only a blockserver")
	}
	r.wantRefused(redate(t, issue(t, dir, trust.Block, protocol.ID{1}.String()), dir, longAgo), "does not know this blockserver")

	// This one has the name and the key of the member, and trusts the cluster, but comes from another authority.
	expired, elsewhere := r.expire(), t.TempDir()
	servers.WriteAuthority(t, elsewhere)
	redate(t, r.blockFile(), elsewhere, longAgo)
	r.wantRefused(r.trusting(r.blockFile(), readAuthority(t, elsewhere)), "not trusted")

	r.mustCall(protocol.PathNodeRemove, &pb.NodeRemoveRequest{Node: uint32(r.node), AcceptLoss: true}, &pb.NodeRemoveAnswer{})
	r.wantRefused(expired, "was removed")
}

// TestExpiredAndReplaced: a replacement of the authority waits for a blockserver that is off, and ends when it has come
// back. After that, a certificate from the old authority does not come back, although its key is still the member's.
func TestExpiredAndReplaced(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	r := startReturning(t, 1)
	r.block.Token = ""
	dir := r.configs[0].Dir
	old, stolen := readAuthority(t, dir), r.expire()
	r.mustCall(protocol.PathAuthorityReplace, &pb.AuthorityReplaceRequest{}, &pb.AuthorityReplaceAnswer{})
	wait.Until(t, "the successor", func() bool { return readAuthority(t, dir).Pin() != old.Pin() })
	block, err := blockserver.Start(r.context(), r.block)
	if err != nil {
		t.Fatal(err)
	}
	defer servers.Close(t, block)
	wait.Until(t, "the end of the replacement", func() bool { return len(readAuthority(t, dir).Certificates()) == 1 })
	r.wantRefused(r.trusting(stolen.Files().Cert, old), "not trusted")
}
