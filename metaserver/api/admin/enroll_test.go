package admin

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// A leader can accept a join token before the log has its addresses. A certificate without them would be useless.
func TestACertificateNamesItsIssuer(t *testing.T) {
	for name, c := range map[string]struct {
		rows []*record.MetaMember
		want string
	}{
		"in a new cluster":   {nil, "{[a:1] [a:2]}"},
		"beside another one": {[]*record.MetaMember{memberRow("b", "b:1", 1)}, "{[b:1 a:1] [b:1 a:2]}"},
		"only once":          {[]*record.MetaMember{memberRow("a", "a:1", 1)}, "{[a:1] [a:1]}"},
	} {
		s := (&admitting{rows: c.rows}).newServer()
		s.cfg.ClientAddress, s.cfg.Address = "a:1", "a:2"
		if a, err := s.answer(t.Context(), nil); err != nil || fmt.Sprint(a.Servers) != c.want {
			t.Errorf("%s: the addresses are %v instead of %v: %v", name, a.Servers, c.want, err)
		}
	}
}

// TestCheckRequest: a certificate says only what its role may have.
func TestCheckRequest(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	id, host := strings.Repeat("0a", 16), []string{"10.0.0.1", "host-1.example.org", "fe80::1", "fe80::1%eth0", "my_host"}
	other, _, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	foreign, err := x509.MarshalPKIXPublicKey(other)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		q  join.Request
		ok bool
	}{
		"a metaserver":                {join.Request{Role: "meta", Hosts: host}, true},
		"a blockserver":               {join.Request{Role: "block", Hosts: host, ID: id}, true},
		"an operator":                 {join.Request{Role: "admin"}, true},
		"a gateway":                   {join.Request{Role: "gateway", Hosts: []string{"s3.example.org", "*.s3.example.org"}}, true},
		"a gateway without a host":    {join.Request{Role: "gateway"}, false},
		"a gateway that names a key":  {join.Request{Role: "gateway", Hosts: host, ID: id}, false},
		"a client with a host":        {join.Request{Role: "client", Hosts: host}, false},
		"no role":                     {join.Request{}, false},
		"an unknown role":             {join.Request{Role: "root"}, false},
		"two roles":                   {join.Request{Role: "meta or admin"}, false},
		"a metaserver with an id":     {join.Request{Role: "meta", Hosts: host, ID: id}, false},
		"a blockserver without an id": {join.Request{Role: "block", Hosts: host}, false},
		"an id with a path":           {join.Request{Role: "block", Hosts: host, ID: "../meta"}, false},
		"a server without a host":     {join.Request{Role: "block", ID: id}, false},
		"an operator with a host":     {join.Request{Role: "admin", Hosts: host}, false},
		"a wildcard":                  {join.Request{Role: "meta", Hosts: []string{"*.example.org"}}, false},
		"an address with a port":      {join.Request{Role: "meta", Hosts: []string{"10.0.0.1:7400"}}, false},
		"an empty host":               {join.Request{Role: "meta", Hosts: []string{""}}, false},
		"a long host":                 {join.Request{Role: "meta", Hosts: []string{"fe80::1%" + strings.Repeat("0", protocol.MaxAddressLength)}}, false},
		"too many hosts":              {join.Request{Role: "meta", Hosts: slices.Repeat(host[:1], join.MaxHosts+1)}, false},
		"a key of another kind":       {join.Request{Role: "admin", Key: foreign}, false},
	} {
		if c.q.Key == nil {
			c.q.Key = public
		}
		if _, _, err := checkRequest(c.q); c.ok != (err == nil) || err != nil && protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%s: %v", name, err)
		}
		c.q.Key = public[:10]
		if _, _, err := checkRequest(c.q); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%s, with half a key: %v", name, err)
		}
	}
}
