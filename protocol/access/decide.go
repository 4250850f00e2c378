package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// Principal is who sends a request. The zero Principal is anonymous.
type Principal struct {
	// Key is the id of the key or of the temporary credentials; empty for a client that has only a certificate.
	Key string
	// Owner is the tenant that the access key belongs to. It is empty only for an anonymous request.
	Owner  string
	Grants Grants
	Policy *Policy
	// Bindings are those of a key without a user, also in its sessions.
	Bindings *Bindings
	// Facts are the condition values of the connection, and of the S3 request that a gateway serves. They override
	// those of a Request.
	Facts Facts
	// Actor describes the IAM user, role or STS session, and is nil for a standalone access key. If it is set, Policy
	// is nil and Grants is empty, except that a console session may have the admin grant.
	Actor *Actor
}

// IsAnonymous reports whether nobody has signed the request.
func (p *Principal) IsAnonymous() bool { return p.Owner == "" }

// IsOperator reports whether p has the admin grant and no permission boundary.
func (p *Principal) IsOperator() bool { return p.Grants.AllowSomewhere(Admin) && !p.IsLimited() }

// IsGateway reports whether p has the gateway or admin grant, and no permission boundary.
func (p *Principal) IsGateway() bool { return p.Grants.AllowSomewhere(Gateway) && !p.IsLimited() }

// Request is one action on one resource.
type Request struct {
	Action Action
	// Bucket is empty for the list of buckets.
	Bucket string
	// Name is that of an object, or the prefix of a listing.
	Name string
	// VersionID is set if the request names a version. GetObject then counts as GetObjectVersion, and so on.
	VersionID string
	// IsPrefix makes the request one about every object whose name begins with Name.
	IsPrefix bool
	// IsAnyName asks whether the action may be allowed on some object of the bucket. Name must be empty. Each rule is
	// evaluated separately, so only a refusal is certain.
	IsAnyName bool
	// UnlessDenied allows the request unless a Deny matches. It is for an action that accompanies another, such as
	// tagging in a put.
	UnlessDenied bool
	// AsInMinIO leaves out the rules that allow nothing in MinIO: ACLs, a bucket policy's Allow for everybody if the
	// caller is a user, actions that an Allow only implies, and the default for ListAllMyBuckets.
	AsInMinIO bool
	// OmitsPrefix makes the condition key s3:prefix missing. Otherwise a listing without a prefix has the empty one.
	OmitsPrefix bool
	Facts       Facts
}

// Bucket has the settings of a bucket that affect authorization.
type Bucket struct {
	Owner string
	// PreviousOwners have handed the bucket over. The ACLs of its objects may still have their entries as owners.
	PreviousOwners []string
	Policy         *Policy
	ACL            []ACLEntry
	// Ownership is one of the values of S3's object ownership, or empty.
	Ownership string
	// IsVersioned is set once versioning was enabled.
	IsVersioned bool
	// IsStandby is set while the bucket is a replication target. Object ACLs and object ownership then grant no access.
	IsStandby bool
	// The four settings of S3 Block Public Access. Decide uses the last two; the first two reject new public ACLs and
	// policies.
	BlockPublicACLs, BlockPublicPolicy, IgnorePublicACLs, RestrictPublicBuckets bool
}

// ActionOf returns the action by which q is decided in b, which may be nil. Without versioning, the only version is the object itself.
func (b *Bucket) ActionOf(q Request) Action {
	if versioned := actions[q.Action].versioned; q.VersionID != "" && versioned != 0 && b != nil && b.IsVersioned {
		return versioned
	}
	return q.Action
}

// Object has the attributes of an object that affect authorization.
type Object struct {
	// Owner is empty if the bucket's owner also owns the object.
	Owner string
	ACL   []ACLEntry
	Tags  Facts
}

// ACLEntry gives a permission to an owner, to protocol.Everybody or to protocol.AnyKey.
type ACLEntry struct{ Grantee, Permission string }

// IsPublic reports whether the entry grants access to everybody or to all authenticated clients.
func (e ACLEntry) IsPublic() bool {
	return e.Grantee == protocol.Everybody || e.Grantee == protocol.AnyKey
}

const (
	aclRead     = protocol.PermissionRead
	aclWrite    = protocol.PermissionWrite
	aclReadACL  = protocol.PermissionReadACL
	aclWriteACL = protocol.PermissionWriteACL
	// aclOwner is the permission that only an object's owner has. No ACL can grant it.
	aclOwner = "owner"
)

// Source is the kind of rule that allowed or denied a request.
type Source uint8

// The kinds of rules that can decide a request. The first three always deny it.
const (
	// ByNothing: no rule allows the request.
	ByNothing Source = iota
	// ByOtherOwner: the key's own rights would allow it, but not in a bucket of another owner.
	ByOtherOwner
	// ByPublicAccessBlock: a public policy or ACL would allow the request, but Block Public Access overrides it.
	ByPublicAccessBlock
	// ByDefault: the request needs no Allow.
	ByDefault
	ByGrant
	ByKeyPolicy
	ByBucketPolicy
	ByBucketACL
	ByObjectACL
	ByObjectOwner
	// ByPolicy: an identity policy or permission boundary of the user, role or STS session decided the request.
	ByPolicy
	// ByLimit: a rule would allow the request, but a permission boundary does not.
	ByLimit
	// ByOwnRights: the bucket's or role's rules would allow the request, but the caller's own permissions do not.
	ByOwnRights
	// ByTrustPolicy: a role's trust policy decided the request. Decision.Statement is nil if no statement matched.
	ByTrustPolicy
	// ByGateway: a public ACL would allow the request, but its gateway allows no public access.
	ByGateway
)

// FactOfPrivateGateway comes with the requests of a gateway that allows no public access. No policy can name it.
var FactOfPrivateGateway = Fact{Key: "ashlar:private", Value: "true"}

// Decision says whether a request is allowed, and why.
type Decision struct {
	Allowed bool
	By      Source
	// One of these is set if By is a policy, a grant or an ACL.
	Statement *Statement
	Grant     Grant
	Entry     ACLEntry
	// Of names the holder of the permissions or permission boundary that decided, such as a group. Policy names the
	// deciding policy, if any.
	Of, Policy string
	// namesake is the bucket, with ByOtherOwner, if the key's rights name it but are bound to another owner.
	namesake string
}

// String gives the reason, such as "the grant read:docs allows it".
func (d Decision) String() string {
	effect := "denies it"
	if d.Allowed {
		effect = "allows it"
	}
	entry := d.Entry.Permission + " for " + d.Entry.Grantee[strings.LastIndexByte(d.Entry.Grantee, '/')+1:]
	switch d.By {
	case ByOtherOwner:
		if d.namesake != "" {
			return "the bucket has got its owner after the key got its rights for that name; an operator can share it with `ashlar key set KEY --rebind " + d.namesake + "`"
		}
		return "the bucket has another owner, and neither its policy nor an ACL allows it"
	case ByPublicAccessBlock:
		return "the public access block of the bucket turns off the rule that would allow it"
	case ByGateway:
		return "only a public ACL allows it, and the gateway has no --allow-public"
	case ByDefault:
		return "it needs no grant, and no policy denies it"
	case ByGrant:
		if d.Of != "" {
			return fmt.Sprintf("the grant %s of %s %s", d.Grant, d.Of, effect)
		}
		return fmt.Sprintf("the grant %s %s", d.Grant, effect)
	case ByPolicy:
		if d.Policy != "" {
			return fmt.Sprintf("%s of the policy %s of %s %s", d.Statement, protocol.Quote(d.Policy), d.Of, effect)
		}
		return fmt.Sprintf("%s of the policy of %s %s", d.Statement, d.Of, effect)
	case ByLimit:
		return fmt.Sprintf("it is beyond the limit of %s", d.Of)
	case ByOwnRights:
		return "the caller's own rights must allow it too, and do not"
	case ByTrustPolicy:
		if d.Statement == nil {
			return "no statement of the role's trust policy allows it"
		}
		return fmt.Sprintf("%s of the role's trust policy %s", d.Statement, effect)
	case ByKeyPolicy:
		return fmt.Sprintf("%s of the key's policy %s", d.Statement, effect)
	case ByBucketPolicy:
		if d.Statement.isOfSource {
			return fmt.Sprintf("%s of the policy of this replica's source %s", d.Statement, effect)
		}
		return fmt.Sprintf("%s of the bucket's policy %s", d.Statement, effect)
	case ByBucketACL:
		return fmt.Sprintf("the entry %s of the bucket's ACL %s", entry, effect)
	case ByObjectACL:
		return fmt.Sprintf("the entry %s of the object's ACL %s", entry, effect)
	case ByObjectOwner:
		return "the object belongs to the key's owner"
	}
	return "no grant, policy or ACL allows it"
}

// NeedsObject reports whether the decision about q may depend on the object. If not, Decide takes nil for it.
func NeedsObject(p *Principal, q Request, b *Bucket) bool {
	a := b.ActionOf(q)
	if !a.IsOnObject() || q.IsPrefix || q.IsAnyName {
		return false
	}
	return p.Owner != b.Owner && actions[a].objectACL != "" && !p.IsOperator() || b.Policy.asksForTags(a) ||
		p.hasPolicyThat(func(policy *Policy) bool { return policy.asksForTags(a) })
}

// Decide says whether p may do q in the bucket b. o is nil if the object does not exist. The package comment has
// the rules.
func Decide(p *Principal, q Request, b *Bucket, o *Object) Decision {
	q.Action = b.ActionOf(q)
	e := evaluation{p: p, q: q, b: b, o: o}
	if d, denies := e.findOwnDeny(); denies {
		return d
	}
	if s := e.findDeny(b.Policy); s != nil {
		return Decision{By: ByBucketPolicy, Statement: s}
	}
	if q.UnlessDenied || q.Action == Connect || q.Action == ListAllMyBuckets && !p.IsAnonymous() && !q.AsInMinIO {
		return Decision{Allowed: true, By: ByDefault}
	}
	return e.applyLimits(e.findAllow())
}

// findAllow evaluates a request that no Deny matches. It ignores permission boundaries.
func (e *evaluation) findAllow() Decision {
	p := e.p
	own, reaches := e.decideByOwnRights()
	if own.Allowed {
		return own
	}
	// A bucket's grant to an owner or a group applies to a key only within the key's own rights. Otherwise the usual
	// ACL, with full control for the bucket's owner, would lift the restrictions of all that owner's keys.
	reaches = reaches || p.IsAnonymous()
	isShutOut := e.isExemptByName()
	d := e.decideByBucketPolicy(reaches, isShutOut)
	if !d.Allowed && reaches {
		if byACL := e.decideByACLs(isShutOut); byACL.By != ByNothing {
			d = byACL
		}
	}
	switch {
	case d.By == ByNothing:
		if own.By == ByOtherOwner && p.namesNamesake(e.q.Bucket, e.b.Owner) {
			own.namesake = e.q.Bucket
		}
		return own
	case d.Allowed && !reaches && e.isGuest():
		return Decision{By: ByOwnRights}
	}
	return d
}

// evaluation is one call of Decide.
type evaluation struct {
	p *Principal
	q Request
	b *Bucket
	o *Object
	// role is set if the request is to assume it, and web if that is with a JWT. isSelf marks a session with p's own rights.
	role   *Role
	web    *WebIdentity
	isSelf bool
	// hidesLocalNames makes condition keys with tenant-chosen values, such as aws:username, evaluate as missing.
	hidesLocalNames bool
	// forwardedFor, if set, is the value of aws:SourceIp.
	forwardedFor string
}

// isGuest reports whether a user or a role accesses a resource of another owner.
func (e *evaluation) isGuest() bool { return e.p.IsUserOrRole() && e.p.Owner != e.b.Owner }

// isExemptByName reports whether another tenant's user or role escapes a Deny with Principal "*" only because of a name
// that its own tenant chose, such as aws:username. Such a caller gets none of the bucket's public permissions.
func (e *evaluation) isExemptByName() bool {
	if !e.isGuest() {
		return false
	}
	nameless := *e
	nameless.hidesLocalNames = true
	for i := range e.b.Policy.all() {
		if s := &e.b.Policy.statements[i]; s.Denies && s.usesLocalNames && s.isForEverybody() && nameless.matches(s) {
			return true
		}
	}
	return false
}

// findOwnDeny looks for a matching Deny in all of the caller's policies, including its permission boundaries.
func (e *evaluation) findOwnDeny() (d Decision, denies bool) {
	if s := e.findDeny(e.p.Policy); s != nil {
		return Decision{By: ByKeyPolicy, Statement: s}, true
	}
	for _, list := range [...][]Rights{e.p.rights(), e.p.limits()} {
		for i := range list {
			for _, named := range list[i].Policies {
				if s := e.findDeny(named.Policy); s != nil {
					return list[i].decideBy(named, s), true
				}
			}
		}
	}
	return d, false
}

// decideBy returns the decision of a statement in one of r's policies.
func (r *Rights) decideBy(named NamedPolicy, s *Statement) Decision {
	if r.Of == "" {
		return Decision{Allowed: !s.Denies, By: ByKeyPolicy, Statement: s}
	}
	return Decision{Allowed: !s.Denies, By: ByPolicy, Statement: s, Of: r.Of, Policy: named.Name}
}

// applyLimits returns d, or a denial if d allows a request that a permission boundary does not.
func (e *evaluation) applyLimits(d Decision) Decision {
	limits := e.p.limits()
	for i := 0; d.Allowed && i < len(limits); i++ {
		if _, reaches := e.decideByRights(limits[i:i+1], everywhere, OfCluster); !reaches {
			return Decision{By: ByLimit, Of: limits[i].Of}
		}
	}
	return d
}

func (e *evaluation) findDeny(policy *Policy) *Statement {
	if policy == nil {
		return nil
	}
	if a := e.q.Action; a.readsSettings() && e.p.IsGateway() || (a == PutBucketPolicy || a == DeleteBucketPolicy) && e.p.IsOperator() {
		return nil // nobody can lock operators out
	}
	for i := range policy.statements {
		if s := &policy.statements[i]; s.Denies && s.isFor(e.p, true) && e.matches(s) {
			return s
		}
	}
	return nil
}

// extent says which of a caller's own permissions apply in a bucket.
type extent uint8

const (
	nowhere extent = iota
	// ifNamed means only the rights that name the bucket explicitly.
	ifNamed
	everywhere
)

// extentIn returns which of p's permissions apply in a bucket that belongs to this tenant.
func (p *Principal) extentIn(bucket, owner string) extent {
	switch {
	case p.Owner == owner:
		return everywhere
	case p.IsUserOrRole(), !p.isBoundTo(bucket, owner):
		return nowhere
	}
	return ifNamed
}

// decideByOwnRights evaluates the caller's grants and policies. reaches reports whether they would allow the request if
// the bucket belonged to the caller's tenant.
func (e *evaluation) decideByOwnRights() (d Decision, reaches bool) {
	holds, policy := e.p.extentIn(e.q.Bucket, e.b.Owner), e.p.Policy
	if e.q.Bucket == "" {
		holds = everywhere
	}
	isOfGateways := e.q.Bucket == protocol.GatewayBucket
	if isOfGateways && (e.p.Key != "" || policy != nil) {
		// The gateways' internal bucket has the uploads of all owners, so a key reaches it only through a grant that names it.
		holds, policy = ifNamed, nil
	}
	d, reaches = e.decideByRights([]Rights{{Grants: e.p.Grants, Policies: []NamedPolicy{{Policy: policy}}}}, holds, 0)
	if d.Allowed || e.p.Actor == nil || isOfGateways {
		return d, reaches
	}
	return e.decideByRights(e.p.Actor.Rights, holds, OfCluster)
}

// decideByRights evaluates the given grants and policies, with the same results as decideByOwnRights. It skips grants
// that have any of the ignored permissions.
func (e *evaluation) decideByRights(list []Rights, holds extent, ignored Verbs) (d Decision, reaches bool) {
	var pool Grants
	for i := 0; actions[e.q.Action].with != 0 && i < len(list); i++ {
		pool = append(pool, list[i].Grants...)
	}
	for i := range list {
		r := &list[i]
		for _, g := range r.Grants {
			if g.Verbs&ignored != 0 || !pool.allowBy(g, e.q, true) {
				continue
			}
			if reaches = true; holds == everywhere || g.Verbs&OfCluster != 0 || holds == ifNamed && g.Bucket != "" && pool.allowBy(g, e.q, false) {
				return Decision{Allowed: true, By: ByGrant, Grant: g, Of: r.Of}, true
			}
		}
		for _, named := range r.Policies {
			for j := range named.Policy.all() {
				if s := &named.Policy.statements[j]; !s.Denies && e.matches(s) {
					if reaches = true; holds == everywhere || holds == ifNamed && e.namesBucket(s) {
						return r.decideBy(named, s), true
					}
				}
			}
		}
	}
	if reaches {
		d.By = ByOtherOwner
	}
	return d, reaches
}

// allowBy reports whether g, a member of gs, allows q. If the action needs other permissions in addition to Write, they
// may come from other grants in gs, but from all-bucket grants only if byWildcard is set.
func (gs Grants) allowBy(g Grant, q Request, byWildcard bool) bool {
	a := actions[q.Action]
	if allows := g.allowsRequest(q); !allows || a.with == 0 || g.Verbs&a.verbs != Write {
		return allows
	}
	var has Verbs
	for _, other := range gs {
		if (other.Bucket == q.Bucket || byWildcard && other.Bucket == "") &&
			(other.Prefix == "" || a.on == onObject && other.hasNamesOf(q)) {
			has |= other.Verbs
		}
	}
	return has&a.with == a.with
}

// allowsRequest reports whether the grant allows q, whoever owns the bucket.
func (g Grant) allowsRequest(q Request) bool {
	a := actions[q.Action]
	switch {
	case g.Verbs == Admin:
		return true
	case g.Verbs == Gateway:
		return q.Bucket == protocol.GatewayBucket && q.Action != Operate || q.Action.readsSettings()
	case g.Verbs == Replicate && q.Bucket == protocol.GatewayBucket:
		return a.verbs&Read != 0 && a.on == onObject && strings.HasPrefix(q.Name, protocol.PartTablePrefix)
	case g.Verbs == Replicate:
		return a.verbs&(Read|List) != 0 && q.Bucket != protocol.BackupBucket
	case g.Verbs&a.verbs == 0 || g.Bucket != "" && g.Bucket != q.Bucket:
		return false
	case a.on == onBucket:
		return g.Prefix == "" || a.verbs == anyVerb
	}
	return g.hasNamesOf(q)
}

// Allows reports whether one of the grants allows q, whoever owns the bucket b.
func (gs Grants) Allows(q Request, b *Bucket) bool {
	q.Action = b.ActionOf(q)
	return q.UnlessDenied || q.Action.Verbs() == 0 || slices.ContainsFunc(gs, func(g Grant) bool { return gs.allowBy(g, q, true) })
}

// decideByBucketPolicy looks for a matching Allow in the bucket policy. If isShutOut is set, it skips statements with
// Principal "*".
func (e *evaluation) decideByBucketPolicy(reaches, isShutOut bool) Decision {
	for i := range e.b.Policy.all() {
		s := &e.b.Policy.statements[i]
		// Every tenant can have a user named ann. An Allow with Principal "*" that tests this name applies only to the
		// bucket owner's user.
		isForOwn := (isShutOut || s.usesLocalNames && e.isGuest()) && s.isForEverybody()
		isForAnonymous := e.q.AsInMinIO && e.p.IsUserOrRole() && s.isForEverybody()
		if !s.Denies && !isForOwn && !isForAnonymous && s.isFor(e.p, reaches) && e.matches(s) {
			if e.b.RestrictPublicBuckets && e.p.Owner != e.b.Owner && e.b.Policy.IsPublic() {
				return Decision{By: ByPublicAccessBlock}
			}
			return Decision{Allowed: true, By: ByBucketPolicy, Statement: s}
		}
	}
	return Decision{}
}

func (e *evaluation) decideByACLs(isShutOut bool) (d Decision) {
	a := actions[e.q.Action]
	list, permission, by := e.b.ACL, a.bucketACL, ByBucketACL
	switch {
	case e.b.Ownership == protocol.BucketOwnerEnforced, e.b.IsStandby && a.objectACL != "":
		return d
	case a.objectACL != "" && e.o != nil:
		if e.o.Owner != "" && e.o.Owner == e.p.Owner {
			return Decision{Allowed: true, By: ByObjectOwner}
		}
		list, permission, by = e.o.ACL, a.objectACL, ByObjectACL
	}
	if permission == "" || permission == aclOwner || e.q.AsInMinIO {
		return d
	}
	for _, entry := range list {
		isFor := entry.Grantee == protocol.Everybody || !e.p.IsAnonymous() && (entry.Grantee == protocol.AnyKey || entry.Grantee == e.p.Owner)
		switch {
		case !isFor || entry.Permission != permission && entry.Permission != protocol.PermissionAll, isShutOut && entry.IsPublic():
		case by == ByObjectACL && e.b.wasOwnersEntry(entry):
		case entry.IsPublic() && e.b.IgnorePublicACLs:
			d.By = ByPublicAccessBlock
		case entry.IsPublic() && slices.Contains(e.p.Facts, FactOfPrivateGateway):
			d.By = ByGateway
		default:
			return Decision{Allowed: true, By: by, Entry: entry}
		}
	}
	return d
}

// wasOwnersEntry reports whether an object's ACL has this entry because its grantee has owned the bucket.
func (b *Bucket) wasOwnersEntry(entry ACLEntry) bool {
	return entry.Permission == protocol.PermissionAll && slices.Contains(b.PreviousOwners, entry.Grantee)
}

func (s *Statement) isForEverybody() bool { return slices.Contains(s.principals, principalName{}) }

// isFor reports whether the statement's Principal matches p. Naming only p's tenant is a match only if byOwner is set.
func (s *Statement) isFor(p *Principal, byOwner bool) bool {
	if s.isOfSource && p.IsOperator() {
		return false
	}
	return s.principals == nil || slices.ContainsFunc(s.principals, func(n principalName) bool {
		return n == principalName{} || byOwner && n.isOwnerOf(p) || p.isNamedBy(n, s.Denies)
	})
}

// matches reports whether the statement is about the request: an Allow from all of its addresses, and a Deny from any.
func (e *evaluation) matches(s *Statement) bool {
	matches := e.matchesAtAddress(s)
	if !s.usesAddress || matches == s.Denies {
		return matches
	}
	for _, address := range e.p.Facts.Values(KeyForwardedFor) {
		forwarded := *e
		forwarded.forwardedFor = address
		if forwarded.matchesAtAddress(s) != matches {
			return !matches
		}
	}
	return matches
}

// matchesAtAddress is matches for one value of aws:SourceIp. For a prefix, an Allow must hold for all objects,
// and it is enough that a Deny may hold for one. With IsAnyName, it is the reverse.
func (e *evaluation) matchesAtAddress(s *Statement) bool {
	partly := s.Denies != e.q.IsAnyName
	switch {
	case e.role != nil:
		if !e.matchesRole(s) {
			return false
		}
	case !s.actions.has(e.q.Action), e.q.AsInMinIO && !s.Denies && s.implied.has(e.q.Action):
		return false
	case slices.ContainsFunc(s.resources, func(p pattern) bool { return e.matchesResource(p, partly != s.notResources) }) == s.notResources:
		return false
	}
	for i := range s.conditions {
		c := &s.conditions[i]
		isUnknown := (e.q.IsPrefix || e.q.IsAnyName) && variesByObject(c.key)
		if isUnknown && !partly || !isUnknown && !e.holds(c, s.Denies) {
			return false
		}
	}
	return true
}

// matchesResource reports whether p matches the request's resource. For a request on a prefix, p must match every
// object under it; if partly is set, it suffices that p could match one.
func (e *evaluation) matchesResource(p pattern, partly bool) bool {
	p, ok := e.resolve(p)
	switch {
	case !ok:
		return false
	case e.q.Action == ListAllMyBuckets || e.q.Bucket == "":
		return p.matches("")
	case !e.q.Action.IsOnObject():
		return p.matches(e.q.Bucket)
	case !e.q.IsPrefix && !e.q.IsAnyName:
		return p.matches(e.q.Bucket + "/" + e.q.Name)
	case partly:
		return p.overlaps(e.q.Bucket + "/" + e.q.Name)
	}
	return p.covers(e.q.Bucket + "/" + e.q.Name)
}

// namesBucket reports whether an Allow matches by a resource without a wildcard in the bucket's name.
func (e *evaluation) namesBucket(s *Statement) bool {
	return !s.notResources && slices.ContainsFunc(s.resources, func(p pattern) bool {
		resolved, ok := e.resolve(p)
		return ok && resolved.namesBucket() && e.matchesResource(resolved, e.q.IsAnyName)
	})
}

// MayAllow reports whether the policy has an Allow for this principal and action, ignoring resources and conditions.
func (p *Policy) MayAllow(who *Principal, a Action) bool { return p.mentions(who, a, false) }

// MayDeny is MayAllow for a Deny.
func (p *Policy) MayDeny(who *Principal, a Action) bool { return p.mentions(who, a, true) }

func (p *Policy) mentions(who *Principal, a Action, denies bool) bool {
	for i := range p.all() {
		if s := &p.statements[i]; s.Denies == denies && s.actions.has(a) && s.isFor(who, denies) {
			return true
		}
	}
	return false
}
