package notify

import (
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Check contacts nobody.
func TestCheck(t *testing.T) {
	const good = "https://receiver.invalid/hidden"
	for _, c := range []struct{ url, token, ca, refusal string }{
		{good, "sesame", "", ""},
		{good, "Basic c2VzYW1l", "", ""},
		{"receiver.invalid/hidden", "", "", "http://HOST"},
		{"ftp://receiver.invalid/hidden", "", "", "http://HOST"},
		{good + " x", "", "", "without spaces"},
		{"https://user:hidden@receiver.invalid/", "", "", "must not contain a password"},
		{good, "hidden\r\nX: y", "", "visible ASCII"},
		{good, "", "no PEM", "PEM certificates"},
		{"http://receiver.invalid/", "", "no PEM", "https"},
		{"http://[fe80::]/hidden", "", "", "link-local"},
	} {
		err := Check(&pb.Webhook{Url: c.url, Ca: []byte(c.ca)}, c.token)
		if (err == nil) != (c.refusal == "") || err != nil && (!strings.Contains(err.Error(), c.refusal) || strings.Contains(err.Error(), "hidden")) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestPost(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/hidden/moved":
			http.Redirect(w, r, "/hidden", http.StatusTemporaryRedirect)
		case r.Header.Get("Authorization") != "Bearer sesame":
			http.Error(w, "who\x1b?", http.StatusUnauthorized)
		}
	}))
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for _, c := range []struct {
		path, token string
		ca          []byte
		failure     string
	}{
		{"/hidden", "sesame", ca, ""},
		{"/hidden", "Bearer sesame", ca, ""},
		{"/hidden", "", ca, `status 401: "who\x1b?"`},
		{"/hidden", "sesame", nil, "certificate"},
		{"/hidden/moved", "sesame", ca, "redirects are not followed"},
	} {
		r := newReceiver(&record.Webhook{Target: &pb.Webhook{Url: server.URL + c.path, Ca: c.ca}, SealedToken: []byte(c.token)}, func(w *record.Webhook) (string, error) { return string(w.SealedToken), nil })
		err := r.post(t.Context(), make([]s3event.Record, 1))
		if r.close(); (err == nil) != (c.failure == "") || err != nil && (!strings.Contains(err.Error(), c.failure) || strings.Contains(err.Error(), "hidden")) {
			t.Errorf("%s with the token %q: %v", c.path, c.token, err)
		}
	}
}

// TestGuardDial only calls the guard. It has no socket.
func TestGuardDial(t *testing.T) {
	r := newReceiver(&record.Webhook{}, nil)
	for address, allowed := range map[string]bool{
		"127.0.0.1:80": true, "[::1]:80": true, "10.0.0.1:443": true, "192.0.2.1:443": true, "[fd00::1]:443": true,
		"169.254.0.1:80": false, "[::ffff:169.254.0.1]:80": false, "[fe80::1%eth0]:80": false, "224.0.0.1:80": false,
		"0.0.0.0:80": false, "[::]:80": false, "[::%eth0]:80": false, "[fd00:ec2:0::254%eth0]:80": false, "[::ffff:100.100.100.200]:80": false, "name:80": false,
	} {
		if err := r.guardDial("tcp", address, nil); (err == nil) != allowed {
			t.Errorf("%s: %v", address, err)
		}
	}
}

// TestGuardComesBeforeConnection lets the guard refuse the test's own server.
func TestGuardComesBeforeConnection(t *testing.T) {
	var connections atomic.Int32
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	defer server.Close()
	r := newReceiver(&record.Webhook{Target: &pb.Webhook{Url: server.URL}}, nil)
	defer r.close()
	r.checkAddress = func(a netip.Addr) error { return errors.New("not " + a.String()) }
	host, _, _ := net.SplitHostPort(server.Listener.Addr().String())
	if err := r.post(t.Context(), make([]s3event.Record, 1)); err == nil || !strings.Contains(err.Error(), "not "+host) {
		t.Errorf("an address that is refused: %v", err)
	}
	// The server accepts in order, so it has counted any earlier connection when it answers this one.
	r.checkAddress = checkAddress
	if err := r.post(t.Context(), make([]s3event.Record, 1)); err != nil || connections.Load() != 1 {
		t.Errorf("%d connections: %v", connections.Load(), err)
	}
}
