package access

import "slices"

// Gains reports whether a key, a user or a role that arrives from elsewhere may be able to do something in a bucket that
// it could not do before. before is nil for a new one. It compares rights as Fork.Opens does, but for all actions, and
// reports true if they cannot be compared. It ignores what the bucket gives or denies to everybody.
func Gains(before, after *Principal, bucket string, rules *Bucket) bool {
	isNewly := func(holds func(*Principal) bool) bool { return holds(after) && (before == nil || !holds(before)) }
	if isNewly(rules.Policy.Admits) || isNewly(func(p *Principal) bool { return p.ManagesIdentities(rules.Owner) }) {
		return true
	}
	// What a bucket shares with another owner holds within the rights that a key has in the buckets of that owner.
	owned := &Bucket{Owner: rules.Owner}
	if rules.Policy.admits(after, true) || slices.ContainsFunc(rules.ACL, func(e ACLEntry) bool { return e.Grantee == after.Owner }) {
		owned.Owner = after.Owner
	}
	f := &Fork{Source: bucket, Target: bucket, SourceRules: owned, TargetRules: owned}
	return slices.ContainsFunc(Actions(), func(a Action) bool {
		if actions[a].on == onCluster || a == CreateBucket {
			return false
		}
		target := f.reachInTarget(after, a, a)
		if target == nil || before == nil {
			return target != nil
		}
		return !f.sourceAllows(before, a, target) || !f.keepsDenies(before, a, target)
	})
}

// Admits reports whether an Allow of a bucket policy names this very key, user or role.
func (p *Policy) Admits(who *Principal) bool { return p.admits(who, false) }

func (p *Policy) admits(who *Principal, byOwner bool) bool {
	return p.allowsNamed(func(n principalName) bool { return who.isNamedBy(n, false) || byOwner && n.isOwnerOf(who) })
}

// AdmitsOwner reports whether an Allow of a bucket policy names an owner, or a user, role or key by that owner.
func (p *Policy) AdmitsOwner(owner string) bool {
	return p.allowsNamed(func(n principalName) bool { return isAccountOf(n.owner, owner) })
}

func (p *Policy) allowsNamed(is func(principalName) bool) bool {
	return slices.ContainsFunc(p.all(), func(s Statement) bool { return !s.Denies && slices.ContainsFunc(s.principals, is) })
}
