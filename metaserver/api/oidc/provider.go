package oidc

import (
	"bytes"
	"crypto/x509"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxRemotes bounds the providers whose keys are remembered.
const maxRemotes = 1024

// maxWait bounds how long a request to the leader waits for an OIDC provider. It is shorter than a client's timeout for
// one attempt.
const maxWait = 10 * time.Second

// Check returns InvalidArgument unless the leader can use a provider. It contacts nobody.
func Check(p *pb.Provider) error {
	if err := checkURL("the issuer", p.GetIssuer()); err != nil {
		return err
	}
	switch ca := p.GetCa(); {
	case strings.ContainsAny(p.GetIssuer(), "?#"):
		return protocol.Errorf(protocol.InvalidArgument, "the issuer URL must not contain a query or fragment; copy it from the claim iss of a token")
	case len(ca) > 0 && (bytes.Contains(ca, []byte("PRIVATE KEY")) || !x509.NewCertPool().AppendCertsFromPEM(ca)):
		return protocol.Errorf(protocol.InvalidArgument, "the CA of a provider must contain PEM certificates, and no private key")
	case p.GetJwksUrl() != "" && len(p.GetJwks()) > 0:
		return protocol.Errorf(protocol.InvalidArgument, "a provider must not have both a JWKS URL and stored keys; remove one of them")
	case p.GetJwksUrl() != "":
		return checkURL("the JWKS URL", p.GetJwksUrl())
	case len(p.GetJwks()) > 0:
		if _, err := parseKeys(p.GetJwks()); err != nil {
			return protocol.Errorf(protocol.InvalidArgument, "%w", err)
		}
	}
	return nil
}

// checkURL allows plain HTTP only on the leader's own machine. Elsewhere, the network could replace the keys.
func checkURL(what, text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return protocol.Errorf(protocol.InvalidArgument, "%s must be a URL such as https://HOST/PATH, in ASCII and without spaces or a password", what)
	}
	address, err := netip.ParseAddr(u.Hostname())
	if isLocal := address.IsLoopback() || u.Hostname() == "localhost"; u.Scheme != "https" && (u.Scheme != "http" || !isLocal) {
		return protocol.Errorf(protocol.InvalidArgument, "%s needs https, unless it is on localhost", what)
	}
	if err == nil {
		return checkAddress(address)
	}
	return nil
}

// Providers remembers the keys and endpoints of providers. It is safe for concurrent use.
type Providers struct {
	now func() time.Time
	// checkAddress and proxy are replaced in tests, which have only loopback.
	checkAddress func(netip.Addr) error
	proxy        func(*http.Request) (*url.URL, error)

	mu      sync.Mutex
	remotes map[source]*remote
}

// New returns Providers that compare dates with the wall clock now.
func New(now func() time.Time) *Providers {
	return &Providers{now: now, checkAddress: checkAddress, proxy: http.ProxyFromEnvironment, remotes: map[source]*remote{}}
}

// source is the cache key: all settings that determine a provider's keys. So a change of the provider takes effect at
// once.
type source struct{ issuer, ca, jwksURL, jwks string }

func (ps *Providers) find(p *pb.Provider) *remote {
	from := source{p.GetIssuer(), string(p.GetCa()), p.GetJwksUrl(), string(p.GetJwks())}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if r := ps.remotes[from]; r != nil {
		return r
	}
	for other := range ps.remotes {
		if len(ps.remotes) < maxRemotes {
			break
		}
		delete(ps.remotes, other)
	}
	ps.remotes[from] = ps.newRemote(from)
	return ps.remotes[from]
}
