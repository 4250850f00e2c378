package oidc

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/security/outbound"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// fetchTimeout bounds one request to an OIDC provider. Two consecutive requests fit within a client's retry
	// deadline.
	fetchTimeout = 12 * time.Second
	// lookupTimeout is short, because a network with a proxy often resolves no public names.
	lookupTimeout = time.Second
	// maxHeader and maxBody bound a response, in bytes.
	maxHeader = 64 << 10
	maxBody   = 1 << 20
)

// transport enforces the limits, including on requests that libraries send. It omits the body of a failed GET, because
// the error reaches unauthenticated callers.
type transport struct {
	source
	checkAddress    func(netip.Addr) error
	direct, proxied *http.Transport
}

func (ps *Providers) newClient(from source) *http.Client {
	t := &transport{source: from, checkAddress: ps.checkAddress}
	t.proxied = &http.Transport{
		Proxy: ps.proxy, DialContext: (&net.Dialer{Timeout: fetchTimeout}).DialContext, DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeader,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}, TLSHandshakeTimeout: fetchTimeout,
	}
	if from.ca != "" {
		t.proxied.TLSClientConfig.RootCAs = x509.NewCertPool()
		t.proxied.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(from.ca))
	}
	t.direct = t.proxied.Clone()
	t.direct.Proxy, t.direct.DialContext = nil, t.dial
	return &http.Client{Transport: t, Timeout: fetchTimeout}
}

func (t *transport) dial(ctx context.Context, network, host string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: fetchTimeout, Control: outbound.Guard(func(address netip.Addr) error { return t.checkHost(host, address) })}
	return dialer.DialContext(ctx, network, host)
}

func (t *transport) checkHost(host string, address netip.Addr) error {
	if !t.hasHost(host) && isPrivate(address) {
		return permanent{
			fmt.Errorf("its discovery document names %s, which is at a private address and is not the issuer's host; to allow that host, store a JWKS URL on it with the provider", host),
		}
	}
	return t.checkAddress(address)
}

func checkAddress(address netip.Addr) error { return outbound.CheckAddress("a provider", address) }

// isPrivate also counts the range that carriers and overlay networks share (RFC 6598).
func isPrivate(address netip.Addr) bool {
	address = address.Unmap()
	return address.IsLoopback() || address.IsPrivate() || netip.MustParsePrefix("100.64.0.0/10").Contains(address)
}

// hasHost reports whether host (HOST:PORT) is that of the issuer or JWKS URL which an operator configured for the
// provider.
func (s source) hasHost(host string) bool {
	for _, text := range []string{s.issuer, s.jwksURL} {
		if u, err := url.Parse(text); err == nil && text != "" && strings.EqualFold(host, hostOf(u)) {
			return true
		}
	}
	return false
}

func hostOf(u *url.URL) string {
	port := "443"
	if u.Scheme == "http" {
		port = "80"
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
}

func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	if err := checkURL("each of its endpoints", request.URL.String()); err != nil {
		return nil, permanent{errors.New(protocol.AsError(err).Detail)}
	}
	response, err := t.send(request)
	if err != nil {
		return nil, err
	}
	switch status := response.StatusCode; {
	case status/100 == 3:
		err = permanent{fmt.Errorf("status %d; redirects are not followed, so store the final URL", status)}
	case status == http.StatusOK || request.Method == http.MethodPost:
		response.Body = http.MaxBytesReader(nil, response.Body, maxBody)
		return response, nil
	case status/100 == 5 || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests:
		err = fmt.Errorf("status %d", status)
	case (status == http.StatusUnauthorized || status == http.StatusForbidden) && request.Header.Get("Authorization") == "":
		err = permanent{fmt.Errorf("status %d; if it asks for a login, store its keys (JWKS) with the provider", status)}
	default:
		err = permanent{fmt.Errorf("status %d", status)}
	}
	_ = response.Body.Close()
	return nil, err
}

// send uses the proxy if there is one for the host. A proxy resolves the name itself, so only the addresses that the
// leader finds for it can be checked.
func (t *transport) send(request *http.Request) (*http.Response, error) {
	if proxy, err := t.proxied.Proxy(request); proxy == nil && err == nil {
		return t.direct.RoundTrip(request)
	}
	lookup, cancel := context.WithTimeout(request.Context(), lookupTimeout)
	defer cancel()
	addresses, _ := net.DefaultResolver.LookupNetIP(lookup, "ip", request.URL.Hostname())
	for _, address := range addresses {
		if err := t.checkHost(hostOf(request.URL), address); err != nil {
			return nil, err
		}
	}
	response, err := t.proxied.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("through HTTPS_PROXY: %w; to connect directly, add %s to NO_PROXY of the metaservers", err, request.URL.Hostname())
	}
	return response, nil
}
