package api

import (
	"context"
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// This file has the rights of a gateway that has joined with a token (docs/internals/authority.md).

// CreateGatewayKey makes an access key that has only the grant gateway, unless it exists. Nobody learns its secret:
// the gateway's certificate names it. The caller has checked the join token, or the certificate of a gateway that returns.
func (a *API) CreateGatewayKey(ctx context.Context, id, name string) error {
	exists, err := read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, id, hasGatewayKey)
	if err != nil {
		return err
	}
	a.gatewayKeys.track(time.Now(), id)
	if exists {
		return nil
	}
	return a.keys.CreateOfGateway(ctx, id, name)
}

// checkNamedKey finds the key that a certificate names. A gateway whose key was removed gets it back here, with its first
// request, because its clients would not retry a refusal.
func (a *API) checkNamedKey(ctx context.Context, id string) (*keys.Holder, error) {
	holder, err := a.keys.CheckNamed(ctx, id)
	if protocol.KindOf(err) != protocol.Unauthorized {
		return holder, err
	}
	gone, err := a.keys.FindGone(ctx, id)
	if gone != nil {
		err = a.CreateGatewayKey(ctx, id, gone.GetName())
	}
	// Another request may have made the key meanwhile, or an operator may have revoked it.
	if err != nil && protocol.KindOf(err) != protocol.PreconditionFailed {
		return nil, err
	}
	return a.keys.CheckNamed(ctx, id)
}

// hasGatewayKey reports whether the key exists. It refuses an id that was revoked, or whose key has other rights.
func hasGatewayKey(r state.Reader, id string) (bool, error) {
	key, err := state.FindKey(r, id)
	switch {
	case protocol.KindOf(err) == protocol.NotFound:
		return false, state.CheckGatewayKeyNotRevoked(r, id)
	case err != nil:
		return false, err
	case !slices.Equal(state.GrantsFromPB(key.Grants), access.Grants{{Verbs: access.Gateway}}):
		return false, protocol.Errorf(protocol.PreconditionFailed, "the key %s exists, and has other grants than gateway", id)
	}
	return true, nil
}

// checkHTTPSHosts lets an operator ask for any host, and a gateway only for those that it named when it joined. So
// whoever takes over a gateway cannot pose as another one, or as a console.
func checkHTTPSHosts(ctx context.Context, q *pb.CertificateHttpsRequest) error {
	if isOperator(ctx) {
		return nil
	}
	sender, own := senderOf(ctx), listHosts(rpc.Certificate(ctx))
	if !sender.IsGateway() || len(own) == 0 {
		return protocol.RefusedGrant.Errorf("only an operator, or a gateway that has joined with a token, may ask for an HTTPS certificate")
	}
	for _, host := range q.GetHosts() {
		if !slices.Contains(own, host) {
			return protocol.RefusedGrant.Errorf("the gateway has joined for %s, and not for %s; start it with a new --token",
				strings.Join(own, ", "), protocol.Quote(host))
		}
	}
	return nil
}

// listHosts returns the names and addresses in a certificate, which may be nil.
func listHosts(certificate *x509.Certificate) []string {
	if certificate == nil {
		return nil
	}
	hosts := slices.Clone(certificate.DNSNames)
	for _, ip := range certificate.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}
