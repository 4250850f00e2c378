package api

import (
	"bytes"
	"context"
	"crypto/x509"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// revokeCertificate revokes a certificate. All servers refuse it a few seconds later.
func (a *API) revokeCertificate(ctx context.Context, q *pb.CertificateRevokeRequest) (*pb.CertificateRevokeAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_RevokeCertificate{RevokeCertificate: q}})
	if err != nil {
		return nil, err
	}
	return &pb.CertificateRevokeAnswer{Version: res.GetVersion()}, nil
}

// Authority is the CA of a cluster that issues its own certificates.
type Authority interface {
	// MakeSuccessor creates the cluster's next CA. It returns the values that the log stores: the CA's certificates,
	// and its issuer id.
	MakeSuccessor() (certificates [][]byte, issuer []byte, err error)
	// IssueLike returns a certificate like old from the current CA, in PEM.
	IssueLike(ctx context.Context, old *x509.Certificate) ([]byte, error)
	// IssueHTTPS returns a certificate without a role for a public key in PKIX form, unless that is empty, and the
	// certificates that S3 clients should trust. All are in DER.
	IssueHTTPS(key []byte, hosts []string) (certificate []byte, roots [][]byte, err error)
	// WaitsFor lists the servers that have not switched to the new CA yet. known is false if this server has not polled
	// them, for example because it is not the leader.
	WaitsFor() (names []string, known bool)
}

func (a *API) needAuthority() error {
	if a.cfg.Authority == nil {
		return protocol.Errorf(protocol.Unsupported,
			"this cluster does not issue its own certificates: it runs without TLS, or uses a CA that you manage. Replace these files on each machine")
	}
	return nil
}

// replaceAuthority starts a CA rotation. If one is in progress, it only changes whether the old CA is kept. LogInAgain
// is fixed at the start. If it were set later, the new CA might already have renewed a stolen certificate; if it were
// cleared, the new CA would renew one now.
func (a *API) replaceAuthority(ctx context.Context, q *pb.AuthorityReplaceRequest) (*pb.AuthorityReplaceAnswer, error) {
	if err := a.needAuthority(); err != nil {
		return nil, err
	}
	row, err := readAnyway(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, struct{}{}, readAuthorities)
	if err != nil {
		return nil, err
	}
	replace := &record.ReplaceAuthority{
		Certificates: row.GetCertificates(), Issuer: row.GetIssuer(), KeepOld: q.GetKeepOld(), LogInAgain: q.GetLogInAgain(), IfVersion: row.GetVersion(),
	}
	switch {
	case len(row.GetCertificates()) < 2:
		replace.Certificates, replace.Issuer, err = a.cfg.Authority.MakeSuccessor()
	case q.GetLogInAgain() && !row.GetLogInAgain():
		err = protocol.Errorf(protocol.PreconditionFailed,
			"the CA is being replaced already, and the new one may have renewed the certificates that you want to invalidate. Run `ashlar certificate replace-authority` without flags until that has ended, and then with --log-in-again")
	case row.GetKeepOld() == q.GetKeepOld():
		return &pb.AuthorityReplaceAnswer{Version: row.GetVersion()}, nil
	default:
		replace.LogInAgain = row.GetLogInAgain()
	}
	if err != nil {
		return nil, err
	}
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_ReplaceAuthority{ReplaceAuthority: replace}})
	if err != nil {
		return nil, err
	}
	return &pb.AuthorityReplaceAnswer{Version: res.GetVersion()}, nil
}

func readAuthorities(r state.Reader, _ struct{}) (*record.Authorities, error) {
	return state.Authorities(r)
}

// updateCertificate renews the client's certificate, from the current CA. This metaserver may not have heard
// yet that the old one was revoked. Then the new one is refused too, because it has the same key and thus the same id.
func (a *API) updateCertificate(ctx context.Context, _ *pb.CertificateUpdateRequest) (*pb.CertificateUpdateAnswer, error) {
	if err := a.needAuthority(); err != nil {
		return nil, err
	}
	if err := rpc.CheckCaller(ctx, trust.Admin|trust.Client); err != nil {
		return nil, err // servers renew theirs at an admin port
	}
	old := rpc.Certificate(ctx)
	if old == nil {
		return nil, protocol.RefusedPlain.Errorf("updating a certificate requires TLS")
	}
	certificate, err := a.cfg.Authority.IssueLike(ctx, old)
	if err != nil {
		a.cfg.Logger.Warn("a certificate was not renewed; its holder will retry", "certificate", trust.IDOf(old), "name", rpc.CertificateOf(ctx), "error", err)
		return nil, err
	}
	// Check after issuing, because this metaserver could switch to another CA between an earlier check and the issuing.
	if err := a.checkLogin(ctx, old); err != nil {
		return nil, err
	}
	a.cfg.Logger.Info("a certificate was renewed", "certificate", trust.IDOf(old), "name", rpc.CertificateOf(ctx))
	return &pb.CertificateUpdateAnswer{Certificate: string(certificate)}, nil
}

// issueHTTPS gives an S3 gateway a certificate for its clients. Nothing is stored: the certificate has no role, so no
// server of the cluster accepts it.
func (a *API) issueHTTPS(ctx context.Context, q *pb.CertificateHttpsRequest) (*pb.CertificateHttpsAnswer, error) {
	if err := a.needAuthority(); err != nil {
		return nil, err
	}
	caller := rpc.Certificate(ctx)
	if caller == nil {
		return nil, protocol.RefusedPlain.Errorf("issuing a certificate requires TLS")
	}
	certificate, roots, err := a.cfg.Authority.IssueHTTPS(q.GetKey(), q.GetHosts())
	if err == nil && certificate != nil {
		if err = a.checkLogin(ctx, caller); err == nil {
			a.cfg.Logger.Info("an HTTPS certificate was issued for an S3 gateway", "hosts", q.GetHosts(), "by", rpc.CertificateOf(ctx))
		}
	}
	if err != nil {
		return nil, err
	}
	return &pb.CertificateHttpsAnswer{Certificate: certificate, Authorities: roots}, nil
}

// checkLogin returns Unauthorized for a certificate from an old CA if the CA rotation requires all clients to log in
// again.
func (a *API) checkLogin(ctx context.Context, old *x509.Certificate) error {
	row, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, struct{}{}, readAuthorities)
	if err != nil || !row.GetLogInAgain() {
		return err
	}
	if !bytes.Equal(old.AuthorityKeyId, row.GetIssuer()) {
		return protocol.RefusedForeign.Errorf("an operator has replaced the CA and requires everyone to log in again; get a new certificate with `ashlar login`")
	}
	return nil
}

// revokedMark returns a version tag for the certificate revocation list, which changes whenever the list does.
func revokedMark(c *record.Cluster) uint64 {
	return uint64(c.GetGeneration())<<32 | uint64(state.CountRevocations(c))
}

// listRevoked returns the revoked certificates, unless known is the current revokedMark, so the caller has them
// already.
func listRevoked(r state.Reader, known uint64) (*pb.NodeKeysAnswer, error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return nil, err
	}
	ans := &pb.NodeKeysAnswer{RevokedMark: revokedMark(cluster)}
	if ans.RevokedMark == known {
		return ans, nil
	}
	ids, err := state.Revoked(r)
	for _, id := range ids {
		ans.Revoked = append(ans.Revoked, id[:]...)
	}
	return ans, err
}

// LearnRevoked makes s refuse the certificates that are revoked in this metaserver's state.
func (a *API) LearnRevoked(ctx context.Context, s *trust.Source) error {
	v, err := a.cfg.Log.View(ctx, pb.Level_LEVEL_STALE, pbversion.From(nil))
	if err != nil {
		return err
	}
	defer func() { _ = v.Close() }()
	cluster, err := state.ClusterRow(v)
	if err != nil || revokedMark(cluster) == a.learnedMark.Load() {
		return err
	}
	ids, err := state.Revoked(v)
	if err == nil {
		s.Revoke(ids)
		a.learnedMark.Store(revokedMark(cluster))
	}
	return err
}
