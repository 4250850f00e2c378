package state

import (
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// STS sessions are not stored. A session token carries the log version at which it was issued and the identities that
// it derives from. Its key is derived from the session epoch, a cluster-wide random value. So the token is revoked when
// one of those identities records a revocation at a later version, or when the epoch is replaced.
//
// Every change that may affect authorization sets Cluster.KeyEnded, even one that only adds a permission. So guardKey
// refuses the commands that are in flight, and metaservers can cache permissions until that version changes.

const (
	// minEpochSize and maxEpochSize bound the size in bytes of the session epoch, the random value from which the keys
	// of STS tokens are derived.
	minEpochSize = 16
	maxEpochSize = 64
	// maxActorSize bounds a command's actor, which describes the authenticated caller, and maxActorText each string in
	// it, in bytes.
	maxActorSize = 8 << 10
	maxActorText = 320
)

// endRights invalidates the authorizations that relied on x before the current version.
func (a *applier) endRights(x *pb.Identity) {
	a.cluster.KeyEnded = VersionToPB(a.version())
	switch {
	case x.Mirror != nil:
		// Users do not reference a group that mirrors an identity provider's group. So record the change in the
		// provider's row, where the users' running jobs will detect it.
		provider := a.loadIdentity(x.Mirror.ProviderId)
		provider.RightsChanged = a.cluster.KeyEnded
		a.replaceIdentity(provider.Identity, provider)
		a.removeJoinTokensOfPeople()
	case x.Kind == identities.Provider:
		a.removeJoinTokensOfPeople()
	case x.Kind == identities.User:
		a.removeJoinTokens(func(t *record.JoinToken) bool { return t.MadeWith == x.Id })
	}
}

func (a *applier) removeJoinTokensOfPeople() {
	a.removeJoinTokens(func(t *record.JoinToken) bool { return identities.KindOfID(t.MadeWith) == identities.User })
}

// ClientOf returns the principal to which an actor's sessions are attributed: the access key, else the user or role. It
// is "" for nil.
func ClientOf(actor *pb.Actor) string {
	if ids := actor.GetIds(); actor.GetKey() == "" && len(ids) > 0 {
		return ids[0]
	}
	return actor.GetKey()
}

// maker returns the principal whose revocation also revokes this sender's join tokens: the user of a sign-in, else the
// access key.
func (a asked) maker() string {
	for _, id := range a.actor.GetIds() {
		if identities.KindOfID(id) == identities.User {
			return id
		}
	}
	return a.key
}

func validateEndSessions(q *record.EndSessions) error {
	switch identities.KindOfID(q.Id) {
	case identities.User, identities.Role, identities.Provider:
		return nil
	}
	if q.Id != "" {
		return invalidIdentity("only users, roles and providers have STS sessions")
	}
	return nil
}

// endSessions revokes the STS session tokens of one identity, or of all.
func (a *applier) endSessions(q *record.EndSessions) *record.Result {
	row := &pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_SESSIONS_REVOKED}
	if q.Id == "" {
		a.takeVersion()
		a.endEpoch()
		if a.level() >= 10 { // Consoles end their sign-ins then, which need no epoch.
			a.cluster.SessionsEnded = VersionToPB(a.version())
		}
		a.addAuditRow(row)
		return a.success()
	}
	x, err := IdentityByID(a, q.Id)
	if err != nil {
		return a.refuseWith(err)
	}
	x.SessionsEnded, row.Identity = VersionToPB(a.takeVersion()), identities.Ref(x.Identity)
	a.endRights(x.Identity)
	a.replaceIdentity(x.Identity, x)
	a.addAuditRow(row)
	return a.success()
}

// endEpoch revokes all STS session tokens by clearing the epoch, the random value from which their keys are derived.
// The leader generates the next epoch on demand, so the revoking command need not carry random bytes.
func (a *applier) endEpoch() {
	if len(a.cluster.SessionEpoch) == 0 {
		return
	}
	a.cluster.SessionEpoch, a.cluster.SessionsEnded = nil, VersionToPB(a.version())
	a.cluster.KeyEnded = a.cluster.SessionsEnded
	a.removeJoinTokensOfPeople()
}

func validateBeginEpoch(q *record.BeginEpoch) error {
	if len(q.Epoch) < minEpochSize || len(q.Epoch) > maxEpochSize {
		return invalidIdentity("a revocation epoch must have %d to %d bytes, not %d", minEpochSize, maxEpochSize, len(q.Epoch))
	}
	return nil
}

func (a *applier) beginEpoch(q *record.BeginEpoch) *record.Result {
	if len(a.cluster.SessionEpoch) == 0 {
		a.takeVersion()
		a.cluster.SessionEpoch = slices.Clone(q.Epoch)
	}
	return a.success()
}

// guardIdentities refuses the grant "identity" below feature level 4, with the same error kind as older releases. From
// that level on, it limits the size of the command's actor, which a job must store untruncated.
func (a *applier) guardIdentities(c *record.Command) error {
	if a.level() >= 4 {
		if size := c.Actor.SizeVT(); size > maxActorSize {
			return protocol.Errorf(protocol.TooLarge, "the actor of a command must have at most %d bytes, not %d", maxActorSize, size)
		}
		return nil
	}
	if slices.ContainsFunc(c.GetPutKey().GetGrants(), managesIdentities) || slices.ContainsFunc(c.GetImportKey().GetGrants(), managesIdentities) {
		return protocol.Errorf(protocol.InvalidArgument,
			"the grant identity needs feature level 4, and the cluster is at %d; upgrade all metaservers", a.level())
	}
	return nil
}

// sanitizeActor returns a copy of a caller's description with its strings made valid and truncated to maxActorText, or
// nil for nil.
func sanitizeActor(x *pb.Actor) *pb.Actor {
	if x == nil {
		return nil
	}
	cut := func(text string) string { return cutText(text, maxActorText) }
	out := &pb.Actor{Parent: cut(x.Parent), Owner: cut(x.Owner), Session: cut(x.Session), Subject: cut(x.Subject), Key: cut(x.Key)}
	for _, id := range x.Ids {
		if identities.KindOfID(id) != 0 {
			out.Ids = append(out.Ids, id)
		}
	}
	if x.Issued != nil {
		out.Issued = VersionToPB(VersionFromPB(x.Issued))
	}
	return out
}

// hasActorEnded reports whether the user or STS session that started a job may have lost the permission for it. As with
// access keys, mere expiry of a session does not stop its jobs.
func (a *applier) hasActorEnded(actor *pb.Actor, begun protocol.Version) bool {
	if actor == nil || !begun.Less(VersionFromPB(a.cluster.KeyEnded)) {
		return false
	}
	isLater := func(v *pb.Version) bool { return begun.Less(VersionFromPB(v)) }
	isSession := actor.Issued != nil
	if key := (&record.Key{}); actor.Key != "" && a.load(keyClientKey(actor.Key), key) && (key.Inactive || isSession && isLater(lastLossOfKey(key))) {
		return true
	}
	if isSession && (isLater(a.cluster.SessionsEnded) || a.hasPersonEnded(actor, begun)) {
		return true
	}
	return a.anySourceOfRights(slices.Clone(actor.Ids), func(x *pb.Identity) bool {
		return x == nil || isLater(x.RightsChanged) || isSession && isLater(x.SessionsEnded)
	})
}

// anySourceOfRights reports whether matches is true for one of these identities, or for one from which they inherit
// permissions. A missing identity is passed as nil.
func (a *applier) anySourceOfRights(ids []string, matches func(*pb.Identity) bool) bool {
	for seen := map[string]bool{}; len(ids) > 0; ids = ids[1:] {
		if seen[ids[0]] {
			continue
		}
		seen[ids[0]] = true
		x := a.loadIdentity(ids[0]).Identity
		if matches(x) {
			return true
		}
		ids = append(ids, a.sourcesOfRights(x)...)
	}
	return false
}

// sourcesOfRights returns the ids of the identities on which the permissions of x depend: its policies, groups and
// provider, and the local groups that mirror its groups at that provider.
func (a *applier) sourcesOfRights(x *pb.Identity) []string {
	ids := references(x)
	for _, group := range x.GetAccount().GetClaimedGroups() {
		if id := a.indexedID(keyByMirror(x.Account.ProviderId, group)); id != "" {
			ids = append(ids, id)
		}
	}
	return ids
}
