package oidc

import (
	"context"
	"errors"
	"slices"
	"strings"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The bounds of a PKCE verifier (RFC 7636), in bytes.
const minVerifier, maxVerifier = 43, 128

// Attempt is what the console has chosen for one sign-in. It gives the same at the beginning and at the end.
type Attempt struct{ RedirectURL, Nonce, Verifier string }

// Begin returns the address at which a browser signs in, with the authorization code flow.
func (ps *Providers) Begin(ctx context.Context, p *pb.Provider, a Attempt, state string) (string, error) {
	client, err := ps.find(p).describeClient(ctx, p, a, "")
	if err != nil {
		return "", err
	}
	return client.AuthCodeURL(state, gooidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier)), nil
}

// Redeem exchanges the code that the browser has brought back for an ID token, and verifies that. secret is empty for
// a public client.
func (ps *Providers) Redeem(ctx context.Context, p *pb.Provider, a Attempt, secret, code string) (*Identity, error) {
	r := ps.find(p)
	client, err := r.describeClient(ctx, p, a, secret)
	if err != nil {
		return nil, err
	}
	exchange, cancel := context.WithTimeout(gooidc.ClientContext(ctx, r.client), fetchTimeout)
	defer cancel()
	tokens, err := client.Exchange(exchange, code, oauth2.VerifierOption(a.Verifier))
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
	return who, nil
}

func (r *remote) describeClient(ctx context.Context, p *pb.Provider, a Attempt, secret string) (*oauth2.Config, error) {
	if a.RedirectURL == "" || a.Nonce == "" || len(a.Verifier) < minVerifier || len(a.Verifier) > maxVerifier {
		return nil, refuse("a sign-in needs a redirect URL, a nonce, and a verifier of %d to %d characters", minVerifier, maxVerifier)
	}
	e, _, err := r.endpoints.get(ctx)
	if err != nil {
		return nil, r.unreachable(err)
	}
	if err := checkURL("its authorization endpoint", e.Authorization); err != nil {
		return nil, r.unreachable(errors.New(protocol.AsError(err).Detail))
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
	return &oauth2.Config{ClientID: p.GetClientId(), ClientSecret: secret, RedirectURL: a.RedirectURL, Scopes: scopes, Endpoint: endpoint}, nil
}

func (r *remote) explainRefusal(e *oauth2.RetrieveError) error {
	switch e.ErrorCode {
	case "":
		return r.unreachable(errors.New("its token endpoint responds with " + e.Response.Status))
	case "invalid_client", "unauthorized_client":
		return protocol.Errorf(protocol.PreconditionFailed, "the provider refuses Ashlar's client ID or client secret; an operator must store the right ones with the provider")
	}
	return refuse("the provider has refused the code (%s); sign in again", makeSafe(strings.TrimSpace(e.ErrorCode+" "+e.ErrorDescription)))
}
