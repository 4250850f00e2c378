package api

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/metaserver/api/oidc"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// renewal is what a console keeps for a sign-in, so that any leader can ask the provider about the person again.
type renewal struct {
	UserID, Subject string
	Tokens          oidc.Tokens
	// Claims are those that the session's token has for policies.
	Claims map[string][]string
}

func (a *API) addRenewal(ans *pb.SignInFinishAnswer, provider state.Identity, userID string, who *oidc.Identity) error {
	sealer, err := a.cfg.Sealer()
	if err != nil {
		return err
	}
	p := provider.GetProvider()
	plain, err := json.Marshal(renewal{UserID: userID, Subject: who.Subject, Tokens: who.Tokens, Claims: who.Pick(p.GetClaims())})
	ans.Renewal = sealer.SealRenewal(p.GetIssuer(), p.GetClientId(), plain)
	ans.RenewAfterMs, ans.HasRefreshToken = uint64(who.Tokens.RenewAfter.Milliseconds()), who.Tokens.Refresh != ""
	return err
}

// renewSignIn asks the provider about a person who has signed in. It issues no credentials, so it cannot undo a
// revocation. It writes to the log only if the person's groups have changed.
func (a *API) renewSignIn(ctx context.Context, q *pb.SignInFinishRequest) (*pb.SignInFinishAnswer, error) {
	provider, at, err := a.findSignInProvider(ctx, q.GetOwner(), q.GetProvider())
	if protocol.KindOf(err) == protocol.NotFound {
		return &pb.SignInFinishAnswer{Ended: "the provider is disabled, deleted, or has no client ID"}, nil
	}
	if err != nil {
		return nil, err
	}
	sealer, err := a.cfg.Sealer()
	if err != nil {
		return nil, err
	}
	var last renewal
	p, ans := provider.GetProvider(), &pb.SignInFinishAnswer{}
	plain, err := sealer.OpenRenewal(p.GetIssuer(), p.GetClientId(), q.GetRenewal())
	if err != nil || json.Unmarshal(plain, &last) != nil {
		return &pb.SignInFinishAnswer{Ended: "the provider has another issuer or client ID"}, nil
	}
	if last.Tokens.Refresh == "" {
		return ans, a.oidc.Confirm(ctx, p, last.Subject, last.Tokens.Access)
	}
	secret, err := a.openClientSecret(provider)
	if err != nil {
		return nil, err
	}
	// The rate limit comes first, because a refresh token may work only once.
	_, err = a.identities.PaceSignIn(provider.Owner, func() (res *record.Result, err error) {
		who, err := a.oidc.Renew(ctx, p, secret, last.Subject, last.Tokens.Refresh)
		if err != nil {
			return nil, err
		}
		if res, ans.Ended, err = a.followRenewal(ctx, provider, at, last, who); err != nil || ans.Ended != "" {
			return res, err
		}
		return res, a.addRenewal(ans, provider, last.UserID, who)
	})
	if errors.Is(err, oidc.ErrEnded) {
		return &pb.SignInFinishAnswer{Ended: protocol.AsError(err).Detail}, nil
	}
	return ans, err
}

// followRenewal stores the person's present groups. ended says why the sign-in cannot go on, if so.
func (a *API) followRenewal(
	ctx context.Context, provider state.Identity, at *pb.Version, last renewal, who *oidc.Identity,
) (res *record.Result, ended string, err error) {
	p, err := a.readPerson(ctx, provider, who)
	switch {
	case err != nil:
		return nil, "", err
	case p.user.GetId() != last.UserID || p.user.GetDisabled():
		return nil, "the user is disabled or deleted", nil
	case p.hasOtherGroups():
		if res, err = a.proposeSignIn(ctx, provider, at, who); err != nil {
			return nil, "", err
		}
		p.isAdmitted = res.GetIdentity().GetId() != ""
	}
	isSame := func(x, y []string) bool {
		return slices.Equal(slices.Sorted(slices.Values(x)), slices.Sorted(slices.Values(y)))
	}
	switch {
	case !p.isAdmitted:
		ended = "the person is in no mirrored group"
	case !maps.EqualFunc(last.Claims, who.Pick(provider.GetProvider().GetClaims()), isSame):
		ended = "a claim that policies use has changed"
	}
	return res, ended, nil
}
