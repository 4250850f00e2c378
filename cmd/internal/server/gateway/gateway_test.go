package gateway

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func TestCheckAddress(t *testing.T) {
	for address, want := range map[string]protocol.Kind{
		"127.0.0.1:7480": 0, "[::1]:7480": 0, ":7480": protocol.InvalidArgument, "0.0.0.0:7480": protocol.InvalidArgument, "127.0.0.1": protocol.InvalidArgument,
	} {
		if err := CheckAddress(address, ""); protocol.KindOf(err) != want {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestNewKey(t *testing.T) {
	one, other := NewKey(), NewKey()
	if one.ID == other.ID || one.Secret == other.Secret || len(one.ID) != 20 || len(one.Secret) < 40 {
		t.Errorf("new keys: %+v and %+v", one, other)
	}
}

// TestCertificate: a new certificate is used without a restart, and one that is not valid changes nothing.
func TestCertificate(t *testing.T) {
	a := trusttest.New(t)
	files := a.Issue(trust.Client)
	if _, err := OpenCertificate(files.Cert, files.Cert, slog.New(slog.DiscardHandler)); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("without a key: %v", err)
	}
	if _, err := OpenCertificate(files.Cert, filepath.Join(t.TempDir(), "none"), slog.New(slog.DiscardHandler)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("with a key that does not exist: %v", err)
	}
	c, err := OpenCertificate(files.Cert, files.Key, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	get := func() *tls.Certificate {
		t.Helper()
		c.looked = time.Time{} // as if a second had passed
		got, err := c.Get(nil)
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	first := get()
	if get() != first {
		t.Error("the same file is another certificate")
	}
	a.Renew(files, trust.Client, trusttest.Request{})
	second := get()
	if second == first {
		t.Error("the new certificate is not used")
	}
	trusttest.Write(t, files.Cert, []byte("half of a"))
	if get() != second {
		t.Error("the last valid certificate is not used")
	}
	for host, want := range map[string]string{"127.0.0.1": "127.0.0.1", "localhost": "localhost", "::": "localhost"} {
		if got := c.HostFor(host); got != want {
			t.Errorf("a gateway on %s: %s", host, got)
		}
	}
}

func TestACertificateForAWholeDomainNamesNoGateway(t *testing.T) {
	names := []string{"example.com", "*.example.com", "s3.example.org", "*.s3.example.org", "files.example.net"}
	c := &Certificate{used: &tls.Certificate{Leaf: &x509.Certificate{DNSNames: names}}}
	if got, want := c.ListOwnHosts(), []string{"s3.example.org", "files.example.net"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
