package server

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/spill"
	"github.com/ashlar/ashlar/cmd/internal/server/peers"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// LoginWithToken exchanges a join token for the certificate of a person or program.
func LoginWithToken(ctx context.Context, addresses []string, token, role string) (*join.File, error) {
	t, err := join.ParseToken(token)
	if err != nil {
		return nil, err
	}
	key, err := join.NewKey()
	if err != nil {
		return nil, err
	}
	// With the same key, another attempt does not use the token up again.
	return app.OutlastElection(ctx, addresses, func() (*join.File, error) {
		return join.Enroll(ctx, addresses, t, key, join.Request{Role: role})
	})
}

// LoginWithSecret gets its join token as a new machine does.
func LoginWithSecret(ctx context.Context, hosts, role, secretFile string) (*join.File, error) {
	if role != trust.Admin.String() {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the cluster secret gives only the role admin; for %s, use a token", protocol.Quote(role))
	}
	secret, err := textfile.Read(secretFile)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--cluster-secret-file: %w", err)
	}
	self, _ := os.Hostname() // only for the server's log
	cfg := peers.Config{Self: self, Secret: strings.TrimSpace(string(secret))}
	for host := range strings.SplitSeq(hosts, ",") {
		address, err := peers.Address(host, ports.DefaultPeer)
		if err != nil {
			return nil, err
		}
		cfg.Peers = append(cfg.Peers, address)
	}
	invitation, err := app.OutlastElection(ctx, cfg.Peers, func() (peers.Invitation, error) { return peers.RequestInvitation(ctx, cfg) })
	if err != nil {
		return nil, err
	}
	return LoginWithToken(ctx, invitation.Admin, invitation.Token, role)
}

// LoginWithFolder creates a join token and logs in with it. To be allowed to create the token, it authenticates with a
// certificate from the CA in the metaserver's data folder.
func LoginWithFolder(ctx context.Context, addr, role string, folder metaserver.Folder) (*join.File, error) {
	f, err := folder.IssueAdmin()
	if err != nil {
		return nil, err
	}
	tmp, err := os.MkdirTemp(spill.DefaultParent(), "ashlar-login-*")
	if err != nil {
		return nil, protocol.Errorf(protocol.Disk, "%w", err)
	}
	defer func() { _ = os.RemoveAll(tmp) }()
	path, inMemory := filepath.Join(tmp, join.FileName), atrest.NewKey()
	if err := f.SaveSealed(path, inMemory); err != nil {
		return nil, err
	}
	source, err := trust.OpenFiles(join.SealedNames(path, inMemory), nil)
	if err != nil {
		return nil, err
	}
	c := admin.NewTLSClient(protocol.ID{}, source)
	defer c.Close()
	token, err := app.OutlastElection(ctx, []string{addr}, func() (string, error) {
		h, err := c.Hello(ctx, addr)
		if err != nil {
			return "", err
		}
		created, err := c.CreateToken(ctx, cmp.Or(h.LeaderAdmin, addr), admin.NewToken{Role: role, KeepMs: uint64(time.Minute.Milliseconds()), Uses: 1})
		return created.Token, err
	})
	if err != nil {
		return nil, err
	}
	return LoginWithToken(ctx, []string{addr}, token, role)
}
