package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A background job is canceled when a permission that authorized it may have been removed. The state machine evaluates
// no policies, so the proposer flags a change that only adds permissions, with the metadata version at which it checked
// this (Command.KeepsRightsAt). The flag is honoured unless one of the compared records has changed since. Without the
// flag, every permission change counts as a removal.

// ChangesRights reports whether the command c may change permissions, so that MarkKeptRights must examine it.
func ChangesRights(c *record.Command) bool {
	return c.GetPutIdentity() != nil || c.GetSignIn() != nil || c.GetImportKey().GetIfVersion() != nil || len(c.GetUpdateBucket().GetChange().GetSettings()) > 0
}

// MarkKeptRights flags a valid command as removing no permission in the state r, if that is certain.
func MarkKeptRights(r Reader, c *record.Command) error {
	cluster, err := ClusterRow(r)
	if c.KeepsRightsAt = nil; err != nil || cluster.GetSettings().GetFeatureLevel() < 5 {
		return err
	}
	a, keeps := readingApplier(r, cluster), false
	switch body := c.Body.(type) {
	case *record.Command_PutIdentity:
		old := a.loadIdentity(body.PutIdentity.Identity.Id)
		a.nowUnixMs = c.NowUnixMs
		next, refusal := a.draftIdentity(body.PutIdentity, old)
		keeps = refusal == nil && a.identityKeepsRights(old.Identity, next.Identity)
	case *record.Command_SignIn:
		q := body.SignIn
		if old := a.loadIdentity(a.indexedID(keyBySubject(q.ProviderId, q.Subject))).Identity; old != nil {
			next := proto.CloneOf(old)
			next.Account.ClaimedGroups = a.keepMirrored(q.ProviderId, q.ClaimedGroups)
			keeps = !proto.Equal(old, next) && a.identityKeepsRights(old, next)
		}
	case *record.Command_ImportKey:
		keeps = a.keyKeepsRights(body.ImportKey)
	case *record.Command_UpdateBucket:
		keeps = a.bucketKeepsRights(body.UpdateBucket)
	}
	if keeps {
		c.KeepsRightsAt = VersionToPB(PresentVersion(cluster))
	}
	return a.err
}

func (a *applier) identityKeepsRights(old, next *pb.Identity) bool {
	if old == nil { // People may have claimed the group of a new mirror already.
		return next.Mirror == nil || a.sumRights(next).Includes(access.Rights{})
	}
	trustOf := func(x *pb.Identity) access.Rights { return rightsOfDocument(access.ParseTrustPolicy, x.TrustPolicy) }
	// A background job detects earlier permission removals by following the identity's references to groups and
	// policies, so all of those references must remain.
	return old.Name == next.Name && old.Path == next.Path && (old.Disabled || !next.Disabled) && isSameAccount(old.Account, next.Account) &&
		proto.Equal(old.Mirror, next.Mirror) && proto.Equal(old.Provider, next.Provider) && isSubset(a.sourcesOfRights(old), a.sourcesOfRights(next)) &&
		trustOf(next).Includes(trustOf(old)) && a.sumRights(next).Includes(a.sumRights(old))
}

// sumRights returns the rights of x with those of its policies and groups.
func (a *applier) sumRights(x *pb.Identity) access.Rights {
	sum := access.Rights{Grants: GrantsFromPB(x.GetGrants())}
	documents := []string{identities.Document(x)}
	for _, inline := range x.GetInlinePolicies() {
		documents = append(documents, inline.Document)
	}
	for _, id := range x.GetAttachedIds() {
		document, isBuiltin := access.BuiltinPolicy(id)
		if !isBuiltin {
			document = identities.Document(a.loadIdentity(id).Identity)
		}
		documents = append(documents, document)
	}
	for _, document := range documents {
		sum.Policies = append(sum.Policies, rightsOfDocument(access.ParseKeyPolicy, document).Policies...)
	}
	groups, err := AllGroupsOf(a, Identity{Identity: x})
	a.noteError(err)
	for _, group := range groups {
		more := a.sumRights(group.Identity)
		sum.Grants, sum.Policies = append(sum.Grants, more.Grants...), append(sum.Policies, more.Policies...)
	}
	if x.GetDisabled() {
		return sum.Denials()
	}
	return sum
}

func rightsOfDocument(parse func([]byte) (*access.Policy, error), document string) access.Rights {
	if document == "" {
		return access.Rights{}
	}
	policy, err := parse([]byte(document))
	if err != nil {
		policy = access.DenyAll()
	}
	return rightsOfPolicy(policy)
}

func rightsOfPolicy(p *access.Policy) access.Rights {
	return access.Rights{Policies: []access.NamedPolicy{{Policy: p}}}
}

func (a *applier) keyKeepsRights(q *record.ImportKey) bool {
	old := &record.Key{}
	switch {
	case !a.load(keyClientKey(q.Id), old) || q.Owner != old.Owner || len(q.Sealed) > 0 || q.Inactive:
		return false
	case old.UserId != "" && len(q.Grants) == 0 && q.Policy == "": // no limit is left
		return true
	case old.UserId != "" && len(old.Grants) == 0 && old.Policy == "": // its first limit
		return false
	}
	before, after := rightsOfDocument(access.ParseKeyPolicy, old.Policy), rightsOfDocument(access.ParseKeyPolicy, q.Policy)
	before.Grants, after.Grants = a.readGrants(old.Grants), a.readGrants(q.Grants)
	return after.Includes(before)
}

func (a *applier) bucketKeepsRights(q *pb.BucketUpdateRequest) bool {
	row := a.bucketRow(q.Bucket)
	before, err := AccessRules(a, q.Bucket, row)
	if a.noteError(err); err != nil || q.Change.Owner != nil {
		return false
	}
	after := *before
	for _, s := range q.Change.Settings {
		// Until a bucket's settings are migrated (adoption), its row has only some of its access rules.
		isKnown := s.Kind == pb.SettingKind_SETTING_KIND_POLICY || IsCreated(row) && s.Kind != kindStandby
		if findSettingKind(s.Kind).decidesAccess && (!isKnown || SetAccessRule(&after, q.Bucket, s) != nil) {
			return false
		}
	}
	shutsOut := func(b *access.Bucket) bool { return b.RestrictPublicBuckets && b.Policy.IsPublic() }
	return before.Ownership == after.Ownership && isSubset(before.ACL, after.ACL) && (before.IgnorePublicACLs || !after.IgnorePublicACLs) &&
		(before.BlockPublicACLs || !after.BlockPublicACLs) && (shutsOut(before) || !shutsOut(&after)) &&
		rightsOfPolicy(after.Policy).Includes(rightsOfPolicy(before.Policy))
}

func isSubset[T comparable](some, all []T) bool {
	return !slices.ContainsFunc(some, func(item T) bool { return !slices.Contains(all, item) })
}

// keepsRights reports whether the proposer has flagged the command as removing no permission, and none of the given row
// versions is newer than the proposer's check.
func (a *applier) keepsRights(read ...*pb.Version) bool {
	at := a.asked.keepsRightsAt
	return at != nil && !slices.ContainsFunc(read, func(v *pb.Version) bool { return VersionFromPB(at).Less(VersionFromPB(v)) })
}

// onlyGains reports whether changing an identity from old to next is known to remove no permission. old is nil for a
// new identity.
func (a *applier) onlyGains(old, next *pb.Identity) bool {
	// The jobs of a deleted identity must be canceled, even if its id is reused first.
	if !a.keepsRights(old.GetVersion()) || old == nil && CheckNotRevoked(a, identities.StandbyID(next.Id)) != nil {
		return false
	}
	return !a.anySourceOfRights(a.sourcesOfRights(next), func(x *pb.Identity) bool { return !a.keepsRights(x.GetCreated(), x.GetRightsChanged()) })
}

// lastLossInBucket returns the metadata version of the bucket's last change that may have removed a permission. It is
// never nil.
func lastLossInBucket(row *record.Bucket) *pb.Version {
	return cmp.Or(row.RightsKeptSince, row.AccessChanged, &pb.Version{})
}

// lastLossOfKey returns the metadata version of an access key's last change that may have removed a permission from its
// STS sessions.
func lastLossOfKey(row *record.Key) *pb.Version { return cmp.Or(row.RightsKeptSince, row.Version) }
