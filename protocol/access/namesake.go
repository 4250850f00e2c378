package access

import "slices"

// AdmitsByName reports whether a bucket policy or a trust policy favors a user or a role because of its name: an Allow
// names it, or a Deny exempts it. owner is that of the bucket or the role that has the policy.
func (p *Policy) AdmitsByName(owner string, who ARN) bool {
	named, other := who.evaluateIn(owner), who
	other.Name += "~"
	renamed := other.evaluateIn(owner)
	isNamed := func(n principalName) bool {
		n.session = ""
		return named.p.isNamedBy(n, false)
	}
	for i := range p.all() {
		s := &p.statements[i]
		if !s.Denies && slices.ContainsFunc(s.principals, isNamed) {
			return true
		}
		if !s.isFor(named.p, true) {
			continue
		}
		isGuestOfAll := named.isGuest() && s.isForEverybody()
		for j := range s.conditions {
			c := &s.conditions[j]
			testsName := c.key == keyARN || c.key == keyUserName && !isGuestOfAll
			if testsName && named.holds(c, s.Denies) != s.Denies && renamed.holds(c, s.Denies) == s.Denies {
				return true
			}
		}
	}
	return false
}

// evaluateIn returns an evaluation for the user or role a, whose Account is an owner's name, in a bucket of this owner.
func (a ARN) evaluateIn(owner string) *evaluation {
	actor := &Actor{Path: a.Path, User: a.Name}
	if a.Kind == KindRole {
		actor.User, actor.Role = "", a.Name
	}
	return &evaluation{p: &Principal{Owner: a.Account, Actor: actor}, b: &Bucket{Owner: owner}}
}
