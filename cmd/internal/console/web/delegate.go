package web

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

var errNotAGateway error = protocol.Errorf(protocol.Unauthorized,
	"this console cannot tell the cluster your address, so it serves keys only to browsers on its own machine. "+
		"Use the console of a server, or start this one as an operator or with a key that has the permission `gateway`")

// delegateToBrowser makes r.Client act on behalf of the signed-in key, as an S3 gateway does. Policy conditions then
// see the browser's address and use of TLS, not the console's.
func (s *Server) delegateToBrowser(r *Request) error {
	// For these internal buckets, the metaservers would apply the console's own rights.
	if bucket := r.PathValue("bucket"); bucket == protocol.BackupBucket || bucket == protocol.GatewayBucket {
		return protocol.Errorf(protocol.Unauthorized, "the bucket %s is internal to the cluster; choose another one", bucket)
	}
	d := s.newDelegate(r)
	switch err := d.RenewTicket(r.Context()); {
	case err == errNotAGateway && !s.isProxied(r.Request) && s.clientAddress(r.Request).IsLoopback():
		return nil // the browser's machine is the console's
	case err != nil:
		return err
	}
	r.Client, r.Request = s.cfg.Client, r.WithContext(client.ForDelegate(r.Context(), d))
	r.lasting = client.ForDelegate(r.lasting, d)
	r.delegate = d
	return nil
}

// FindMoving returns nil unless the bucket is moving in from MinIO, and this server has MinIO's folders.
func (r *Request) FindMoving(bucket string) moving.Bucket {
	if r.server.cfg.Move == nil {
		return nil
	}
	move := r.server.cfg.Move()
	if !move.IsMoving(bucket) {
		return nil
	}
	return s3.ViewMovingBucket(move, bucket, r.Client, r.delegate)
}

// DirectContext is the context for r.Direct and r.Admin.
func (r *Request) DirectContext() context.Context { return client.ForDelegate(r.Context(), nil) }

// collectFacts describes the browser's connection.
func (s *Server) collectFacts(r *http.Request) (facts access.Facts) {
	isSecure := r.TLS != nil
	if s.isProxied(r) {
		// A proxy may append its value to an X-Forwarded-Proto header that the browser forged, so every value must be
		// https.
		schemes := strings.Split(strings.Join(r.Header.Values("X-Forwarded-Proto"), ","), ",")
		isSecure = !slices.ContainsFunc(schemes, func(scheme string) bool { return !strings.EqualFold(strings.TrimSpace(scheme), "https") })
	} else if isSecure {
		facts = append(facts, access.Fact{Key: access.KeyTLSVersion, Value: strings.TrimPrefix(tls.VersionName(r.TLS.Version), "TLS ")})
	}
	if from := s.clientAddress(r); from.IsValid() {
		facts = append(facts, access.Fact{Key: access.KeySourceIP, Value: from.Unmap().WithZone("").String()})
	}
	for _, address := range s.cfg.TrustedProxies.UnverifiedClients(r) {
		facts = append(facts, access.Fact{Key: access.KeyForwardedFor, Value: address})
	}
	return append(facts, access.Fact{Key: access.KeySecureTransport, Value: strconv.FormatBool(isSecure)})
}

func (s *Server) isProxied(r *http.Request) bool {
	_, ok := s.cfg.TrustedProxies.ClientOf(r)
	return ok
}

// delegate is the key and the connection of one request (client.Delegate). It must obtain a delegation token (ticket)
// before use.
type delegate struct {
	gateway *admin.Client
	key     access.Key
	facts   access.Facts
	timeout time.Duration
	encoded atomic.Pointer[[]byte]
	signIn  *signIn
}

func (s *Server) newDelegate(r *Request) *delegate {
	return &delegate{gateway: admin.New(s.cfg.Client), key: r.Who.Key, facts: s.collectFacts(r.Request), timeout: s.pageLimit(), signIn: r.signIn}
}

// Delegation implements client.Delegate.
func (d *delegate) Delegation() []byte { return *d.encoded.Load() }

// RenewTicket implements client.Delegate. The console has the key's secret, so it signs in place of an S3 client.
func (d *delegate) RenewTicket(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	day, text := time.Now().UTC().Format("20060102"), []byte("ashlar console")
	mac := hmac.New(sha256.New, d.key.SigningKey(day, s3.DefaultRegion, "s3"))
	mac.Write(text)
	resp, err := d.gateway.Ticket(ctx, &pb.KeyTicketRequest{
		Id: d.key.ID, Token: string(d.key.Token), Day: day, Region: s3.DefaultRegion, Texts: [][]byte{text}, Signature: mac.Sum(nil),
		SupportsLoad: true,
	})
	switch outcome := resp.GetOutcome(); {
	case err != nil:
		return err
	case outcome == pb.KeyTicketAnswer_NOT_A_GATEWAY:
		return errNotAGateway
	case outcome == pb.KeyTicketAnswer_OLD_SIGNATURE:
		return protocol.Errorf(protocol.Unauthorized, "the console's clock is days behind those of the metaservers; correct it")
	case outcome != pb.KeyTicketAnswer_GIVEN:
		return protocol.RefusedKey.Errorf("the key or its secret has expired or was revoked; sign in again")
	}
	encoded, err := (&access.Delegation{Ticket: access.Ticket(resp.GetTicket()), Facts: d.facts}).Encode()
	if err == nil {
		d.encoded.Store(&encoded)
		d.signIn.holder.Store(&pb.KeyTicketAnswer{Parent: resp.GetParent(), Session: resp.GetSession(), Owner: resp.GetOwner(), Grants: resp.GetGrants()})
	}
	return err
}
