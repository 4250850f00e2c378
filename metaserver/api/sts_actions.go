package api

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	actionWebIdentity = "AssumeRoleWithWebIdentity"
	// maxChainedSeconds bounds the duration of an STS session that another session creates.
	maxChainedSeconds = 3600
)

// stsCall is one STS request. signer.Holder is nil if the request is unsigned.
type stsCall struct {
	signer keys.Signer
	params awsquery.Params
	facts  access.Facts
}

// serveSTS serves an STS request. It records the action in ans, and for a web identity also the session.
func (a *API) serveSTS(ctx context.Context, action string, c *stsCall, ans *pb.QueryAnswer) (any, error) {
	known, ok := stsParameters[action]
	if !ok {
		return nil, awsquery.Errorf(http.StatusBadRequest, "InvalidAction",
			"Ashlar does not have the STS action %.64q; it has AssumeRole, %s, GetSessionToken and GetCallerIdentity", action, actionWebIdentity)
	}
	ans.Action = action
	q, err := parseSessionRequest(c.params, known)
	if err != nil {
		return nil, err
	}
	switch action {
	case actionWebIdentity:
		return a.assumeWithWebIdentity(ctx, c, q, ans)
	case "GetCallerIdentity":
		return a.getCallerIdentity(ctx, c)
	case "GetSessionToken":
		if c.signer.Session != nil {
			return nil, protocol.RefusedGrant.Errorf("GetSessionToken requires an access key, not temporary credentials; use AssumeRole")
		}
		result, err := a.assume(ctx, c, q)
		return &sessionResult{Credentials: result.Credentials}, err
	}
	return a.assume(ctx, c, q)
}

type callerIdentity struct {
	ARN     string `xml:"Arn"`
	UserID  string `xml:"UserId"`
	Account string
}

// getCallerIdentity reads the newest state, because others take the response as a proof of who the caller is.
func (a *API) getCallerIdentity(ctx context.Context, c *stsCall) (callerIdentity, error) {
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, c.signer.Principal(), func(_ state.Reader, p access.Principal) (callerIdentity, error) {
		return callerIdentity{p.ARN(), p.UserID(), access.AccountOf(p.Owner)}, nil
	})
}

// sessionResult is the result of the actions that begin a session.
type sessionResult struct {
	Credentials     sessionCredentials
	AssumedRoleUser *assumedRoleUser
	// These fields are set only for AssumeRoleWithWebIdentity.
	SubjectFromWebIdentityToken, Audience, Provider string `xml:",omitempty"`
}

type sessionCredentials struct {
	AccessKeyID                               string `xml:"AccessKeyId"`
	SecretAccessKey, SessionToken, Expiration string
}

type assumedRoleUser struct {
	ARN string `xml:"Arn"`
	ID  string `xml:"AssumedRoleId"`
}

// sessionPlan describes an STS session that has been authorized but not yet issued.
type sessionPlan struct {
	keys.Session
	seconds int
	// principal is the identity under which policies will evaluate the new STS session.
	principal access.Principal
}

// assume serves AssumeRole and GetSessionToken.
func (a *API) assume(ctx context.Context, c *stsCall, q *sessionRequest) (sessionResult, error) {
	if s := c.signer.Session; s != nil && (s.Chained || s.Console) {
		return sessionResult{}, protocol.RefusedGrant.Errorf("this STS session cannot create another one: it is a console sign-in, or was itself created by an STS session")
	}
	plan, err := read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, c.planSession)
	if err != nil {
		return sessionResult{}, err
	}
	return a.issue(ctx, plan)
}

// planSession decides whether the signer may begin the session.
func (c *stsCall) planSession(r state.Reader, q *sessionRequest) (*sessionPlan, error) {
	p, facts := c.signer.Principal(), q.facts(c.facts)
	plan, most := &sessionPlan{Session: c.signer.NewSession(), principal: p}, protocol.MaxSessionSeconds
	if plan.Chained {
		most = maxChainedSeconds
	}
	if q.role == nil {
		if d := access.DecideAssume(&p, nil, facts); !d.Allowed {
			return nil, protocol.RefusedGrant.Errorf("%s may not begin a session: %s", p.Name(), d)
		}
		return plan, plan.complete(r, q, most)
	}
	// All failures return the same error, so that nobody learns which roles other owners have.
	refusal := protocol.RefusedGrant.Errorf("%s may not assume %s: there is no such role, it is disabled, or its trust policy or the caller's own policies do not allow it; for the caller's own rights, name no role or role/%s",
		p.Name(), protocol.Quote(q.role.String()), access.SelfRole)
	row, role, err := findRole(r, *q.role, refusal)
	if err != nil {
		return nil, err
	}
	if !access.DecideAssume(&p, role, facts).Allowed {
		return nil, refusal
	}
	plan.takeRole(row)
	return plan, plan.complete(r, q, min(most, int(row.GetMaxSessionSeconds())))
}

// findRole fails with refusal unless the role exists and is enabled.
func findRole(r state.Reader, arn access.ARN, refusal error) (row state.Identity, role *access.Role, err error) {
	owner, err := findOwnerOf(r, arn)
	if err == nil {
		row, err = state.FindIdentity(r, identities.Role, owner, arn.Name)
	}
	if protocol.KindOf(err) == protocol.NotFound || err == nil && row.GetDisabled() {
		err = refusal
	}
	if err != nil {
		return row, nil, err
	}
	trust, err := access.ParseTrustPolicy([]byte(row.GetTrustPolicy()))
	if err != nil { // A later release has stored it.
		return row, nil, refusal
	}
	return row, &access.Role{Owner: row.GetOwner(), Path: row.GetPath(), Name: row.GetName(), Trust: trust}, nil
}

// findOwnerOf returns the owner that an ARN names by its number or its name.
func findOwnerOf(r state.Reader, arn access.ARN) (string, error) {
	return state.OwnerOfAccount(r, access.AccountOf(arn.Account))
}

// takeRole replaces the STS session's permissions with the role's. It also drops the OIDC claims, because they come
// from a provider that the role's owner has not chosen to trust.
func (p *sessionPlan) takeRole(row state.Identity) {
	p.Owner, p.Role, p.Name, p.Limits, p.Provider, p.Claims = row.GetOwner(), row.GetId(), "", nil, "", nil
	p.principal = access.Principal{Owner: p.Owner, Actor: &access.Actor{Role: row.GetName(), Path: row.GetPath(), ID: row.GetId(), IsSession: true}}
}

// complete applies the requested duration, name and session policies to the plan. most is the maximum duration in
// seconds. An STS session that only restricts an existing session keeps that session's name, because policies can
// depend on it.
func (p *sessionPlan) complete(r state.Reader, q *sessionRequest, most int) error {
	if p.seconds = q.seconds; p.seconds == 0 {
		p.seconds = min(protocol.DefaultSessionSeconds, most)
	}
	if p.seconds > most {
		return awsquery.Invalid("DurationSeconds must be at most %d here: each role has a maximum session duration, and role chaining is limited to one hour", most)
	}
	limit := keys.Limit{Policy: q.policy}
	for _, arn := range q.policies {
		id, err := findPolicyID(r, p.Owner, arn)
		if err != nil {
			return err
		}
		limit.Attached = append(limit.Attached, id)
	}
	if limit.Policy != "" || limit.Attached != nil {
		p.Limits = append(p.Limits, limit)
	}
	cluster, err := state.ClusterRow(r)
	p.Name, p.Issued = cmp.Or(p.Name, q.name), state.PresentVersion(cluster)
	return err
}

// findPolicyID finds a built-in policy, or a named policy of owner.
func findPolicyID(r state.Reader, owner string, arn access.ARN) (string, error) {
	if _, ok := access.BuiltinPolicy(arn.Name); ok && arn.Account == access.BuiltinAccount {
		return arn.Name, nil
	}
	if arn.IsOf(owner) {
		if row, err := state.FindIdentity(r, identities.Policy, owner, arn.Name); protocol.KindOf(err) != protocol.NotFound {
			return row.GetId(), err
		}
	}
	return "", protocol.Errorf(protocol.MalformedPolicy, "PolicyArns names %s, which is neither a built-in policy nor one of the session's owner",
		protocol.Quote(arn.String()))
}

func (a *API) issue(ctx context.Context, plan *sessionPlan) (sessionResult, error) {
	key, ends, err := a.keys.Issue(ctx, plan.Session, time.Duration(plan.seconds)*time.Second)
	if kind := protocol.KindOf(err); kind == protocol.TooLarge || kind == protocol.LimitExceeded {
		err = refusePackedPolicy(protocol.AsError(err).Detail)
	}
	if err != nil {
		return sessionResult{}, err
	}
	p := plan.principal
	if p.Actor != nil {
		actor := *p.Actor
		actor.Session, p.Actor = plan.Name, &actor
	}
	return sessionResult{
		Credentials:     sessionCredentials{key.ID, key.SecretText(), string(key.Token), ends.Format(time.RFC3339)},
		AssumedRoleUser: &assumedRoleUser{p.ARN(), p.UserID()},
	}, nil
}
