package cli

import (
	"bytes"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/app"
)

// TestShareTrust: share trusts the authority in AWS_CA_BUNDLE, as S3 clients do.
func TestShareTrust(t *testing.T) {
	gateway := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer gateway.Close()
	bundle, empty := filepath.Join(t.TempDir(), "ca.pem"), filepath.Join(t.TempDir(), "empty.pem")
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: gateway.Certificate().Raw})
	if err := errors.Join(os.WriteFile(bundle, authority, 0o600), os.WriteFile(empty, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]int{"": app.ExitUnavailable, bundle: 0, empty: app.ExitUsage, bundle + "-missing": app.ExitUsage} {
		settings := map[string]string{"AWS_ENDPOINT_URL": gateway.URL, "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_CA_BUNDLE": file}
		var stdout, stderr bytes.Buffer
		code := Run(t.Context(), app.Config{Out: &stdout, Err: &stderr, Env: func(name string) (string, bool) {
			value, found := settings[name]
			return value, found
		}}, []string{"share", "docs/a"})
		if code != want || (code == 0) != strings.HasPrefix(stdout.String(), gateway.URL+"/docs/a?") {
			t.Errorf("with AWS_CA_BUNDLE=%q, share ends with %d and says %q", file, code, stderr.String())
		}
	}
}

// TestShareWithoutAGateway: the advice is about the gateway, not about the metaservers, which share never asks.
func TestShareWithoutAGateway(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	settings := map[string]string{"AWS_ENDPOINT_URL": other.URL, "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"}
	var stderr bytes.Buffer
	code := Run(t.Context(), app.Config{Out: &bytes.Buffer{}, Err: &stderr, Env: func(name string) (string, bool) {
		value, found := settings[name]
		return value, found
	}}, []string{"share", "docs/a"})
	if text := stderr.String(); code != app.ExitUnavailable || !strings.Contains(text, "is not an S3 gateway") || !strings.Contains(text, "check that a gateway runs") || strings.Contains(text, "metaserver") {
		t.Errorf("share ends with %d and says %q", code, text)
	}
}
