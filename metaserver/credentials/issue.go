package credentials

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// IssueLike renews the unexpired certificate old with the current CA. It reads the local replica without a leader, so
// it may miss a recent revocation, which then covers the new certificate too. It always sees revocations that predate
// the current CA. That matters because those are dropped when the revocation list is long.
func (k *Keeper) IssueLike(ctx context.Context, old *x509.Certificate) ([]byte, error) {
	issuer := k.Authority() // before the view, which then has the entry that named it
	v, err := k.server.Replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = v.Close() }()
	members, err := state.MetaMembers(v)
	if err != nil {
		return nil, err
	}
	// A joining server receives the CA before it has replicated the Raft log, so its metadata may still be incomplete.
	if !slices.ContainsFunc(members, func(m *record.MetaMember) bool { return m.GetId() == k.server.ID }) {
		return nil, protocol.Errorf(protocol.Unavailable, "metaserver %s is not yet registered as a member; ask another one", k.server.ID)
	}
	if err := checkNotRevoked(v, old); err != nil {
		return nil, err
	}
	return issuer.IssueLike(old, k.cfg.Now())
}

// IssueHTTPS implements api.Authority.
func (k *Keeper) IssueHTTPS(key []byte, hosts []string) (certificate []byte, roots [][]byte, err error) {
	issuer := k.Authority()
	for _, root := range trust.Roots(issuer.Certificates()) {
		roots = append(roots, root.Raw)
	}
	if len(key) > 0 {
		certificate, err = issuer.IssueHTTPS(key, hosts, k.cfg.Now())
	}
	return certificate, roots, err
}

// Revive renews the first certificate of the chain that a client has presented, even if it has expired. Only the leader
// can, because this needs the newest state: a server that was itself offline knows of no revocation, removal or new CA.
// All refusals are Unauthorized.
func (k *Keeper) Revive(ctx context.Context, shown []*x509.Certificate) ([]byte, error) {
	issuer := k.Authority()
	// Anyone can send this request, so unknown callers are refused before they cost a quorum round trip.
	name, err := trust.VerifyExpired(shown, issuer.Certificates(), k.cfg.Now())
	if err != nil {
		return nil, err
	}
	isMachine := name.Role == trust.Admin && name.ID != ""
	isGateway := name.Role == trust.Client && len(shown[0].DNSNames)+len(shown[0].IPAddresses) > 0 // other clients have no hosts
	if name.Role != trust.Block && !isMachine && !isGateway {
		return nil, protocol.RefusedRole.Errorf("only a blockserver, its machine, or a gateway that has joined may renew an expired certificate; people and programs get one with `ashlar login`")
	}
	v, err := k.server.Replica.View(ctx, pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = v.Close() }()
	row, err := state.Authorities(v)
	if err != nil {
		return nil, err
	}
	// Catch up with the metadata, which may have just dropped the old CA. That cannot happen while this server lacks
	// the new CA's key, so errNoKey is harmless.
	if err := k.follow(row); err != nil && !errors.Is(err, errNoKey) {
		return nil, err
	}
	if k.Authority() != issuer {
		return nil, protocol.Errorf(protocol.Unavailable, "the CA has just changed; try again")
	}
	// Any admin can obtain a client certificate (login) that names a blockserver, so a forced re-login must invalidate
	// those too. Gateways are logins as well.
	if name.Role != trust.Block && row.GetLogInAgain() && !bytes.Equal(shown[0].AuthorityKeyId, row.GetIssuer()) {
		return nil, protocol.RefusedForeign.Errorf("an operator has replaced the CA and requires everyone to log in again")
	}
	if err := checkNotRevoked(v, shown[0]); err != nil {
		return nil, err
	}
	if isGateway {
		err = k.admitGateway(ctx, v, name.ID, shown[0])
	} else {
		err = checkKeyOfMember(v, name, trust.IDOf(shown[0]))
	}
	if err != nil {
		return nil, err
	}
	return issuer.Revive(shown[0], k.cfg.Now())
}

// admitGateway returns Unauthorized unless the access key that a gateway's certificate names exists. It brings back a
// key that was removed while the gateway was gone, unless the key or the certificate has ended.
func (k *Keeper) admitGateway(ctx context.Context, r state.Reader, id string, certificate *x509.Certificate) error {
	_, err := state.FindKey(r, id)
	if protocol.KindOf(err) != protocol.NotFound {
		return err
	}
	gone, err := state.FindGoneKey(r, id)
	switch now := k.cfg.Now(); {
	case err != nil:
		return err
	case gone == nil:
		return protocol.RefusedKey.Errorf("the gateway's key %s was revoked", id)
	case now.After(certificate.NotAfter), now.UnixMilli() >= gone.EndsUnixMs:
		return protocol.RefusedExpired.Errorf("the gateway was gone for too long, so its key %s has ended", id)
	}
	return k.server.CreateGatewayKey(ctx, id, gone.Name)
}

// checkKeyOfMember returns Unauthorized unless name is that of a blockserver in the cluster, and certificate is the id of
// its current key. The log does not know the key of a node that has not started since feature level 3. The login of a
// machine names one of its blockservers, and has a key of its own.
func checkKeyOfMember(r state.Reader, name trust.Name, certificate protocol.ID) error {
	nodes, err := state.Nodes(r)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(nodes, func(n *record.Node) bool { return hex.EncodeToString(n.GetIdentity()) == name.ID })
	switch {
	case at < 0:
		return protocol.RefusedExpired.Errorf("the certificate has expired, and the cluster does not know this blockserver; start it with a new --token")
	case !state.IsMember(nodes[at]):
		return protocol.RefusedExpired.Errorf("the certificate has expired, and blockserver %d was removed from the cluster; its machine may join as a new node, with empty disks and a new --token", at+1)
	case name.Role == trust.Block && len(nodes[at].GetCertificate()) > 0 && !bytes.Equal(nodes[at].GetCertificate(), certificate[:]):
		return protocol.RefusedExpired.Errorf("the certificate has expired, and blockserver %d has used another key since; start it with a new --token", at+1)
	}
	return nil
}

func checkNotRevoked(r state.Reader, cert *x509.Certificate) error {
	id := trust.IDOf(cert)
	revoked, err := state.IsRevoked(r, id)
	if err == nil && revoked {
		return protocol.RefusedRevoked.Errorf("the certificate %s was revoked, so it is not renewed; `ashlar login` gets a new one, and a blockserver gets one with a new --token", id)
	}
	return err
}
