package oidc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxRenewAfter bounds how long a sign-in with a refresh token goes on without the provider.
const maxRenewAfter = 5 * time.Minute

// ErrEnded is the cause of a renewal that no retry can help. Providers refuse a disabled person and an idle session
// alike, so it ends only the sign-in.
var ErrEnded = errors.New("the provider does not renew the sign-in")

// Tokens are what the leader needs to ask a provider about a person again.
type Tokens struct {
	// Access is kept only if there is no refresh token.
	Refresh, Access string
	// RenewAfter is how long the provider's response holds.
	RenewAfter time.Duration
}

func (ps *Providers) keepTokens(who *Identity, tokens *oauth2.Token) {
	life := maxRenewAfter
	if !tokens.Expiry.IsZero() {
		life = time.Until(tokens.Expiry) // oauth2 has computed it from expires_in
	} else if expiry, found := who.Date("exp"); found {
		life = expiry.Sub(ps.now())
	}
	life = max(life, time.Second)
	who.Tokens = Tokens{Refresh: tokens.RefreshToken, RenewAfter: min(life, maxRenewAfter)}
	if tokens.RefreshToken == "" {
		who.Tokens = Tokens{Access: tokens.AccessToken, RenewAfter: life}
	}
}

// Renew exchanges a refresh token for the present claims of its subject. After Busy, the same call can be made again.
func (ps *Providers) Renew(ctx context.Context, p *pb.Provider, secret, subject, refreshToken string) (*Identity, error) {
	return ps.runOnce(ctx, p, fmt.Sprintf("renew %q %q %q", secret, subject, refreshToken), func(ctx context.Context) (*Identity, error) {
		who, err := ps.renew(ctx, p, secret, subject, refreshToken)
		if protocol.KindOf(err) == protocol.InvalidArgument {
			err = refuse("%w: %s", ErrEnded, protocol.AsError(err).Detail)
		}
		return who, err
	})
}

func (ps *Providers) renew(ctx context.Context, p *pb.Provider, secret, subject, refreshToken string) (*Identity, error) {
	r := ps.find(p)
	client, e, err := r.describeClient(ctx, p, Attempt{}, secret)
	if err != nil {
		return nil, err
	}
	ctx = gooidc.ClientContext(ctx, r.client)
	tokens, err := requestTokens(client, e, func() (*oauth2.Token, error) {
		return client.TokenSource(ctx, &oauth2.Token{RefreshToken: refreshToken}).Token()
	})
	switch refusal, responded := errors.AsType[*oauth2.RetrieveError](err); {
	case responded && (refusal.Response.StatusCode/100 == 5 || refusal.Response.StatusCode == http.StatusTooManyRequests):
		return nil, r.unreachable(errors.New("its token endpoint responds with " + refusal.Response.Status))
	case responded:
		return nil, refuse("it responds with %s", makeSafe(refusal.Response.Status+" "+refusal.ErrorCode+" "+refusal.ErrorDescription))
	case err != nil:
		return nil, r.unreachable(err)
	}
	who := &Identity{Subject: subject, Claims: map[string][]string{}}
	idToken, _ := tokens.Extra("id_token").(string) // It is optional here (OpenID Connect Core, 12.2).
	if idToken != "" {
		if who, err = ps.verify(ctx, p, idToken, []string{p.GetClientId()}); err != nil {
			return nil, err
		}
	}
	if who.Subject != subject || who.Claims["azp"] != nil && !slices.Equal(who.Claims["azp"], []string{p.GetClientId()}) {
		return nil, refuse("the new ID token is for another subject or client")
	}
	if err := r.completeClaims(ctx, p, who, e.UserInfo, tokens.AccessToken); err != nil {
		return nil, err
	}
	if idToken == "" && who.Claims[GroupsClaim(p)] == nil {
		return nil, refuse("it has sent no ID token, and UserInfo has no groups")
	}
	ps.keepTokens(who, tokens)
	return who, who.checkMail(append([]string{GroupsClaim(p)}, p.GetClaims()...))
}

// Confirm fails unless the provider's UserInfo endpoint still accepts an access token. It is for sign-ins without a
// refresh token. A provider without that endpoint cannot be asked, and passes.
func (ps *Providers) Confirm(ctx context.Context, p *pb.Provider, subject, accessToken string) error {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	r := ps.find(p)
	e, _, err := r.endpoints.get(ctx)
	if err == nil && e.UserInfo != "" {
		err = r.addUserInfo(ctx, p, &Identity{Subject: subject}, e.UserInfo, accessToken)
	}
	if err != nil {
		return r.unreachable(fmt.Errorf("it has sent no refresh token, and UserInfo does not confirm the sign-in: %w; sign in again, or let an operator add the scope offline_access", err))
	}
	return nil
}

// CheckAuthentication fails if the person has last authenticated more than maxAge ago. Not all providers say when.
func (ps *Providers) CheckAuthentication(who *Identity, maxAge time.Duration) error {
	if at, found := who.Date("auth_time"); found && ps.now().Sub(at) > maxAge+Leeway {
		return refuse("this browser has signed out, and the provider has not asked who is there now; sign out at the provider, and sign in again")
	}
	return nil
}
