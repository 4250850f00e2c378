package admin

import (
	"context"
	"crypto"
	"crypto/sha256"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/api/admission"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Authority issues the certificates of a cluster with a CA of its own.
type Authority interface {
	Issue(key crypto.PublicKey, role trust.Roles, id string, hosts []string, now time.Time) ([]byte, error)
	// PEM returns the CA's certificate and key, for other metaservers.
	PEM() ([]byte, error)
	Pin() trust.Pin
}

// needAuthority returns Unsupported if the cluster has no CA of its own.
func (s *server) needAuthority() error {
	if s.cfg.Authority == nil {
		return protocol.Errorf(protocol.Unsupported, "this metaserver does not issue certificates: it runs without TLS, or uses a CA that you manage")
	}
	return nil
}

// makeAuthority begins the migration of a cluster to TLS. Only the leader does it, so that there is only one CA.
func (s *server) makeAuthority(ctx context.Context, _ struct{}) (Done, error) {
	if s.cfg.Group().Leader != s.cfg.Self {
		return Done{}, protocol.Errorf(protocol.NotLeader, "only the leader creates the CA")
	}
	return Done{By: s.cfg.Self}, s.cfg.MakeAuthority(ctx)
}

// takeAuthority accepts the CA that replaces the current one, from the leader.
func (s *server) takeAuthority(ctx context.Context, q NewAuthority) (Done, error) {
	return Done{By: s.cfg.Self}, s.cfg.TakeAuthority(ctx, q.Authority)
}

// enroll gives a certificate to the holder of a join token. The caller has no certificate, so this
// path is open to everybody who reaches the port.
func (s *server) enroll(ctx context.Context, q join.Request) (a join.Answer, err error) {
	if err := s.needAuthority(); err != nil {
		return a, err
	}
	if s.cfg.Group().Leader != s.cfg.Self {
		return a, protocol.Errorf(protocol.NotLeader, "only the leader accepts join tokens")
	}
	role, key, err := checkRequest(q)
	if err != nil {
		return a, err
	}
	if role&(trust.Meta|trust.Block) != 0 { // the others end, and say why a token was refused
		defer func() { s.cfg.NoteJoin(q.Role+"server", q.Hosts[0], err) }()
	}
	issuer := s.cfg.Authority() // a token that ends with this CA gets no certificate from the next one
	secret, fingerprint := sha256.Sum256(q.Secret), sha256.Sum256(q.Key)
	if err := s.checkToken(ctx, q, secret[:], protocol.ID(fingerprint[:16])); err != nil {
		return a, err
	}
	if err := s.checkCandidate(ctx, q.Server); err != nil {
		return a, err
	}
	use := &record.Command_UseJoinToken{UseJoinToken: &record.UseJoinToken{Id: q.Token, SecretHash: secret[:], Key: fingerprint[:16]}}
	if node, err := protocol.ParseID(q.ID); err == nil && role == trust.Block {
		use.UseJoinToken.Node = node[:]
	}
	if _, err := s.propose(ctx, &record.Command{Body: use}); err != nil {
		if e := protocol.AsError(err); e.Kind == protocol.Unauthorized { // the token has expired since, or has no use left
			err = protocol.RefusedToken.Errorf("%s", e.Detail)
		}
		return a, err
	}
	if q.Role == GatewayRole {
		if q.ID, err = s.createGatewayKey(ctx, q); err != nil {
			return a, err
		}
	}
	s.cfg.Logger.Info("a certificate was issued for a join token",
		"certificate", hexOf(fingerprint[:16]), "token", hexOf(q.Token), "role", q.Role, "id", q.ID, "hosts", q.Hosts)
	certificate, err := issuer.Issue(key, role, q.ID, q.Hosts, s.cfg.Now())
	if err != nil {
		return a, err
	}
	if a, err = s.answer(ctx, certificate); err != nil || role != trust.Meta {
		return a, err
	}
	authority, err := issuer.PEM()
	a.Authority = string(authority)
	return a, err
}

// checkRequest validates the contents of the requested certificate.
func checkRequest(q join.Request) (role trust.Roles, key crypto.PublicKey, err error) {
	if role, err = parseTokenRole(q.Role); err != nil {
		return 0, nil, err
	}
	if q.Role == GatewayRole {
		key, err = checkGatewayRequest(q)
		return role, key, err
	}
	if len(q.Hosts) > join.MaxHosts {
		return 0, nil, protocol.Errorf(protocol.InvalidArgument, "a certificate must have at most %d hosts, not %d", join.MaxHosts, len(q.Hosts))
	}
	isServer := role == trust.Meta || role == trust.Block
	if isServer && len(q.Hosts) == 0 || !isServer && len(q.Hosts) > 0 {
		return 0, nil, protocol.Errorf(protocol.InvalidArgument,
			"a server's certificate needs the hosts at which others reach it, and other certificates must have none")
	}
	for _, host := range q.Hosts {
		if !join.IsHost(host) {
			return 0, nil, protocol.Errorf(protocol.InvalidArgument, "%s is neither an IP address nor the name of a host", protocol.Quote(host))
		}
	}
	if role == trust.Block || role == trust.Admin && q.ID != "" {
		_, err = protocol.ParseID(q.ID)
	} else if q.ID != "" {
		err = protocol.Errorf(protocol.InvalidArgument, "only the certificate of a blockserver, or of its machine's login, may contain an id")
	}
	if err != nil {
		return 0, nil, err
	}
	key, err = join.ParseKey(q.Key)
	return role, key, err
}

// checkToken refuses a wrong token, and a key whose certificates were revoked, before anything is written to the log.
func (s *server) checkToken(ctx context.Context, q join.Request, secret []byte, certificate protocol.ID) error {
	v, err := s.cfg.Replica.View(ctx, pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
	if err != nil {
		return err
	}
	defer func() { _ = v.Close() }()
	revoked, err := state.IsRevoked(v, certificate)
	if err != nil {
		return err
	}
	tokens, err := state.JoinTokens(v)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(tokens, func(t state.JoinToken) bool {
		return string(t.ID) == string(q.Token) && string(t.SecretHash) == string(secret)
	})
	switch {
	case at < 0:
		return protocol.RefusedToken.Errorf("there is no such join token; it may have expired, or it was revoked, perhaps with the key or the console sign-in that made it. `ashlar token create` makes a new one")
	case revoked:
		return protocol.RefusedRevoked.Errorf("the certificate %s of this key was revoked, so every other one for the same key would be refused too; use a new key", certificate)
	case tokens[at].Role != q.Role:
		return protocol.RefusedToken.Errorf("the join token is for the role %s, and this needs one for the role %s", tokens[at].Role, q.Role)
	}
	return nil
}

// checkCandidate refuses a server that could not become a member, so that its join token is not used up.
func (s *server) checkCandidate(ctx context.Context, c join.Candidate) error {
	row, err := s.clusterRow(ctx)
	switch level := row.GetSettings().GetFeatureLevel(); {
	case err != nil:
		return err
	case !c.Cluster.IsZero() && c.Cluster != s.cfg.Cluster():
		return protocol.Errorf(protocol.WrongCluster,
			"the join token is for cluster %s, and the server's folders belong to cluster %s; use a token of that cluster, or empty folders",
			s.cfg.Cluster(), c.Cluster)
	case c.FeatureLevel != 0 && c.FeatureLevel < level:
		return protocol.RefusedToken.Errorf("the join token is for a cluster at feature level %d, and the server knows only level %d; install the release that the metaservers run",
			level, c.FeatureLevel)
	case c.Plain && row.GetEncryptionRequired():
		return protocol.Errorf(protocol.PreconditionFailed,
			"the cluster requires encryption, and the server has an unencrypted folder; start it with --root-key-file and empty folders. "+
				"If the system encrypts the disks, add --disks-are-encrypted instead")
	case c.Address != "":
		return s.checkNewNode(ctx, c)
	}
	return nil
}

func (s *server) checkNewNode(ctx context.Context, c join.Candidate) error {
	v, err := s.cfg.Replica.View(ctx, pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
	if err != nil {
		return err
	}
	defer func() { _ = v.Close() }()
	var caller netip.AddrPort
	if conn, ok := ctx.Value(connKey{}).(net.Conn); ok {
		caller, _ = netip.ParseAddrPort(conn.RemoteAddr().String()) // an unknown caller is on no machine of the cluster
	}
	return admission.CheckNewNode(v, c, caller.Addr().Unmap())
}

func (s *server) joinTokens(ctx context.Context) ([]state.JoinToken, error) {
	v, err := s.cfg.Replica.View(ctx, pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = v.Close() }()
	return state.JoinTokens(v)
}

// answer adds the addresses of the metaservers to a certificate.
func (s *server) answer(ctx context.Context, certificate []byte) (a join.Answer, err error) {
	members, err := s.memberRows(ctx)
	if err != nil {
		return a, err
	}
	cluster, err := s.clusterRow(ctx)
	if err != nil {
		return a, err
	}
	a = join.Answer{Cluster: s.cfg.Cluster(), Certificate: string(certificate), EncryptionRequired: cluster.GetEncryptionRequired()}
	// The first leader of a cluster accepts join tokens before the log has its addresses.
	if !slices.ContainsFunc(members, func(m *record.MetaMember) bool { return m.GetId() == s.cfg.Self }) {
		members = append(members, &record.MetaMember{ClientAddress: s.cfg.ClientAddress, AdminAddress: s.cfg.Address})
	}
	for _, m := range members {
		a.Servers.Client = append(a.Servers.Client, m.GetClientAddress())
		a.Servers.Admin = append(a.Servers.Admin, m.GetAdminAddress())
	}
	return a, nil
}

// renew issues a new certificate to a blockserver that has a valid one. The new certificate has the same key, so a
// revocation that this metaserver has not applied yet covers it too. Every metaserver can renew. Clients and operators
// renew their certificates at the client port.
func (s *server) renew(ctx context.Context, _ join.Request) (a join.Answer, err error) {
	if err := s.needAuthority(); err != nil {
		return a, err
	}
	c, _ := ctx.Value(connKey{}).(net.Conn)
	conn, _ := c.(*trust.Conn)
	if conn == nil || conn.Name().Role == 0 {
		return a, protocol.RefusedPlain.Errorf("certificate renewal requires TLS")
	}
	if err := s.checkMember(ctx, conn.Name()); err != nil {
		return a, err
	}
	certificate, err := s.cfg.IssueLike(ctx, conn.ConnectionState().PeerCertificates[0])
	if err != nil {
		return a, err
	}
	s.cfg.Logger.Info("a certificate was renewed", "certificate", conn.ID(), "role", conn.Name().Role.String(), "id", conn.Name().ID)
	return s.answer(ctx, certificate)
}

// revive renews the expired certificate of a blockserver or a gateway. The port does not authenticate those, so this path
// requires no role, and Config.Revive does all checks.
func (s *server) revive(ctx context.Context, _ join.Request) (a join.Answer, err error) {
	if err := s.needAuthority(); err != nil {
		return a, err
	}
	// A lagging follower may not know the newest CA, and would reject the certificate with a non-retryable error.
	if s.cfg.Group().Leader != s.cfg.Self {
		return a, protocol.Errorf(protocol.NotLeader, "only the leader renews expired certificates")
	}
	conn, ok := ctx.Value(connKey{}).(*trust.Conn)
	if !ok {
		return a, protocol.RefusedPlain.Errorf("certificate renewal requires TLS")
	}
	shown := conn.ConnectionState().PeerCertificates
	certificate, err := s.cfg.Revive(ctx, shown)
	if err != nil {
		return a, err
	}
	if old := shown[0]; s.cfg.Now().After(old.NotAfter) {
		s.cfg.Logger.Warn("an expired certificate of a server was renewed",
			"certificate", trust.IDOf(old), "name", old.URIs, "expired", old.NotAfter, "from", conn.RemoteAddr())
	} else { // a machine always renews its login here, and a gateway at each start
		s.cfg.Logger.Info("a certificate was renewed", "certificate", trust.IDOf(old), "name", old.URIs, "from", conn.RemoteAddr())
	}
	return s.answer(ctx, certificate)
}

// checkMember returns an error unless the name is that of a blockserver in the cluster. Otherwise a host that used a
// join token but never registered could keep renewing a certificate that `ashlar status` does not show.
func (s *server) checkMember(ctx context.Context, n trust.Name) error {
	id, err := protocol.ParseID(n.ID)
	if err != nil {
		return err
	}
	v, err := s.cfg.Replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return err
	}
	defer func() { _ = v.Close() }()
	nodes, err := state.Nodes(v)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(nodes, func(n *record.Node) bool { return string(n.Identity) == string(id[:]) })
	switch {
	case at < 0:
		return protocol.Errorf(protocol.NotRegistered, "this blockserver is not registered here yet, so its certificate is not renewed; try again later")
	case !state.IsMember(nodes[at]):
		return protocol.Errorf(protocol.Removed, "this blockserver was removed from the cluster, so its certificate is not renewed")
	}
	return nil
}
