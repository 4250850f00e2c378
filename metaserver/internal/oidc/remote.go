package oidc

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"github.com/ashlar/ashlar/internal/outbound"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// fetchTimeout bounds one exchange with a provider. It is shorter than a client's wait for the leader.
	fetchTimeout = 4 * time.Second
	// maxHeader and maxBody bound a response, and maxQuoted the part of it in an error, in bytes.
	maxHeader = 64 << 10
	maxBody   = 1 << 20
	maxQuoted = 400
)

// remote is one provider as the leader sees it.
type remote struct {
	source
	client    *http.Client
	keys      cached[[]jose.JSONWebKey]
	endpoints cached[endpoints]
}

// endpoints is the part of a discovery document that is used.
type endpoints struct {
	Authorization string   `json:"authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	Keys          string   `json:"jwks_uri"`
	AuthMethods   []string `json:"token_endpoint_auth_methods_supported"`
}

func newRemote(from source, now func() time.Time, check func(netip.Addr) error) *remote {
	r := &remote{source: from}
	r.keys.now, r.keys.fetch = now, r.fetchKeys
	r.endpoints.now, r.endpoints.fetch = now, r.discover
	transport := &http.Transport{TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}, DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeader}
	transport.DialContext = func(ctx context.Context, network, host string) (net.Conn, error) {
		dialer := net.Dialer{Timeout: fetchTimeout, Control: outbound.Guard(func(address netip.Addr) error {
			if !from.hasHost(host) && isPrivate(address) {
				return fmt.Errorf("its discovery document names %s, which is at a private address and is not the issuer's host; to allow that host, store a JWKS URL on it with the provider", host)
			}
			return check(address)
		})}
		return dialer.DialContext(ctx, network, host)
	}
	if from.ca != "" {
		transport.TLSClientConfig.RootCAs = x509.NewCertPool()
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(from.ca))
	}
	transport.TLSHandshakeTimeout = fetchTimeout
	r.client = &http.Client{Transport: bounded{transport}}
	return r
}

func checkAddress(address netip.Addr) error { return outbound.CheckAddress("a provider", address) }

// isPrivate also counts the range that carriers and overlay networks share (RFC 6598).
func isPrivate(address netip.Addr) bool {
	address = address.Unmap()
	return address.IsLoopback() || address.IsPrivate() || netip.MustParsePrefix("100.64.0.0/10").Contains(address)
}

// hasHost reports whether an operator has stored HOST:PORT with the provider.
func (s source) hasHost(host string) bool {
	for _, text := range []string{s.issuer, s.jwksURL} {
		u, err := url.Parse(text)
		if err != nil || text == "" {
			continue
		}
		port := "443"
		if u.Scheme == "http" {
			port = "80"
		}
		if strings.EqualFold(host, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))) {
			return true
		}
	}
	return false
}

// bounded keeps the limits also for the requests that libraries send. The body of a failed GET is left out, because
// its error reaches callers who have not signed in.
type bounded struct{ transport http.RoundTripper }

func (b bounded) RoundTrip(request *http.Request) (*http.Response, error) {
	if err := checkURL("each of its endpoints", request.URL.String()); err != nil {
		return nil, errors.New(protocol.AsError(err).Detail)
	}
	response, err := b.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	switch status := response.StatusCode; {
	case status/100 == 3:
		err = fmt.Errorf("status %d; redirects are not followed, so store the final URL", status)
	case status == http.StatusOK || request.Method == http.MethodPost:
		response.Body = http.MaxBytesReader(nil, response.Body, maxBody)
		return response, nil
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		err = fmt.Errorf("status %d; if it asks for a login, store its keys (JWKS) with the provider", status)
	default:
		err = fmt.Errorf("status %d", status)
	}
	_ = response.Body.Close()
	return nil, err
}

func (r *remote) discover(ctx context.Context) (e endpoints, err error) {
	p, err := gooidc.NewProvider(gooidc.ClientContext(ctx, r.client), r.issuer)
	if err == nil {
		err = p.Claims(&e)
	}
	return e, err
}

func (r *remote) fetchKeys(ctx context.Context) ([]jose.JSONWebKey, error) {
	if r.jwks != "" {
		return parseKeys([]byte(r.jwks))
	}
	address := r.jwksURL
	if address == "" {
		e, err := r.discover(ctx)
		if err != nil {
			return nil, err
		}
		address = e.Keys
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	response, err := r.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, fmt.Errorf("its keys cannot be read, or have more than %d bytes: %w", maxBody, err)
	}
	return parseKeys(text)
}

// unreachable is not Unavailable, for which clients would try the other metaservers until their time is up.
func (r *remote) unreachable(cause error) error {
	return protocol.Errorf(protocol.PreconditionFailed, "%w %s: %s", ErrUnreachable, r.issuer, makeSafe(cause.Error()))
}

// makeSafe shortens a foreign text, and escapes what a terminal would obey.
func makeSafe(text string) string {
	quoted := fmt.Sprintf("%+.*q", maxQuoted, text)
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
}
