package oidc

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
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

func (b *bed) getCode(claims string) string {
	person := parseJSON(claims)
	person["sub"] = "1"
	b.issuer.SignInAs(person)
	return b.issuer.Visit(must(b.Begin(b.t.Context(), b.row, attempt, "mine"))).Query().Get("code")
}

func parseJSON(members string) (claims oidctest.Claims) {
	if err := json.Unmarshal([]byte("{"+members+"}"), &claims); err != nil {
		panic(err)
	}
	return claims
}

func TestGroupsAndNames(t *testing.T) {
	const ann, mail = `"groups":["a"],"preferred_username":"ann"`, `"groups":"a","email":"b@c"`
	byMail := &pb.Provider{NameClaim: "email"}
	for name, c := range map[string]struct {
		row             *pb.Provider
		token, userInfo string
		status          int
		// want is GROUPS/NAMES.
		want, refusal string
	}{
		"only at UserInfo":       {userInfo: ann, want: "a/ann"},
		"the token wins":         {token: `"groups":["b"]`, userInfo: ann, want: "b/ann"},
		"UserInfo is not needed": {token: ann, status: 503, want: "a/ann"},
		"UserInfo is closed":     {token: `"groups":"a"`, status: 401, want: "a/"},
		"closed, with no groups": {status: 401, refusal: "lacks the claim groups"},
		"closed, with no claim":  {row: &pb.Provider{Claims: []string{"team"}}, token: ann, status: 403, refusal: "lacks the claim team"},
		"UserInfo is down":       {token: `"groups":"a"`, status: 503, refusal: "lacks the claim preferred_username"},
		"another subject":        {userInfo: ann + `,"sub":"2"`, refusal: "another subject"},
		"an object":              {token: `"groups":{"a":{"1":"org"},"b":{"1":"org"},"c":false,"d":{}}`, want: "a b/"},
		"an object in a list":    {token: `"groups":[{"a":{"1":"org"}}]`, want: "a/"},
		"members in a list":      {row: &pb.Provider{GroupsClaim: "teams.id"}, token: `"teams":[{"id":"a"},{"id":2}]`, want: "a 2/"},
		"too many groups":        {token: `"_claim_names":{"groups":"src1"}`, refusal: "more than 200"},
		"a verified address":     {token: mail + `,"email_verified":"true"`, want: "a/b@c"},
		"an unmarked address":    {token: mail, want: "a/"},
		"unmarked, but chosen":   {row: byMail, token: mail, want: "a/b@c"},
		"an unverified address":  {row: byMail, token: mail + `,"email_verified":false`, want: "a/"},
		"an unverified domain":   {row: byMail, token: mail + `,"xms_edov":false`, want: "a/"},
		"unverified at UserInfo": {row: byMail, token: mail, userInfo: mail + `,"email_verified":false`, want: "a/"},
		"another one verified":   {token: mail, userInfo: `"email":"d@c","email_verified":true`, want: "a/"},
		"in another claim":       {token: mail + `,"email_verified":false,"preferred_username":"B@c"`, want: "a/"},
		"as a group":             {row: &pb.Provider{GroupsClaim: "email"}, token: mail + `,"email_verified":false`, refusal: "not verified"},
		"for policies":           {row: &pb.Provider{Claims: []string{"email"}}, token: mail + `,"email_verified":false`, refusal: "not verified"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t)
			b.row.GroupsClaim, b.row.NameClaim, b.row.Claims = c.row.GetGroupsClaim(), c.row.GetNameClaim(), c.row.GetClaims()
			if b.issuer.SetUserInfo(parseJSON(c.userInfo)); c.status != 0 {
				b.issuer.Replace(oidctest.UserInfoPath, respond(c.status, ""))
			}
			who, err := b.Redeem(t.Context(), b.row, attempt, oidctest.ClientSecret, b.getCode(c.token))
			if expectError(t, err, c.refusal); err != nil {
				return
			}
			if got := strings.Join(who.Claims[GroupsClaim(b.row)], " ") + "/" + strings.Join(who.Names(b.row), " "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestSignedUserInfo(t *testing.T) {
	b, other := newBed(t), newBed(t)
	for refusal, body := range map[string]string{
		"":               b.token("sub", "1", "aud", oidctest.ClientID, "groups", "a"),
		"another client": b.token("sub", "1"),
		"no key":         other.token("sub", "1", "aud", oidctest.ClientID),
		"neither JSON":   "<html>",
	} {
		b.issuer.Replace(oidctest.UserInfoPath, respond(http.StatusOK, body))
		who, err := b.Redeem(t.Context(), b.row, attempt, oidctest.ClientSecret, b.getCode(""))
		if expectError(t, err, refusal); err == nil && who.Claims["groups"] == nil {
			t.Errorf("%+v", who)
		}
	}
}

func TestClientThatMustPostItsSecret(t *testing.T) {
	b := newBed(t)
	at := b.issuer.URL
	b.announce(oidctest.Claims{
		"issuer": at, "jwks_uri": at + oidctest.KeysPath, "authorization_endpoint": at + "/authorize", "token_endpoint": at + "/token",
		"token_endpoint_auth_methods_supported": []string{"client_secret_basic", "client_secret_post"},
	})
	b.issuer.Replace("/token", func(w http.ResponseWriter, r *http.Request) {
		body := oidctest.Claims{"access_token": "a", "id_token": b.token("aud", oidctest.ClientID, "nonce", attempt.Nonce)}
		if r.PostFormValue("client_secret") != oidctest.ClientSecret {
			w.WriteHeader(http.StatusUnauthorized)
			body = oidctest.Claims{"error": "invalid_client"}
		}
		_ = json.NewEncoder(w).Encode(body)
	})
	for secret, refusal := range map[string]string{oidctest.ClientSecret: "", "wrong": "client secret"} {
		_, err := b.Redeem(t.Context(), b.row, attempt, secret, "code")
		expectError(t, err, refusal)
	}
}

func TestRetryGetsTheResponseOfASlowProvider(t *testing.T) {
	b := newBed(t)
	b.expect(b.token(), "")
	b.advance(freshFor)
	release := make(chan struct{})
	b.issuer.Replace(oidctest.KeysPath, func(w http.ResponseWriter, _ *http.Request) {
		<-release
		_, _ = w.Write(b.issuer.JWKS())
	})
	code := b.getCode("")
	over, cancel := context.WithCancel(t.Context())
	cancel()
	_, redeemErr := b.Redeem(over, b.row, attempt, oidctest.ClientSecret, code)
	if _, err := b.Verify(over, b.row, b.token()); protocol.KindOf(err) != protocol.Busy || protocol.KindOf(redeemErr) != protocol.Busy {
		t.Errorf("before the response: %v; %v", err, redeemErr)
	}
	close(release)
	for _, refusal := range []string{"", "invalid_grant"} {
		_, err := b.Redeem(t.Context(), b.row, attempt, oidctest.ClientSecret, code)
		expectError(t, err, refusal)
	}
	b.expect(b.token(), "")
	b.expectFetches(2)
}
