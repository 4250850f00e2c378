package oidc

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Check contacts nobody.
func TestCheck(t *testing.T) {
	const good = "https://provider.invalid/realm"
	for _, c := range []struct {
		row     *pb.Provider
		refusal string
	}{
		{&pb.Provider{Issuer: good}, ""},
		{&pb.Provider{Issuer: "http://localhost:8080"}, ""},
		{&pb.Provider{Issuer: "http://provider.invalid"}, "needs https"},
		{&pb.Provider{Issuer: "provider.invalid"}, "must be a URL"},
		{&pb.Provider{Issuer: "https://user:password@provider.invalid"}, "password"},
		{&pb.Provider{Issuer: good + "?a"}, "must not contain a query"},
		{&pb.Provider{Issuer: "https://[fe80::]"}, "link-local"},
		{&pb.Provider{Issuer: good, Ca: []byte("no PEM")}, "PEM certificates"},
		{&pb.Provider{Issuer: good, JwksUrl: "file:///keys"}, "JWKS URL"},
		{&pb.Provider{Issuer: good, JwksUrl: good, Jwks: []byte("{}")}, "must not have both"},
	} {
		expectError(t, Check(c.row), c.refusal)
	}
}

func (b *bed) announce(document oidctest.Claims) {
	b.issuer.Replace(discoveryPath, func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(document) })
	b.advance(freshFor)
}

// Both hosts are listeners of the test, and loopback counts as private.
func TestOnlyStoredHostsMayBePrivate(t *testing.T) {
	b, other := newBed(t), newBed(t)
	other.issuer.Replace(oidctest.KeysPath, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(b.issuer.JWKS()) })
	b.announce(oidctest.Claims{"issuer": b.issuer.URL, "jwks_uri": other.issuer.URL + oidctest.KeysPath, "authorization_endpoint": b.issuer.URL + "/authorize", "token_endpoint": other.issuer.URL + "/token"})
	b.expect(b.token(), "store a JWKS URL")
	_, err := b.Redeem(t.Context(), b.row, attempt, oidctest.ClientSecret, "code")
	expectError(t, err, "private address")
	if other.expectFetches(0); other.issuer.Requests("/token") != 0 {
		t.Error("the client secret went to a host that no operator has stored")
	}
	b.row.JwksUrl = other.issuer.URL + oidctest.KeysPath
	b.expect(b.token(), "")
}

func TestGuardHoldsForStoredHosts(t *testing.T) {
	b := newBed(t)
	b.checkAddress = func(address netip.Addr) error { return errors.New("not " + address.String()) }
	b.expect(b.token(), "not 127.0.0.1")
	if n := b.issuer.Requests(discoveryPath); n != 0 {
		t.Errorf("%d requests", n)
	}
}

func TestBadResponses(t *testing.T) {
	for refusal, prepare := range map[string]func(*bed){
		"certificate":   func(b *bed) { b.row.Ca = nil },
		"did not match": func(b *bed) { b.announce(oidctest.Claims{"issuer": b.issuer.URL + "/other"}) },
		"must be a URL": func(b *bed) { b.announce(oidctest.Claims{"issuer": b.issuer.URL}) },
		"redirects are not followed": func(b *bed) {
			b.issuer.Replace(discoveryPath, http.RedirectHandler("/moved", http.StatusFound).ServeHTTP)
		},
		"have more than": func(b *bed) {
			b.issuer.Replace(oidctest.KeysPath, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, strings.Repeat(" ", maxBody+1)) })
		},
	} {
		b := newBed(t)
		prepare(b)
		b.expect(b.token(), refusal)
	}
}

func TestProxy(t *testing.T) {
	b, other := newBed(t), newBed(t)
	var tunnels atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if tunnels.Add(1); r.Method != http.MethodConnect || "https://"+r.Host != b.issuer.URL {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		server := must(net.Dial("tcp", r.Host))
		defer server.Close()
		client, _, _ := http.NewResponseController(w).Hijack()
		defer client.Close()
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(server, client) }()
		_, _ = io.Copy(client, server)
	}))
	defer proxy.Close()
	b.proxy = http.ProxyURL(must(url.Parse(proxy.URL)))
	b.expect(b.token(), "")
	b.announce(oidctest.Claims{"issuer": b.issuer.URL, "jwks_uri": other.issuer.URL + oidctest.KeysPath})
	b.expect(b.token(), "private address")
	if n := tunnels.Load(); n != 3 {
		t.Errorf("%d tunnels for two discoveries and one fetch of the keys", n)
	}
	other.proxy = b.proxy
	other.expect(other.token(), "NO_PROXY")
}
