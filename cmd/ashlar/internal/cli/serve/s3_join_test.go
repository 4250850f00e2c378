package serve

import (
	"crypto/tls"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func TestAGatewayStartsBesideOlderMetaservers(t *testing.T) {
	// The first text is that of releases 0.5 and 0.6.
	for refusal, want := range map[string]protocol.Kind{
		"only a blockserver, or its machine, may renew an expired certificate; people and programs get one with `ashlar login`": 0,
		"the certificate was revoked": protocol.Unauthorized,
	} {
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
			_ = json.NewEncoder(w).Encode(map[string]string{"kind": protocol.Unauthorized.String(), "detail": refusal})
		}))
		meta.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
		meta.StartTLS()
		t.Cleanup(meta.Close)
		l := gatewayLogin{addresses: []string{meta.Listener.Addr().String()}, dir: t.TempDir(), logger: slog.New(slog.DiscardHandler)}
		if err := join.WriteSecret(l.path(), trusttest.Join(t, a.Issue(trust.Client))); err != nil {
			t.Fatal(err)
		}
		if err := l.obtain(t.Context()); protocol.KindOf(err) != want || len(isAsked) == 0 {
			t.Errorf("after %d refusals with %q: %v", len(isAsked), refusal, err)
		}
	}
}
