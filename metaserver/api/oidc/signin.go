package oidc

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The bounds of a PKCE verifier (RFC 7636), in bytes.
const minVerifier, maxVerifier = 43, 128

// Attempt holds the parameters that the console has chosen for one sign-in. It must pass the same ones at the beginning
// and at the end.
type Attempt struct{ RedirectURL, Nonce, Verifier string }

func (a Attempt) check() error {
	if a.RedirectURL == "" || a.Nonce == "" || len(a.Verifier) < minVerifier || len(a.Verifier) > maxVerifier {
		return refuse("a sign-in needs a redirect URL, a nonce, and a verifier of %d to %d characters", minVerifier, maxVerifier)
	}
	return nil
}

// Begin returns the address at which a browser signs in, with the authorization code flow.
func (ps *Providers) Begin(ctx context.Context, p *pb.Provider, a Attempt, state string) (string, error) {
	if err := a.check(); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	client, _, err := ps.find(p).describeClient(ctx, p, a, "")
	if err != nil {
		return "", err
	}
	options := append(adaptToGoogle(client), gooidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier))
	return client.AuthCodeURL(state, options...), nil
}

// Redeem exchanges the code that the browser has brought back for an ID token, and verifies that. secret is empty for
// a public client. After Busy, the same call can be made again.
func (ps *Providers) Redeem(ctx context.Context, p *pb.Provider, a Attempt, secret, code string) (*Identity, error) {
	if err := a.check(); err != nil {
		return nil, err
	}
	return ps.runOnce(ctx, p, fmt.Sprintf("%q %q %q", a, secret, code), func(ctx context.Context) (*Identity, error) {
		return ps.redeem(ctx, p, a, secret, code)
	})
}

// runOnce runs an exchange that uses up a code or a refresh token. A retry of the same request gets its result.
func (ps *Providers) runOnce(ctx context.Context, p *pb.Provider, request string, exchange func(context.Context) (*Identity, error)) (*Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	r := ps.find(p)
	who, err := r.redemptions.run(ctx, sha256.Sum256(fmt.Appendf(nil, "%q %s", p.String(), request)), exchange)
	if errors.Is(err, errPending) {
		err = r.unreachable(err)
	}
	return who, err
}

func (ps *Providers) redeem(ctx context.Context, p *pb.Provider, a Attempt, secret, code string) (*Identity, error) {
	r := ps.find(p)
	client, e, err := r.describeClient(ctx, p, a, secret)
	if err != nil {
		return nil, err
	}
	ctx = gooidc.ClientContext(ctx, r.client)
	tokens, err := requestTokens(client, e, func() (*oauth2.Token, error) { return client.Exchange(ctx, code, oauth2.VerifierOption(a.Verifier)) })
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return nil, r.explainRefusal(refusal)
	}
	if err != nil {
		return nil, r.unreachable(err)
	}
	token, _ := tokens.Extra("id_token").(string)
	if token == "" {
		return nil, refuse("the provider has sent no ID token; allow the scope openid for the client %s", protocol.Quote(p.GetClientId()))
	}
	who, err := ps.verify(ctx, p, token, []string{p.GetClientId()})
	switch {
	case err != nil:
		return nil, err
	case !slices.Equal(who.Claims["nonce"], []string{a.Nonce}):
		return nil, refuse("the ID token belongs to another sign-in; sign in again")
	case who.Claims["azp"] != nil && !slices.Equal(who.Claims["azp"], []string{p.GetClientId()}):
		return nil, refuse("the ID token was issued to another client than %s; sign in again", protocol.Quote(p.GetClientId()))
	}
	if err := r.completeClaims(ctx, p, who, e.UserInfo, tokens.AccessToken); err != nil {
		return nil, err
	}
	ps.keepTokens(who, tokens)
	return who, who.checkMail(append([]string{GroupsClaim(p)}, p.GetClaims()...))
}

// requestTokens calls request, which sends a request to the token endpoint as client.
func requestTokens(client *oauth2.Config, e endpoints, request func() (*oauth2.Token, error)) (*oauth2.Token, error) {
	tokens, err := request()
	// A provider may offer both client authentication styles, and allow each client only one. This refusal does not use
	// up the code.
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok && refusal.ErrorCode == "invalid_client" &&
		client.Endpoint.AuthStyle == oauth2.AuthStyleInHeader && slices.Contains(e.AuthMethods, "client_secret_post") {
		client.Endpoint.AuthStyle = oauth2.AuthStyleInParams
		tokens, err = request()
	}
	return tokens, err
}

func (r *remote) describeClient(ctx context.Context, p *pb.Provider, a Attempt, secret string) (_ *oauth2.Config, e endpoints, err error) {
	r.keys.prefetch() // while the person signs in
	e, _, err = r.endpoints.get(ctx)
	if err != nil {
		return nil, e, r.unreachable(err)
	}
	if err := checkURL("its authorization endpoint", e.Authorization); err != nil {
		return nil, e, r.unreachable(errors.New(protocol.AsError(err).Detail))
	}
	scopes := []string{gooidc.ScopeOpenID, gooidc.ScopeProfile, gooidc.ScopeEmail}
	for _, scope := range p.GetScopes() {
		if !slices.Contains(scopes, scope) {
			scopes = append(scopes, scope)
		}
	}
	// Left to itself, oauth2 would try both styles, and the first attempt may use up the code.
	endpoint := oauth2.Endpoint{AuthURL: e.Authorization, TokenURL: e.Token, AuthStyle: oauth2.AuthStyleInParams}
	if secret != "" && (len(e.AuthMethods) == 0 || slices.Contains(e.AuthMethods, "client_secret_basic")) {
		endpoint.AuthStyle = oauth2.AuthStyleInHeader
	}
	return &oauth2.Config{ClientID: p.GetClientId(), ClientSecret: secret, RedirectURL: a.RedirectURL, Scopes: scopes, Endpoint: endpoint}, e, nil
}

func (r *remote) explainRefusal(e *oauth2.RetrieveError) error {
	switch e.ErrorCode {
	case "":
		return r.unreachable(errors.New("its token endpoint responds with " + e.Response.Status))
	case "invalid_client", "unauthorized_client":
		return protocol.Errorf(protocol.PreconditionFailed,
			"the provider refuses Ashlar's client ID or client secret; an operator must store the right ones with the provider")
	}
	return refuse("the provider has refused the code (%s); sign in again", makeSafe(strings.TrimSpace(e.ErrorCode+" "+e.ErrorDescription)))
}
