package oidc

import (
	"net/url"
	"testing"

	"github.com/ashlar/ashlar/integration/oidctest"
)

// The source is Google's page "OpenID Connect", and kubelogin#405. Only the address is made, and nothing is sent to it.
func TestSignInAtGoogle(t *testing.T) {
	for _, c := range []struct{ endpoint, scope, accessType, prompt string }{
		{googleSignIn + "o/oauth2/v2/auth", "openid profile email", "offline", "select_account consent"},
		{"https://accounts.google.com.invalid/auth", "openid profile email offline_access", "", ""},
	} {
		b := newBed(t)
		b.row.Scopes = []string{"offline_access"}
		b.announce(oidctest.Claims{"issuer": b.issuer.URL, "jwks_uri": b.issuer.URL + oidctest.KeysPath, "authorization_endpoint": c.endpoint})
		got := must(url.Parse(must(b.Begin(t.Context(), b.row, attempt, "mine")))).Query()
		if got.Get("scope") != c.scope || got.Get("access_type") != c.accessType || got.Get("prompt") != c.prompt {
			t.Errorf("%s gets %v", c.endpoint, got)
		}
	}
}

// The source is AppAuth-iOS#264.
func TestEntraDatesItsTokensBack(t *testing.T) {
	for issuer, want := range map[string]int64{
		"https://login.microsoftonline.com/tenant/v2.0": 1300, "https://sts.windows.net/tenant/": 1300, "https://sts.windows.net.invalid/": 1000,
	} {
		who := &Identity{Claims: map[string][]string{"iss": {issuer}, "iat": {"1000"}}}
		if got := who.Issued().Unix(); got != want {
			t.Errorf("%s: issued at %d, want %d", issuer, got, want)
		}
	}
}
