package access

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// Limits on the combined permissions of one user, role or STS session, and separately on its permission boundaries.
// They bound the time that authorizing a request takes.
const (
	// MaxActorSize is the maximum total size of the policy documents, in bytes.
	MaxActorSize = 256 << 10
	// MaxActorCost is the maximum total wildcard matching cost of the policies, measured as for MaxPolicyCost.
	MaxActorCost = 8 * MaxPolicyCost
	// MaxActorGrants is the maximum total number of grants.
	MaxActorGrants = 1024
)

// MaxSessionPolicySize bounds the policy of an STS session, in bytes. Each request carries the policy in its session
// token.
const MaxSessionPolicySize = 4 << 10

// Actor is an IAM user, a role, or an STS session of an access key. Its permissions are not in Principal.Grants or
// Principal.Policy, so code that reads only those fields fails closed.
type Actor struct {
	// At most one of User and Role is set. With neither, the actor is an STS session of the access key Key, and
	// policies treat it as that key.
	User, Role string
	// Path and ID are those of the user or role.
	Path, ID string
	// Key is the id of the long-lived access key that signed the request or created its STS session. It may be empty.
	Key string
	// IsSession is set for temporary credentials, and Session is the name that their caller has chosen.
	IsSession bool
	Session   string
	// Rights are the actor's permissions, which are additive. Cluster-wide permissions (OfCluster) in them have no
	// effect.
	Rights []Rights
	// Limits are permission boundaries: each must allow a request too, whichever rule has allowed it.
	Limits []Rights
	// Claims are the values of ${jwt:CLAIM}, by the names of the claims.
	Claims Facts
	// IsFromMinIO marks a user who was imported from MinIO.
	IsFromMinIO bool
}

// Rights is a set of grants and policies whose permissions are additive.
type Rights struct {
	// Of names the holder of the rights in messages, such as group/devs.
	Of       string
	Grants   Grants
	Policies []NamedPolicy
}

// NamedPolicy is one of the policies of Rights. Name may be empty.
type NamedPolicy struct {
	Name   string
	Policy *Policy
}

// Check returns LimitExceeded if the actor's permissions or permission boundaries are so large that authorization would
// be slow.
func (a *Actor) Check() error { return cmp.Or(a.checkSize(a.Rights), a.checkSize(a.Limits)) }

func (a *Actor) checkSize(list []Rights) error {
	var size, cost, grants int
	for _, r := range list {
		grants += len(r.Grants)
		for _, p := range r.Policies {
			if p.Policy != nil {
				size, cost = size+p.Policy.size, cost+p.Policy.cost
			}
		}
	}
	if size <= MaxActorSize && cost <= MaxActorCost && grants <= MaxActorGrants {
		return nil
	}
	return protocol.Errorf(protocol.LimitExceeded,
		"%s has policies of %d bytes with %d pattern segments between two * wildcards, and %d grants; the limits are %d, %d and %d; detach some, or leave a group",
		a.name(), size, cost, grants, MaxActorSize, MaxActorCost, MaxActorGrants)
}

func (a *Actor) name() string {
	name := "the key " + a.Key
	switch {
	case a.Role != "":
		return "the role " + protocol.Quote(a.Role)
	case a.User != "":
		name = "the user " + protocol.Quote(a.User)
	}
	if a.IsSession {
		return "a session of " + name
	}
	return name
}

// Name returns a human-readable name for p, such as `the user "ann"`.
func (p *Principal) Name() string {
	switch {
	case p.IsAnonymous():
		return "an anonymous client"
	case p.Actor != nil:
		return p.Actor.name()
	case p.Key == "":
		return "this client"
	}
	return "the key " + p.Key
}

// IsUserOrRole reports whether p gets its permissions from an IAM user or role. Tenants can edit such permissions
// themselves, so they alone never give access to another tenant's bucket.
func (p *Principal) IsUserOrRole() bool {
	return p.Actor != nil && (p.Actor.User != "" || p.Actor.Role != "")
}

// IsLimited reports whether p has a permission boundary (Actor.Limits).
func (p *Principal) IsLimited() bool { return len(p.limits()) > 0 }

// ManagesIdentities reports whether p may change the users, groups, roles and policies of a tenant (owner). Any
// permission boundary removes that right, or a restricted key could create an unrestricted one. "" is the default
// owner.
func (p *Principal) ManagesIdentities(owner string) bool {
	has := func(r Rights) bool { return slices.Contains(r.Grants, Grant{Verbs: Identity}) }
	return p.IsOperator() ||
		p.Owner == cmp.Or(owner, protocol.DefaultOwner) && !p.IsLimited() && (has(Rights{Grants: p.Grants}) || slices.ContainsFunc(p.rights(), has))
}

func (p *Principal) rights() []Rights {
	if p.Actor == nil {
		return nil
	}
	return p.Actor.Rights
}

func (p *Principal) limits() []Rights {
	if p.Actor == nil {
		return nil
	}
	return p.Actor.Limits
}

// HasPolicy reports whether p's permissions or permission boundaries include a policy, which may need the request's
// condition values.
func (p *Principal) HasPolicy() bool {
	return p.hasPolicyThat(func(policy *Policy) bool { return policy != nil })
}

func (p *Principal) hasPolicyThat(is func(*Policy) bool) bool {
	has := func(r Rights) bool {
		return slices.ContainsFunc(r.Policies, func(n NamedPolicy) bool { return is(n.Policy) })
	}
	return is(p.Policy) || slices.ContainsFunc(p.rights(), has) || slices.ContainsFunc(p.limits(), has)
}

// MayDo reports whether p's own permissions could allow the action on any resource. A grant qualifies if it has at
// least one of verbs.
func (p *Principal) MayDo(a Action, verbs Verbs) bool {
	return p.Grants.AllowSomewhere(verbs) || p.Policy.MayAllow(p, a) || slices.ContainsFunc(p.rights(), func(r Rights) bool { return r.mayAllow(p, a) })
}

// LimitsMayAllow reports whether each of p's permission boundaries could allow the action on some resource.
func (p *Principal) LimitsMayAllow(a Action) bool {
	return !slices.ContainsFunc(p.limits(), func(r Rights) bool { return !r.mayAllow(p, a) })
}

func (r *Rights) mayAllow(p *Principal, a Action) bool {
	return slices.ContainsFunc(r.Grants, func(g Grant) bool { return g.Verbs&a.Verbs()&^OfCluster != 0 }) ||
		slices.ContainsFunc(r.Policies, func(n NamedPolicy) bool { return n.Policy.MayAllow(p, a) })
}

// keyID returns the access key id by which policies identify p, or "" for a user or role.
func (p *Principal) keyID() string {
	switch {
	case p.IsUserOrRole():
		return ""
	case p.Actor != nil:
		return p.Actor.Key
	}
	return p.Key
}

// userName returns aws:username. A role has none.
func (p *Principal) userName() string {
	if p.IsUserOrRole() {
		return p.Actor.User
	}
	return p.keyID()
}

// UserID returns aws:userid: the id of a key or a user, or ROLE-ID:SESSION.
func (p *Principal) UserID() string {
	switch {
	case !p.IsUserOrRole():
		return p.keyID()
	case p.Actor.Role != "":
		return p.Actor.ID + ":" + p.Actor.Session
	}
	return p.Actor.ID
}

// ARN returns p's ARN as GetCallerIdentity reports it, with the account number of p's tenant. It is empty if p has no
// access key.
func (p *Principal) ARN() string {
	if p.Actor != nil && p.Actor.Role != "" {
		return stsPrefix + AccountOf(p.Owner) + assumedRole + p.Actor.Role + "/" + p.Actor.Session
	}
	return p.arnIn(AccountOf(p.Owner))
}

const assumedRole = ":assumed-role/"

// arnIn returns the value of aws:PrincipalArn. account is the name or account number of p's tenant.
func (p *Principal) arnIn(account string) string {
	switch a := p.Actor; {
	case p.IsUserOrRole() && a.Role != "":
		return ARN{account, KindRole, a.Path, a.Role}.String()
	case p.IsUserOrRole():
		return ARN{account, KindUser, a.Path, a.User}.String()
	case p.keyID() == "":
		return ""
	}
	return ARN{Account: account, Kind: KindUser, Name: p.keyID()}.String()
}

// isNamedBy reports whether n, from a statement that allows or denies, names p itself and not just its owner.
func (p *Principal) isNamedBy(n principalName, denies bool) bool {
	isOwner, a := isAccountOf(n.owner, p.Owner), p.Actor
	isKey := func(id string) bool { return id != "" && n.key == id && (isOwner || !n.both) }
	switch {
	case !p.IsUserOrRole():
		return isKey(p.keyID())
	case a.Role != "":
		return isOwner && strings.EqualFold(n.role, a.Role) && (n.session == "" || n.session == a.Session)
	}
	// Tenants choose their own user names, so only an ARN that includes the tenant identifies a user. The ARN's path is
	// ignored.
	return isOwner && n.both && strings.EqualFold(n.key[strings.LastIndexByte(n.key, '/')+1:], a.User) || denies && isKey(a.Key)
}
