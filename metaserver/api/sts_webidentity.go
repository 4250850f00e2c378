package api

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/metaserver/api/oidc"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// assumeWithWebIdentity issues a session of a role whose trust policy accepts the JWT, or of the JWT's user. Verifying
// the JWT may need a request to the provider, during which no view is open. So the session is authorized in a second read.
func (a *API) assumeWithWebIdentity(ctx context.Context, c *stsCall, q *sessionRequest, ans *pb.QueryAnswer) (any, error) {
	if err := c.params.Require("WebIdentityToken"); err != nil {
		return nil, err
	}
	token := strings.TrimSpace(c.params["WebIdentityToken"]) // files end with a line end
	issuer, err := oidc.IssuerOf(token)
	if err != nil {
		return nil, refuseJWT(err)
	}
	account := access.ARN{Account: cmp.Or(q.account, protocol.DefaultOwner)}
	provider, err := read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, account, func(r state.Reader, role access.ARN) (state.Identity, error) {
		return findProviderOf(r, role, issuer)
	})
	if err != nil {
		return nil, err
	}
	who, err := a.oidc.Verify(ctx, provider.GetProvider(), token)
	if err != nil {
		return nil, refuseJWT(err)
	}
	ans.Session, ans.Subject = q.name, who.Subject
	if q.role == nil {
		if err := a.followToken(ctx, provider, who); err != nil {
			return nil, err
		}
	}
	plan, err := read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, func(r state.Reader, q *sessionRequest) (*sessionPlan, error) {
		if err := checkProviderKept(r, provider); err != nil {
			return nil, err
		}
		if q.role == nil {
			return planOwnWebSession(r, q, provider, who)
		}
		return c.planWebSession(r, q, provider, who)
	})
	if err != nil {
		return nil, err
	}
	result, err := a.issue(ctx, plan)
	ans.KeyId, ans.Parent, ans.Owner = result.Credentials.AccessKeyID, "role/"+plan.principal.Actor.Role, plan.principal.Owner
	if q.role == nil {
		ans.Parent = "user/" + plan.principal.Actor.User
	}
	result.SubjectFromWebIdentityToken, result.Audience, result.Provider = who.Subject, who.Audience, issuer
	return result, err
}

// findProviderOf returns the provider with this issuer that the role's owner has.
func findProviderOf(r state.Reader, role access.ARN, issuer string) (provider state.Identity, err error) {
	owner, err := findOwnerOf(r, role)
	if err == nil {
		provider, err = state.FindProvider(r, owner, issuer)
	}
	if protocol.KindOf(err) == protocol.NotFound || err == nil && provider.GetDisabled() {
		err = awsquery.Errorf(http.StatusBadRequest, "InvalidIdentityToken",
			"the role's owner has no enabled provider with the issuer %.200q; `ashlar provider list` shows them. Without RoleArn, the owner is ashlar; for another, name arn:aws:iam::OWNER:role/self",
			issuer)
	}
	return provider, err
}

// checkProviderKept returns Busy if the provider has changed since the JWT was verified by its settings.
func checkProviderKept(r state.Reader, verified state.Identity) error {
	row, err := state.IdentityByID(r, verified.GetId())
	if protocol.KindOf(err) == protocol.NotFound || err == nil && state.VersionFromPB(row.GetVersion()) != state.VersionFromPB(verified.GetVersion()) {
		return protocol.Errorf(protocol.Busy, "the provider was changed while the request was in flight; send it again")
	}
	return err
}

func (c *stsCall) planWebSession(r state.Reader, q *sessionRequest, provider state.Identity, who *oidc.Identity) (*sessionPlan, error) {
	verified, hint := who.VerifiedClaims(), ""
	if len(verified) < len(who.Claims) {
		hint = ", whose mail address is not verified"
	}
	refusal := protocol.RefusedGrant.Errorf("the subject %.300q may not assume %s: there is no such role, it is disabled, or its trust policy does not accept the token%s",
		who.Subject, protocol.Quote(q.role.String()), hint)
	row, role, err := findRole(r, *q.role, refusal)
	if err != nil {
		return nil, err
	}
	if role.Trust.AdmitsStrangers() {
		refusal = protocol.RefusedGrant.Errorf("%s. A statement that would admit other organizations has no effect; "+
			"name yours in a condition on the claim sub, and store that with `ashlar role set --trust`", refusal.Detail)
	}
	// An unverified email address can match a Deny, but not an Allow.
	for _, claims := range []map[string][]string{who.Claims, verified} {
		web := &access.WebIdentity{Owner: provider.GetOwner(), Issuer: provider.GetProvider().GetIssuer()}
		for _, name := range slices.Sorted(maps.Keys(claims)) {
			for _, value := range claims[name] {
				web.Claims = append(web.Claims, access.Fact{Key: name, Value: value})
			}
		}
		if !access.DecideWebIdentity(web, role, q.facts(c.facts)).Allowed {
			return nil, refusal
		}
	}
	plan := &sessionPlan{}
	switch user, _, err := state.FindPerson(r, provider, who.Subject); {
	case err != nil:
		return nil, err
	case user.GetDisabled():
		return nil, refuseDisabledUser(user)
	case user.Identity != nil:
		plan.Parents = []string{user.Id}
	}
	plan.takeRole(row)
	plan.Provider, plan.Subject, plan.Claims = provider.GetId(), who.Subject, who.Pick(provider.GetProvider().GetClaims())
	return plan, plan.complete(r, q, int(row.GetMaxSessionSeconds()))
}

func refuseJWT(err error) error {
	code := "InvalidIdentityToken"
	switch {
	case protocol.KindOf(err) == protocol.Busy:
		return err
	case errors.Is(err, oidc.ErrExpired):
		code = "ExpiredTokenException"
	case errors.Is(err, oidc.ErrUnreachable):
		code = "IDPCommunicationError"
	}
	return awsquery.Errorf(http.StatusBadRequest, code, "%s", protocol.AsError(err).Detail)
}
