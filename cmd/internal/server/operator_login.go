package server

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/app/spill"
	"github.com/ashlar/ashlar/cmd/internal/server/peers"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/network/resolve"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// maxElectionWait bounds how long a login waits for a leader, and electionPoll is the pause between its attempts.
	maxElectionWait = 10 * time.Second
	electionPoll    = 250 * time.Millisecond
	// listenerTimeout bounds the check whether anything listens at an address.
	listenerTimeout = 2 * time.Second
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
	return outlastElection(ctx, addresses, func() (*join.File, error) {
		return join.Enroll(ctx, addresses, t, key, join.Request{Role: role})
	})
}

// outlastElection repeats a request to these addresses while the metaservers have no leader, or name one that has failed.
// If nothing listens at any of them, it fails at once, because they are usually mistyped.
func outlastElection[T any](ctx context.Context, addresses []string, request func() (T, error)) (T, error) {
	listens := func(address string) bool {
		dialing, cancel := context.WithTimeout(ctx, listenerTimeout)
		defer cancel()
		conn, err := resolve.Dial(dialing, address)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	}
	result, err := request()
	// The wait begins only now, because a request to a leader that has lost its power lasts until its timeout.
	waiting, cancel := context.WithTimeout(ctx, maxElectionWait)
	defer cancel()
	for mayLackLeader(err) && slices.ContainsFunc(addresses, listens) && sleep.For(waiting, electionPoll) {
		result, err = request()
	}
	return result, err
}

func mayLackLeader(err error) bool {
	kind := protocol.KindOf(err)
	return kind == protocol.Unavailable || kind == protocol.NotLeader || kind == protocol.UnknownOutcome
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
	invitation, err := outlastElection(ctx, cfg.Peers, func() (peers.Invitation, error) { return peers.RequestInvitation(ctx, cfg) })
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
	token, err := outlastElection(ctx, []string{addr}, func() (string, error) {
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
