package access

import (
	"slices"
)

// Role has the parts of a role that determine who may assume it.
type Role struct {
	Owner, Path, Name string
	Trust             *Policy
}

// WebIdentity is a JWT that was found valid.
type WebIdentity struct {
	// Owner is the owner of the provider that has verified the JWT, and Issuer is that provider's URL.
	Owner, Issuer string
	// Claims has a fact for each claim, and for each item of a list.
	Claims Facts
}

// SelfRole stands for the caller's own rights, as in MinIO, for clients that insist on a role. No role has this name.
const SelfRole = "self"

// DecideAssume decides whether p may assume a role. The role's trust policy must allow it. If that policy names only
// p's tenant, or the role belongs to another tenant, p's own permissions must allow sts:AssumeRole too. So must each
// permission boundary, or a restricted key could escape its boundary.
//
// With a nil role, the STS session gets p's own permissions and permission boundaries. Only a Deny that names
// sts:AssumeRole prevents such a session.
func DecideAssume(p *Principal, role *Role, facts Facts) Decision {
	if p.IsAnonymous() {
		return Decision{}
	}
	e := evaluation{p: p, q: Request{Facts: facts}, role: role}
	if role == nil {
		e.role, e.isSelf = &Role{Owner: p.Owner, Name: SelfRole}, true
	}
	e.b = &Bucket{Owner: e.role.Owner}
	if d, denies := e.findOwnDeny(); denies {
		return d
	}
	if role == nil {
		return Decision{Allowed: true, By: ByDefault}
	}
	if s := e.findDeny(role.Trust); s != nil {
		return Decision{By: ByTrustPolicy, Statement: s}
	}
	isOwn := p.Owner == role.Owner
	byOwner := e.findTrust(func(n principalName) bool {
		return isOwn && n == principalName{} || n.isOwnerOf(p) || p.isNamedBy(n, false)
	})
	if byOwner == nil {
		return Decision{By: ByTrustPolicy}
	}
	if byName := e.findTrust(func(n principalName) bool { return isOwn && p.isNamedBy(n, false) }); byName != nil {
		return e.applyLimits(Decision{Allowed: true, By: ByTrustPolicy, Statement: byName})
	}
	if _, reaches := e.decideByOwnRights(); !reaches {
		return Decision{By: ByOwnRights}
	}
	return e.applyLimits(Decision{Allowed: true, By: ByTrustPolicy, Statement: byOwner})
}

// findTrust returns the first Allow statement of the role's trust policy that names the caller and matches the request.
// It skips one that admits strangers, which only an earlier release can have stored.
func (e *evaluation) findTrust(isCaller func(principalName) bool) *Statement {
	for i := range e.role.Trust.all() {
		s := &e.role.Trust.statements[i]
		if !s.Denies && slices.ContainsFunc(s.principals, isCaller) && e.matches(s) && !s.admitsStrangers() {
			return s
		}
	}
	return nil
}

// DecideWebIdentity says whether the holder of a JWT may begin a session of a role.
func DecideWebIdentity(w *WebIdentity, role *Role, facts Facts) Decision {
	e := evaluation{p: &Principal{}, q: Request{Facts: facts}, b: &Bucket{Owner: role.Owner}, role: role, web: w}
	isProvider := func(n principalName) bool {
		return n.issuer != "" && n.issuer == IssuerName(w.Issuer) && (isAccountOf(n.owner, w.Owner) || n.owner == "" && w.Owner == role.Owner)
	}
	isAny := func(n principalName) bool { return n == principalName{} || isProvider(n) }
	for i := range role.Trust.all() {
		if s := &role.Trust.statements[i]; s.Denies && slices.ContainsFunc(s.principals, isAny) && e.matches(s) {
			return Decision{By: ByTrustPolicy, Statement: s}
		}
	}
	s := e.findTrust(isProvider)
	return Decision{Allowed: s != nil, By: ByTrustPolicy, Statement: s}
}

// matchesRole reports whether the statement is about assuming the evaluation's role.
func (e *evaluation) matchesRole(s *Statement) bool {
	switch {
	case e.web != nil:
		return s.assumesByWeb
	case !s.assumes || e.isSelf && !s.spellsAssume:
		return false
	case s.principals != nil: // a trust policy has no resources
		return true
	}
	byName := ARN{e.role.Owner, KindRole, e.role.Path, e.role.Name}.String()
	byNumber := NewARN(e.role.Owner, KindRole, e.role.Path, e.role.Name).String()
	return s.notResources != slices.ContainsFunc(s.roles, func(p pattern) bool {
		p, ok := e.resolve(p)
		return ok && (p.matches(byName) || p.matches(byNumber))
	})
}
