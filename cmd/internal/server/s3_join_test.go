package server

import (
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func TestAGatewayWithARevokedCertificateDoesNotStart(t *testing.T) {
	a := trusttest.New(t)
	files := a.Issue(trust.Meta)
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	isAsked := make(chan struct{}, 1)
	meta := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		isAsked <- struct{}{}
		w.WriteHeader(http.StatusForbidden)
		_ = json.NewEncoder(w).Encode(map[string]string{"kind": protocol.Unauthorized.String(), "detail": "the certificate was revoked"})
	}))
	meta.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	meta.StartTLS()
	t.Cleanup(meta.Close)
	l := GatewayLogin{Addresses: []string{meta.Listener.Addr().String()}, Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	if err := join.WriteSecret(l.Path(), trusttest.Join(t, a.Issue(trust.Client))); err != nil {
		t.Fatal(err)
	}
	if err := l.Obtain(t.Context()); protocol.KindOf(err) != protocol.Unauthorized || len(isAsked) == 0 {
		t.Errorf("after %d refusals: %v", len(isAsked), err)
	}
}

func TestAGatewayDoesNotLeaveItsClusterForTheTokenOfAnother(t *testing.T) {
	other, logger := serveAdminPort(t, protocol.ID{2}), slog.New(slog.DiscardHandler)
	start := monitor.Start{Role: diagnosis.Gateway, Address: "127.0.0.1:7480", Join: []string{other.Listener.Addr().String()}}
	memory, former := t.TempDir(), monitor.NewRecord(start)
	former.File, former.Membership = start.NameRecord(memory), monitor.Membership{Cluster: protocol.ID{1}, HasServed: true}
	if err := errors.Join(os.MkdirAll(filepath.Dir(former.File), 0o700), former.Save()); err != nil {
		t.Fatal(err)
	}
	p := role.Open(role.Config{Start: start, Memory: memory, Logger: logger})
	defer p.Close(t.Context(), nil)
	token := join.Token{Pin: trust.PinOf(other.Certificate())}
	l := GatewayLogin{Addresses: start.Join, Token: token.String(), Dir: t.TempDir(), Logger: logger, Process: p}
	if err := l.checkFormerCluster(t.Context()); err != nil {
		t.Errorf("with its folder set aside: %v", err)
	}
	if err := join.WriteSecret(l.Path(), trusttest.Join(t, trusttest.New(t).Issue(trust.Client))); err != nil {
		t.Fatal(err)
	}
	if err := l.Obtain(t.Context()); protocol.KindOf(err) != protocol.WrongCluster || !strings.Contains(err.Error(), "the data in "+l.Dir) {
		t.Errorf("with its certificate: %v", err)
	}
	// Any leaf will do, followed by the CA that has made the token.
	leaf, err := os.ReadFile(trusttest.New(t).Issue(trust.Client).Cert)
	ofOther := append(leaf, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: other.Certificate().Raw})...)
	if err := errors.Join(err, join.WriteSecret(l.Path(), ofOther)); err != nil {
		t.Fatal(err)
	}
	if err := l.checkFormerCluster(t.Context()); err != nil {
		t.Errorf("with a folder of the token's cluster: %v", err)
	}
}

// serveAdminPort responds like a metaserver of this cluster.
func serveAdminPort(t *testing.T, cluster protocol.ID) *httptest.Server {
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderCluster, cluster.String())
	}))
	t.Cleanup(s.Close)
	return s
}
