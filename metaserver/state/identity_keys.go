package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A user's access key has that user's permissions, which the key's own grants and policy only restrict. So a key is
// never moved to another user or detached from its user: its restrictions would turn into permissions.

// minPauseKeysAfterMs keeps a value in the wrong unit from pausing all keys at once.
const minPauseKeysAfterMs = 1000

// maxExpiredKeysRemoved bounds the expired keys that are deleted when one key is created.
const maxExpiredKeysRemoved = 8

func managesIdentities(g *pb.Grant) bool { return access.Verbs(g.GetVerbs())&access.Identity != 0 }

// userKey is implemented by the commands and rows that describe an access key which may belong to a user.
type userKey interface {
	GetUserId() string
	GetSelfMade() bool
}

func validateUserOfKey(k userKey, grants []*pb.Grant) error {
	if k.GetUserId() == "" {
		if k.GetSelfMade() {
			return invalidIdentity("only the key of a user can be paused; revoke any other")
		}
		return nil
	}
	if GrantsFromPB(grants).AllowSomewhere(access.OfCluster | access.Identity) {
		return invalidIdentity("the grants of a user's key only limit the rights of the user, so they must not include admin, gateway, replicate, secrets or identity")
	}
	return validateIDOfKind(identities.User, k.GetUserId())
}

// guardNewKey refuses a key that would exceed a limit, whose user is missing or has another owner, or that has no user
// and has a user's name as its id.
func (a *applier) guardNewKey(id string, k *record.Key) error {
	if k.UserId == "" {
		if plain := a.cluster.Keys - a.cluster.UserKeys; plain >= protocol.MaxKeys {
			return protocol.Errorf(protocol.LimitExceeded, "there are %d keys, which is the limit; revoke those that nobody uses", plain)
		}
		if a.cluster.Identities > 0 && a.hasRows(keyByUserName(id, "")) {
			return protocol.Errorf(protocol.PreconditionFailed,
				"a user has the name %s, and policies could not tell it from a key with this id; give the key to a user", protocol.Quote(id))
		}
		return nil
	}
	user, err := IdentityByID(a, k.UserId)
	switch {
	case err != nil:
		return err
	case user.Owner != cmp.Or(k.Owner, protocol.DefaultOwner):
		return invalidIdentity("the key of a user must have the same owner as that user")
	case len(a.keyIDsOfUser(user.Id)) >= protocol.MaxKeysOfUser:
		return protocol.Errorf(protocol.LimitExceeded, "the %s has %d keys, which is the limit; revoke those that nobody uses",
			identities.Title(user.Identity), protocol.MaxKeysOfUser)
	case a.loadOwner(user.Owner).Keys >= protocol.MaxUserKeysOfOwner || a.cluster.UserKeys >= protocol.MaxUserKeys:
		return protocol.Errorf(protocol.LimitExceeded, "users may have at most %d keys, and those of one owner %d; revoke those that nobody uses",
			protocol.MaxUserKeys, protocol.MaxUserKeysOfOwner)
	}
	return nil
}

func rowsOfPutKey(q *record.PutKey) int {
	if q.SelfMade {
		return 2*fewRows + rowsOfUserKey*maxExpiredKeysRemoved
	}
	return 2 * fewRows
}

// removeExpiredKeys removes access keys that the user of the new key k created, and that have expired by both the wall
// clock and the log's elapsed time. The console creates such a key for each presigned URL, so they would otherwise
// exhaust the user's key limit. Removing one is enough for guardNewKey to accept k.
func (a *applier) removeExpiredKeys(k *record.Key) {
	removed := 0
	for _, id := range a.keyIDsOfUser(k.UserId) {
		old := &record.Key{}
		a.load(keyClientKey(id), old)
		if !old.SelfMade || old.Owner != k.Owner || old.DueUnixMs == 0 || a.nowUnixMs < old.DueUnixMs || int64(a.cluster.ElapsedMs) < old.DueElapsedMs {
			continue
		}
		a.deleteKeyRow(id, true)
		a.indexUserKey(id, old, -1)
		a.cluster.Keys--
		if removed++; removed == maxExpiredKeysRemoved {
			return
		}
	}
}

// hasPlainKeyLike reports whether an access key without a user has this id, ignoring case.
func (a *applier) hasPlainKeyLike(id string) bool {
	found, err := hasKeyLike(a, keyClientKey(""), id, func(value []byte) bool {
		key := &record.Key{}
		a.noteError(key.UnmarshalVT(value))
		return key.UserId == ""
	})
	a.noteError(err)
	return found
}

func (a *applier) keyIDsOfUser(user string) (ids []string) {
	prefix := keyOfUserKey(user, "")
	a.noteError(a.Scan(prefix, prefixEnd(prefix), func(_, id []byte) bool {
		ids = append(ids, string(id))
		return true
	}))
	return ids
}

// indexUserKey adds the key of a user to the index and the counts, or with a sign of -1 removes it.
func (a *applier) indexUserKey(id string, k *record.Key, sign int) {
	if k.UserId == "" {
		return
	}
	if sign > 0 {
		a.put(keyOfUserKey(k.UserId, id), []byte(id))
	} else {
		a.delete(keyOfUserKey(k.UserId, id))
	}
	a.countForOwner(cmp.Or(k.Owner, protocol.DefaultOwner), 0, sign)
}

// auditKeyOf writes an audit row about a key, which names its user if it has one.
func (a *applier) auditKeyOf(kind pb.AuditKind, id string, k *record.Key, changed ...string) {
	row := &pb.AuditRow{Kind: kind, Key: id, Changed: changed}
	if k.UserId != "" {
		row.Identity = identities.Ref(a.loadIdentity(k.UserId).Identity)
	}
	if a.level() >= 8 {
		row.KeyName = k.Name
	}
	a.addAuditRow(row)
}

// maxAuditedGrants bounds the grants that the audit row of a key names.
const maxAuditedGrants = 8

// describeRights says what a new or changed key may do, for its audit row.
func (a *applier) describeRights(k *record.Key) (rights []string) {
	if a.level() < 10 {
		return nil
	}
	named := k.Grants[:min(len(k.Grants), maxAuditedGrants)]
	for _, g := range GrantsFromPB(named) {
		rights = append(rights, "allow "+g.String())
	}
	if len(named) < len(k.Grants) {
		rights = append(rights, "further permissions")
	}
	if k.Policy != "" {
		rights = append(rights, "policy")
	}
	if k.Owner != "" {
		rights = append(rights, "owner "+k.Owner)
	}
	return rights
}

func validateSetKey(q *record.SetKey) error { return validateKeyID(q.Id) }

// guardInactive refuses an inactive key without a user while a metaserver may run that would still accept it.
func (a *applier) guardInactive(k userKey, inactive bool) error {
	if inactive && k.GetUserId() == "" && a.level() < featurelevel.InactiveKeys {
		return invalidIdentity("until the upgrade is finalized, only the key of a user can be inactive; run `ashlar cluster upgrade finalize`, or revoke the key")
	}
	return nil
}

// setKey makes a key inactive, or active again.
func (a *applier) setKey(q *record.SetKey) *record.Result {
	row := &record.Key{}
	if !a.load(keyClientKey(q.Id), row) {
		return a.refuseMissingKey(q.Id)
	}
	if err := a.guardInactive(row, q.Inactive); err != nil {
		return a.refuseWith(err)
	}
	if q.ByOwner && row.Inactive && !row.InactiveByOwner && !q.Inactive {
		return a.refuse(protocol.Unauthorized,
			"only an operator may make the key %s active, because an operator or an earlier release has made it inactive", q.Id)
	}
	if row.Inactive == q.Inactive && (q.ByOwner || !row.InactiveByOwner) {
		return a.success()
	}
	a.noteFormerSecrets(row)
	row.InactiveByOwner, row.RightsKeptSince = q.Inactive && q.ByOwner, nil
	row.Inactive, row.Version = q.Inactive, VersionToPB(a.takeVersion())
	a.cluster.KeyEnded = row.Version
	a.store(keyClientKey(q.Id), row)
	state := "active"
	if q.Inactive {
		state = "inactive"
	}
	a.auditKeyOf(pb.AuditKind_AUDIT_KIND_KEY_CHANGED, q.Id, row, state)
	return a.success()
}

func validateSetIdentitySettings(q *record.SetIdentitySettings) error {
	if ms := q.PauseKeysAfterMs; ms != 0 && ms < minPauseKeysAfterMs || ms > protocol.MaxKeyKeepMs {
		return invalidIdentity("the idle time after which keys are paused must be one second to ten years, not %d ms", ms)
	}
	return nil
}

func (a *applier) setIdentitySettings(q *record.SetIdentitySettings) *record.Result {
	before := PauseKeysAfterMs(a.cluster)
	if a.cluster.PauseKeysAfterMs != q.PauseKeysAfterMs {
		a.cluster.PauseKeysAfterMs, a.cluster.KeyEnded = q.PauseKeysAfterMs, VersionToPB(a.takeVersion())
		a.auditChanges(pb.AuditKind_AUDIT_KIND_SETTINGS, "", []*pb.AuditSetting{{
			Name: "pause_keys_after_ms", Before: before, After: PauseKeysAfterMs(a.cluster),
		}})
	}
	return a.success()
}

// PauseKeysAfterMs returns how long a person may go without signing in before the access keys that they created are
// suspended.
func PauseKeysAfterMs(cluster *record.Cluster) uint64 {
	return cmp.Or(cluster.GetPauseKeysAfterMs(), protocol.DefaultPauseKeysAfterMs)
}

// IsKeyPaused reports whether access key k is suspended because the person who created it has not signed in for too
// long, by the wall clock or the log's elapsed time.
func IsKeyPaused(cluster *record.Cluster, k ClientKey, user Identity, now KeyTimes) bool {
	account, period := user.GetAccount(), int64(PauseKeysAfterMs(cluster))
	return k.SelfMade && (account == nil || now.areAt(AddWait(account.SignedInUnixMs, uint64(period)), account.SignedInElapsedMs+period))
}

func isInactiveWithoutUser(k *record.Key) bool { return k.Inactive && k.UserId == "" }

// CheckActive returns Unauthorized if the key is inactive.
func (k ClientKey) CheckActive() error {
	if k.Inactive {
		return protocol.RefusedKey.Errorf("the key %s is inactive; make it active again, or use another key", k.ID)
	}
	return nil
}

// UserOfKey returns the user of a key that has one. The error is Unauthorized if the key is inactive or paused, or if
// the user or its provider is disabled.
func UserOfKey(r Reader, cluster *record.Cluster, k ClientKey, now KeyTimes) (Identity, error) {
	user, err := IdentityByID(r, k.UserId)
	switch {
	case err != nil:
	case k.Inactive:
		err = k.CheckActive()
	case IsKeyPaused(cluster, k, user, now):
		err = cmp.Or(CheckEnabled(r, user),
			error(protocol.RefusedKey.Errorf("the key %s is paused, because the %s has not signed in for too long; sign in to the console to resume it",
				k.ID, identities.Title(user.Identity))))
	default:
		err = CheckEnabled(r, user)
	}
	return user, err
}

// KeysOfUser returns up to limit keys of a user whose ids are above after, and whether there are more.
func KeysOfUser(r Reader, userID, after string, limit int) (keys []ClientKey, more bool, err error) {
	var failed error
	err = r.Scan(slices.Concat(keyOfUserKey(userID, after), []byte{0}), prefixEnd(keyOfUserKey(userID, "")), func(_, id []byte) bool {
		if more = len(keys) == limit; more {
			return false
		}
		var k ClientKey
		k, failed = FindKey(r, string(id))
		keys = append(keys, k)
		return failed == nil
	})
	return keys, more, cmp.Or(err, failed)
}
