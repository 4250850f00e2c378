package api

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/api/oidc"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// A web identity without a role gets the rights of its user, as a sign-in to the console does.

// allOfS3 is a session policy that restricts no request of S3. Like any other, it withholds the grant identity. The
// provider cannot be asked about such a session again, so it must not create keys.
const allOfS3 = `{"Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`

func refuseDisabledUser(user state.Identity) error {
	return protocol.RefusedGrant.Errorf("the token belongs to the user %s, who is disabled; ask an operator", protocol.Quote(user.Name))
}

// followToken gives the user of a JWT the groups in it, and creates that user if needed. A token from before the user's
// last change is ignored, because it could bring back a group that the provider has taken away.
func (a *API) followToken(ctx context.Context, provider state.Identity, who *oidc.Identity) error {
	if claim := oidc.GroupsClaim(provider.GetProvider()); who.VerifiedClaims()[claim] == nil {
		return protocol.RefusedGrant.Errorf("the token has no groups in the claim %s, so it has no rights of its own; let the provider add them, or name a role in RoleArn",
			protocol.Quote(claim))
	}
	p, err := a.readPerson(ctx, provider, who)
	if err != nil || p.user.GetDisabled() || !p.hasOtherGroups() {
		return err
	}
	if p.user.Identity != nil && !who.Issued().After(time.UnixMilli(max(p.user.ChangedUnixMs, p.user.Account.GetSignedInUnixMs()))) {
		return nil
	}
	_, err = a.identities.PaceSignIn(provider.Owner, func() (*record.Result, error) {
		return a.proposeSignIn(ctx, provider, provider.Version, who)
	})
	return err
}

func planOwnWebSession(r state.Reader, q *sessionRequest, provider state.Identity, who *oidc.Identity) (*sessionPlan, error) {
	claim := oidc.GroupsClaim(provider.GetProvider())
	p, err := findPerson(r, provider, who)
	switch {
	case err != nil:
		return nil, err
	case p.user.GetDisabled():
		return nil, refuseDisabledUser(p.user)
	case p.user.Identity != nil && p.hasOtherGroups():
		return nil, protocol.RefusedGrant.Errorf("the token has other groups than the user %s, and is older than its last change; get a new token",
			protocol.Quote(p.user.Name))
	case !p.isAdmitted:
		return nil, protocol.RefusedGrant.Errorf("no enabled group mirrors a group in the token's claim %s; ask an operator for one, or name a role in RoleArn",
			protocol.Quote(claim))
	}
	user := p.user
	plan := &sessionPlan{
		Session: keys.Session{
			Owner: user.Owner, User: user.Id, Provider: provider.Id, Subject: who.Subject,
			Claims: who.Pick(provider.GetProvider().GetClaims()), Limits: []keys.Limit{{Policy: allOfS3}},
		},
		principal: access.Principal{Owner: user.Owner, Actor: &access.Actor{User: user.Name, Path: user.Path, ID: user.Id, IsSession: true}},
	}
	return plan, plan.complete(r, q, protocol.MaxSessionSeconds)
}
