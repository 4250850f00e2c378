package oidc

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/oidctest"
)

var attempt = Attempt{RedirectURL: "https://console.invalid/back", Nonce: "once", Verifier: strings.Repeat("v", minVerifier)}

func TestCodeFlow(t *testing.T) {
	b := newBed(t)
	signIn := func(claims oidctest.Claims) (code string) {
		b.issuer.SignInAs(claims)
		back := b.issuer.Visit(must(b.Begin(t.Context(), b.row, attempt, "mine"))).Query()
		if back.Get("state") != "mine" {
			t.Errorf("the browser comes back with %v", back)
		}
		return back.Get("code")
	}
	expect := func(a Attempt, secret, code, refusal string) {
		t.Helper()
		who, err := b.Redeem(t.Context(), b.row, a, secret, code)
		if expectError(t, err, refusal); err == nil && who.Subject != "1" {
			t.Errorf("%+v", who)
		}
	}
	const secret = oidctest.ClientSecret
	person := oidctest.Claims{"sub": "1"}
	code := signIn(person)
	expect(attempt, "wrong", code, "client secret")
	expect(attempt, secret, code, "")
	expect(attempt, secret, code, "invalid_grant")
	expect(Attempt{attempt.RedirectURL, attempt.Nonce, attempt.Verifier + "v"}, secret, signIn(person), "invalid_grant")
	expect(Attempt{attempt.RedirectURL, "twice", attempt.Verifier}, secret, signIn(person), "another sign-in")
	expect(Attempt{attempt.RedirectURL, "", attempt.Verifier}, secret, signIn(person), "a nonce")
	expect(attempt, secret, signIn(oidctest.Claims{"sub": "1", "nonce": nil}), "another sign-in")
	expect(attempt, secret, signIn(oidctest.Claims{"sub": "1", "aud": "ashlar"}), "audience")
	expect(attempt, secret, signIn(oidctest.Claims{"sub": "1", "azp": "other"}), "another client")

	b.announce(oidctest.Claims{"issuer": b.issuer.URL, "authorization_endpoint": "data:text/html,page"})
	_, err := b.Begin(t.Context(), b.row, attempt, "mine")
	expectError(t, err, "authorization endpoint")
}
