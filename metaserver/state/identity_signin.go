package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// MaxClaimedGroups bounds the groups that a provider claims in one sign-in, whether or not local groups mirror them.
const MaxClaimedGroups = 1000

// maxSignInNames bounds the candidate user names that a sign-in may propose for a new user.
const maxSignInNames = 16

func validateSignIn(q *record.SignIn) error {
	if len(q.ClaimedGroups) > MaxClaimedGroups || len(q.Names) > maxSignInNames {
		return protocol.Errorf(protocol.LimitExceeded, "a sign-in must have at most %d groups and %d names, not %d and %d",
			MaxClaimedGroups, maxSignInNames, len(q.ClaimedGroups), len(q.Names))
	}
	return cmp.Or(validateIDOfKind(identities.Provider, q.ProviderId), validateIDOfKind(identities.User, q.NewUserId), validateSubject(q.Subject))
}

// signIn finds a person's user by provider and subject, never by name, and sets its mirrored groups. The first sign-in
// creates the user. For a person in no mirrored group, no user is created, and an existing user loses its groups. If
// the groups are unchanged, the sign-in invalidates nothing, so no other client has to retry a request.
func (a *applier) signIn(q *record.SignIn) *record.Result {
	provider, err := IdentityByID(a, q.ProviderId)
	if err == nil {
		err = CheckEnabled(a, provider)
	}
	if err != nil {
		return a.refuseWith(err)
	}
	if VersionFromPB(q.Verified).Less(VersionFromPB(provider.Version)) {
		return a.refuse(protocol.Busy, "the %s changed during the sign-in; sign in again", identities.Title(provider.Identity))
	}
	account := &pb.Account{
		ProviderId: provider.Id, Subject: q.Subject, ClaimedGroups: a.keepMirrored(provider.Id, q.ClaimedGroups),
		SignedInUnixMs: a.nowUnixMs, SignedInElapsedMs: int64(a.cluster.ElapsedMs),
	}
	if len(account.ClaimedGroups) > protocol.MaxGroupsOfUser {
		return a.refuse(protocol.LimitExceeded, "%d of the person's groups are mirrored, and the limit is %d",
			len(account.ClaimedGroups), protocol.MaxGroupsOfUser)
	}
	old := a.loadIdentity(a.indexedID(keyBySubject(provider.Id, q.Subject)))
	if old.GetDisabled() {
		return a.refuseWith(CheckEnabled(a, old))
	}
	if !a.hasEnabledMirror(account) {
		return a.turnAway(old, account.ClaimedGroups)
	}
	next := Identity{Identity: proto.CloneOf(old.Identity)}
	if old.Identity == nil {
		if next.Identity, err = a.draftPerson(q, provider.Owner, account); err != nil {
			return a.refuseWith(err)
		}
	}
	next.Account = account
	changed := !slices.Equal(old.GetAccount().GetClaimedGroups(), account.ClaimedGroups)
	if changed {
		a.commitIdentity(old, next)
	} else {
		a.takeVersion()
		a.replaceIdentity(old.Identity, next)
	}
	a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_SIGNED_IN, Identity: identities.Ref(next.Identity)})
	return a.identityResult(next.Id, changed)
}

func (a *applier) keepMirrored(providerID string, groups []string) []string {
	kept, err := KeepMirrored(a, providerID, groups)
	a.noteError(err)
	return kept
}

func (a *applier) hasEnabledMirror(account *pb.Account) bool {
	groups, err := mirroredGroupsOf(a, account)
	a.noteError(err)
	return slices.ContainsFunc(groups, func(g Identity) bool { return !g.Disabled })
}

// turnAway records the groups of a person who is rejected because none of them grants access. This does not count as a
// sign-in, so paused keys stay paused.
func (a *applier) turnAway(user Identity, groups []string) *record.Result {
	changed := user.Identity != nil && !slices.Equal(user.Account.ClaimedGroups, groups)
	if changed {
		next := Identity{Identity: proto.CloneOf(user.Identity)}
		next.Account.ClaimedGroups = groups
		a.commitIdentity(user, next)
	}
	return a.identityResult("", changed)
}

// draftPerson returns a new user with the first of the offered names that is valid and free, or else with its id as name.
func (a *applier) draftPerson(q *record.SignIn, owner string, account *pb.Account) (*pb.Identity, error) {
	user := &pb.Identity{Kind: identities.User, Owner: owner, Id: q.NewUserId, Path: "/", Account: account}
	if a.loadIdentity(user.Id).Identity != nil {
		return nil, protocol.Errorf(protocol.PreconditionFailed, "there is a user with the id %s already; sign in again", user.Id)
	}
	var err error
	for _, name := range slices.Concat(q.Names, []string{user.Id}) {
		user.Name = name
		if identities.CheckName(identities.User, name) != nil {
			continue
		}
		if err = cmp.Or(a.guardIdentityName(user), a.guardUsedName(user)); err == nil {
			break
		}
	}
	if err = cmp.Or(err, a.guardRoomForIdentity(identities.User, owner)); err == nil && a.level() >= 5 {
		err = CheckShareOfIdentities(a, a.cluster, owner)
	}
	return user, err
}
