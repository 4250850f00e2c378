package trust

import (
	"cmp"
	"crypto/x509"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// Meeting replaces the handshake between a client and a server in one process. Like a connection, it verifies their
// certificates once, and looks for revoked ones at each use. It is safe for concurrent use.
type Meeting struct {
	// Server is nil without TLS. Address is where clients would dial it.
	Server  *Source
	Address string

	last atomic.Pointer[met]
}

// met caches that a client and a server with these certificates have verified each other.
type met struct {
	client, server     *identity
	clientID, serverID protocol.ID
	until              time.Time
}

// Check returns Unauthorized unless the two would accept each other on a connection, and the client has one of the roles.
// If neither has TLS, it returns nil.
func (m *Meeting) Check(client *Source, roles Roles) error {
	switch {
	case client == nil && m.Server == nil:
		return nil
	case client == nil || m.Server == nil:
		return protocol.RefusedPlain.Errorf("only one of client and server has a TLS certificate; both or neither must use TLS")
	}
	ours, theirs := m.Server.identity(), client.identity()
	if err := theirs.name.check(roles); err != nil {
		return err
	}
	last := m.last.Load()
	if last == nil || last.server != ours || last.client != theirs || m.Server.now().After(last.until) {
		var err error
		if last, err = m.verifyBoth(ours, theirs); err != nil {
			return err
		}
		m.last.Store(last)
	}
	return cmp.Or(m.Server.checkRevoked(last.clientID, theirs.name), client.checkRevoked(last.serverID, ours.name))
}

func (m *Meeting) verifyBoth(server, client *identity) (*met, error) {
	serverChain, badServer := server.parseChain()
	clientChain, badClient := client.parseChain()
	if err := cmp.Or(badServer, badClient); err != nil {
		return nil, err
	}
	now := m.Server.now()
	_, foreign := server.admit(clientChain[0])
	err := cmp.Or(
		verifyServer(serverChain, client.authorities, hostOf(m.Address), now),
		verify(clientChain, server.authorities, x509.ExtKeyUsageClientAuth, now),
		foreign,
	)
	if err != nil {
		return nil, err
	}
	until := slices.MinFunc([]time.Time{now.Add(MaxAge), serverChain[0].NotAfter, clientChain[0].NotAfter}, time.Time.Compare)
	return &met{client: client, server: server, clientID: IDOf(clientChain[0]), serverID: IDOf(serverChain[0]), until: until}, nil
}

// parseChain returns the certificates that id presents in a handshake.
func (id *identity) parseChain() ([]*x509.Certificate, error) {
	return x509.ParseCertificates(slices.Concat(id.cert.Certificate...))
}
