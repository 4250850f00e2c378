package state

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// rowsOfIdentity bounds the rows of an identity and its index. A change may replace all of them, and revoke join
// tokens.
const (
	rowsOfIdentity       = 8 + 2*protocol.MaxGroupsOfUser + protocol.MaxAttachedPolicies
	rowsOfIdentityChange = 2*fewRows + 2*rowsOfIdentity + protocol.MaxJoinTokens
)

// putIdentity creates an identity, or replaces the one that has the version IfVersion. It is idempotent: if the
// identity already matches q, nothing changes.
func (a *applier) putIdentity(q *record.PutIdentity) *record.Result {
	asked := q.Identity
	old := a.loadIdentity(asked.Id)
	exists := old.Identity != nil
	switch {
	case !exists && q.IfVersion != nil:
		return a.refuse(protocol.NotFound, "the %s was deleted in the meantime", identities.Title(asked))
	case exists && old.Owner != asked.Owner:
		return a.refuse(protocol.PreconditionFailed, "another owner has an identity with the id %s", asked.Id)
	}
	next, err := a.draftIdentity(q, old)
	switch {
	case err == nil && exists && proto.Equal(next.Identity, old.Identity) &&
		bytes.Equal(next.SealedSecret, old.SealedSecret) && next.DisabledByOwner == old.DisabledByOwner:
		return a.identityResult(old.Id, false)
	case exists && q.IfVersion == nil:
		return a.refuse(protocol.PreconditionFailed, "there is a %s already", identities.Title(old.Identity))
	case exists && VersionFromPB(q.IfVersion) != VersionFromPB(old.Version):
		return a.refuse(protocol.Changed, "the %s was changed in the meantime; try again", identities.Title(old.Identity))
	case err == nil:
		err = cmp.Or(a.guardIdentity(old.Identity, next.Identity), a.guardLimit(old.Identity, next.Identity), a.guardNamesakes(q, old.Identity, next.Identity))
	}
	if err != nil {
		return a.refuseWith(err)
	}
	if exists && q.ReservesOldName {
		a.reserveName(old.Identity)
	}
	a.renameLimit(old.Identity, next.Identity)
	a.commitIdentity(old, next)
	return a.identityResult(next.Id, true)
}

func (a *applier) identityResult(id string, changed bool) *record.Result {
	result := a.success()
	ended := changed && VersionFromPB(a.cluster.KeyEnded) == a.version()
	result.Body = &record.Result_Identity{Identity: &record.IdentityResult{Id: id, Changed: changed, Ended: ended}}
	return result
}

// draftIdentity builds the row that q asks for, keeping the versions and dates of old. It copies field by field, so
// that no unexpected field of the request is stored.
func (a *applier) draftIdentity(q *record.PutIdentity, old Identity) (Identity, error) {
	x := q.Identity
	next := Identity{SealedSecret: old.SealedSecret, endedSubjects: old.endedSubjects, Identity: &pb.Identity{
		Kind: x.Kind, Owner: x.Owner, Name: x.Name, Id: x.Id, Path: x.Path, Description: x.Description, Disabled: x.Disabled,
		TrustPolicy: x.TrustPolicy, MaxSessionSeconds: x.MaxSessionSeconds, DefaultVersion: x.DefaultVersion,
		Version: old.GetVersion(), Created: old.GetCreated(), CreatedUnixMs: old.GetCreatedUnixMs(), ChangedUnixMs: old.GetChangedUnixMs(),
		RightsChanged: old.GetRightsChanged(), SessionsEnded: old.GetSessionsEnded(), LastVersion: old.GetLastVersion(),
	}}
	next.DisabledByOwner = x.Disabled && q.ByOwner && (!old.GetDisabled() || old.DisabledByOwner)
	if q.SealedSecret != nil {
		next.SealedSecret = q.SealedSecret
	}
	for _, t := range x.Tags {
		next.Tags = append(next.Tags, &pb.Meta{Key: t.Key, Value: t.Value})
	}
	for _, g := range x.Grants {
		next.Grants = append(next.Grants, identities.GrantToPB(identities.GrantFromPB(g)))
	}
	for _, p := range x.InlinePolicies {
		next.InlinePolicies = append(next.InlinePolicies, &pb.InlinePolicy{Name: p.Name, Document: p.Document})
	}
	for _, v := range x.PolicyVersions {
		version := &pb.PolicyVersion{Number: v.Number, Document: v.Document, CreatedUnixMs: a.nowUnixMs}
		for _, had := range old.GetPolicyVersions() {
			if had.Number == v.Number && had.Document == v.Document {
				version = had
			}
		}
		next.PolicyVersions, next.LastVersion = append(next.PolicyVersions, version), max(next.LastVersion, v.Number)
	}
	if x.Kind == identities.Limit {
		next.Limit = knownLimitFields(x.Limit)
	}
	if p := x.Provider; p != nil {
		next.Provider = &pb.Provider{
			Issuer: p.Issuer, Audiences: p.Audiences, Ca: p.Ca, JwksUrl: p.JwksUrl, Jwks: p.Jwks, Claims: p.Claims, Thumbprints: p.Thumbprints,
			ClientId: p.ClientId, HasClientSecret: len(next.SealedSecret) > 0, Scopes: p.Scopes,
			GroupsClaim: p.GroupsClaim, NameClaim: p.NameClaim, DisplayName: p.DisplayName,
		}
	}
	return next, a.resolveNames(x, old.GetAccount(), next.Identity)
}

// resolveNames resolves the names that x refers to, and stores their ids in next.
func (a *applier) resolveNames(x *pb.Identity, oldAccount *pb.Account, next *pb.Identity) error {
	for _, name := range x.Attached {
		id := findBuiltinPolicy(name)
		if id == "" {
			policy, err := FindIdentity(a, identities.Policy, x.Owner, name)
			if err != nil {
				return err
			}
			id = policy.Id
		}
		next.AttachedIds = append(next.AttachedIds, id)
	}
	for _, name := range x.Groups {
		group, err := FindIdentity(a, identities.Group, x.Owner, name)
		if err != nil {
			return err
		}
		if group.Mirror != nil {
			return invalidIdentity("the %s mirrors a group of a provider; add the person to that group instead", identities.Title(group.Identity))
		}
		next.GroupIds = append(next.GroupIds, group.Id)
	}
	if x.Mirror == nil && x.Account == nil {
		return nil
	}
	provider, err := FindIdentity(a, identities.Provider, x.Owner, cmp.Or(x.Mirror.GetProvider(), x.Account.GetProvider()))
	if x.Mirror != nil {
		next.Mirror = &pb.Mirror{ProviderId: provider.GetId(), Group: x.Mirror.Group}
	} else {
		next.Account = a.draftAccount(x.Account, oldAccount, provider.GetId())
	}
	return err
}

// findBuiltinPolicy returns the built-in policy of this name, ignoring case, or "".
func findBuiltinPolicy(name string) string {
	for _, builtin := range access.BuiltinPolicies() {
		if strings.EqualFold(builtin, name) {
			return builtin
		}
	}
	return ""
}

// draftAccount builds a user's link to an identity provider account. It ignores the requested groups and sign-in date
// if that date is older than the stored one. So sign-ins can replicate to a second site, and writing back stale data
// cannot undo a sign-in. An equal date is accepted, because a rejected sign-in changes the groups but not the date.
func (a *applier) draftAccount(asked, old *pb.Account, providerID string) *pb.Account {
	at := min(max(asked.SignedInUnixMs, 0), a.nowUnixMs)
	next := &pb.Account{
		ProviderId: providerID, Subject: asked.Subject, ClaimedGroups: slices.Compact(slices.Sorted(slices.Values(asked.ClaimedGroups))),
		SignedInUnixMs: at, SignedInElapsedMs: int64(a.cluster.ElapsedMs) - (a.nowUnixMs - at),
	}
	switch {
	case !isSameAccount(old, next) || at > old.GetSignedInUnixMs():
	case at == old.GetSignedInUnixMs():
		next.SignedInElapsedMs = old.GetSignedInElapsedMs()
	default:
		return old
	}
	return next
}

// guardIdentity refuses a row that conflicts with the existing identities. old is nil for a new one.
func (a *applier) guardIdentity(old, next *pb.Identity) error {
	if next.Name != old.GetName() {
		if err := a.guardIdentityName(next); err != nil {
			return err
		}
	}
	var unique []byte
	var what string
	switch {
	case next.Provider != nil:
		unique, what = keyByIssuer(next.Owner, next.Provider.Issuer), "issuer"
	case next.Mirror != nil:
		unique, what = keyByMirror(next.Mirror.ProviderId, next.Mirror.Group), "mirror"
	case next.Account != nil:
		unique, what = keyBySubject(next.Account.ProviderId, next.Account.Subject), "account"
	}
	if unique != nil {
		if other := a.indexedID(unique); other != "" && other != next.Id {
			return protocol.Errorf(protocol.PreconditionFailed, "the %s has this %s already", identities.Title(a.loadIdentity(other).Identity), what)
		}
	}
	if next.Mirror != nil && a.hasRows(keyOfReferrer(next.Id, "")) {
		return protocol.Errorf(protocol.Conflict, "the %s has members of its own, so it cannot mirror a group; remove them first", identities.Title(next))
	}
	if old != nil {
		return nil
	}
	return a.guardRoomForIdentity(next.Kind, next.Owner)
}

func (a *applier) guardIdentityName(x *pb.Identity) error {
	other := a.indexedID(keyByName(x.Kind, x.Owner, x.Name))
	switch {
	case other != "" && other != x.Id:
		return protocol.Errorf(protocol.PreconditionFailed, "there is a %s already", identities.Title(a.loadIdentity(other).Identity))
	case x.Kind == identities.Policy && findBuiltinPolicy(x.Name) != "":
		return protocol.Errorf(protocol.PreconditionFailed, "the policy %s is built in; choose another name", findBuiltinPolicy(x.Name))
	case x.Kind == identities.User && a.hasPlainKeyLike(x.Name): // their ARN or aws:username would be the same
		return protocol.Errorf(protocol.PreconditionFailed,
			"a key without a user has an id like %s, and policies could not tell the two apart; choose another name", protocol.Quote(x.Name))
	}
	return nil
}

func (a *applier) guardRoomForIdentity(kind pb.IdentityKind, owner string) error {
	switch row := a.loadOwner(owner); {
	case row.Name != owner:
		return protocol.Errorf(protocol.PreconditionFailed, "the owner %s has the same account number as another one; choose another name",
			protocol.Quote(owner))
	case row.Identities >= protocol.MaxIdentitiesOfOwner && kind != identities.Limit: // A tenant must not block its own limit.
		return protocol.Errorf(protocol.LimitExceeded, "the owner %s has %d identities, which is the limit; delete those that nobody uses",
			protocol.Quote(owner), row.Identities)
	case a.cluster.Identities >= protocol.MaxIdentities:
		return protocol.Errorf(protocol.LimitExceeded, "there are %d identities, which is the limit; delete those that nobody uses", a.cluster.Identities)
	}
	return nil
}

// commitIdentity stores next under a new version, and revokes the permissions and STS sessions that the change
// invalidates. old.Identity is nil for a new row.
func (a *applier) commitIdentity(old, next Identity) {
	if old.Identity == nil {
		a.trimTombstones()
	}
	now := VersionToPB(a.takeVersion())
	row := &pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_IDENTITY_CREATED, Identity: identities.Ref(next.Identity)}
	decides := next.Mirror != nil // people may have claimed its group for an earlier mirror
	onlyGains := a.onlyGains(old.Identity, next.Identity)
	if old.Identity == nil {
		if next.Created, next.CreatedUnixMs = now, a.nowUnixMs; !onlyGains {
			next.RightsChanged = now
		}
	} else {
		row.Kind = pb.AuditKind_AUDIT_KIND_IDENTITY_CHANGED
		row.Changed, decides = compareIdentities(old, next)
	}
	row.Changed = append(row.Changed, describeLimitChange(old.GetLimit(), next.Limit)...)
	next.Version, next.ChangedUnixMs = now, a.nowUnixMs
	if decides && onlyGains {
		a.cluster.KeyEnded = now
	} else if decides {
		next.RightsChanged = now
		a.endRights(cmp.Or(old.Identity, next.Identity))
	}
	// Revoke the identity's STS sessions. Otherwise their tokens would become valid again when it is re-enabled, or
	// stay valid after it is linked to another person's account.
	if next.Disabled && !old.GetDisabled() || old.GetAccount() != nil && !isSameAccount(old.Account, next.Account) {
		next.SessionsEnded = now
	}
	if !isSameAccount(old.GetAccount(), next.Account) {
		a.endSubject(old.GetAccount())
	}
	if a.level() >= 6 && old.Identity == nil && next.Account != nil && next.Disabled {
		a.cluster.KeyEnded = now // The person may have sessions of roles.
	}
	a.endReservation(next.Identity)
	a.replaceIdentity(old.Identity, next)
	a.addAuditRow(row)
}

func isSameAccount(x, y *pb.Account) bool {
	return x.GetProviderId() == y.GetProviderId() && x.GetSubject() == y.GetSubject()
}

// compareIdentities lists the parts that differ, for the audit log, and reports whether one of them may affect
// authorization.
func compareIdentities(old, next Identity) (parts []string, decides bool) {
	state := "enabled"
	if next.Disabled {
		state = "disabled"
	}
	for _, part := range []struct {
		name          string
		same, decides bool
	}{
		{"name", old.Name == next.Name, true},
		{"path", old.Path == next.Path, true},
		{"description", old.Description == next.Description, false},
		{"tags", equalMessages(old.Tags, next.Tags), false},
		{state, old.Disabled == next.Disabled && old.DisabledByOwner == next.DisabledByOwner, true},
		{"grants", equalMessages(old.Grants, next.Grants), true},
		{"inline policies", equalMessages(old.InlinePolicies, next.InlinePolicies), true},
		{"attached policies", slices.Equal(old.AttachedIds, next.AttachedIds), true},
		{"groups", slices.Equal(old.GroupIds, next.GroupIds), true},
		{"account", isSameAccount(old.Account, next.Account), true},
		{"mirrored groups", slices.Equal(old.Account.GetClaimedGroups(), next.Account.GetClaimedGroups()), true},
		{"mirror", proto.Equal(old.Mirror, next.Mirror), true},
		{"trust policy", old.TrustPolicy == next.TrustPolicy, true},
		{"session length", old.MaxSessionSeconds == next.MaxSessionSeconds, false},
		{"document", identities.Document(old.Identity) == identities.Document(next.Identity), true},
		{"versions", equalMessages(old.PolicyVersions, next.PolicyVersions) && old.DefaultVersion == next.DefaultVersion, false},
		{"provider", proto.Equal(old.Provider, next.Provider), true},
		{"client secret", bytes.Equal(old.SealedSecret, next.SealedSecret), false},
	} {
		if !part.same {
			parts, decides = append(parts, part.name), decides || part.decides
		}
	}
	return parts, decides
}

func equalMessages[M proto.Message](x, y []M) bool {
	return slices.EqualFunc(x, y, func(x, y M) bool { return proto.Equal(x, y) })
}
