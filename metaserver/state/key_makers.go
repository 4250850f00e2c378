package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Whoever creates, imports or rotates a key sees its secret, and may keep it after a dismissal. So from feature level 6
// on, a key's row names its makers: the user who did that, and the makers of the key with which it was done. For an
// older key, the audit log tells the same while it has the row. Makers are only listed, and decide no request.

// maxKeyMakers bounds the users that one secret names.
const maxKeyMakers = 8

// deriveMakers returns the makers of a secret that the sender sets. makersOf returns nil for a key with unknown makers.
func deriveMakers(sender asked, makersOf func(key string) *record.KeyMakers) *record.KeyMakers {
	makers, key := &record.KeyMakers{Complete: true}, cmp.Or(sender.forKey, sender.key)
	if sender.actor != nil {
		key = sender.actor.Key
	}
	for _, id := range sender.actor.GetIds() {
		if identities.KindOfID(id) == identities.User {
			makers = joinMakers(makers, &record.KeyMakers{UserIds: []string{id}, Complete: true})
		}
	}
	if key != "" {
		makers = joinMakers(makers, makersOf(key))
	}
	return makers
}

func joinMakers(x, y *record.KeyMakers) *record.KeyMakers {
	both := &record.KeyMakers{UserIds: slices.Clone(x.GetUserIds()), Complete: x.GetComplete() && y.GetComplete()}
	for _, id := range y.GetUserIds() {
		switch {
		case slices.Contains(both.UserIds, id):
		case len(both.UserIds) >= maxKeyMakers:
			both.Complete = false
		default:
			both.UserIds = append(both.UserIds, id)
		}
	}
	return both
}

// noteMakers records who gives the key with this id a new secret. row.OldSealed must be up to date.
func (a *applier) noteMakers(id string, row *record.Key) {
	if a.level() < 6 {
		return
	}
	row.OldMakers = nil
	if len(row.OldSealed) > 0 {
		row.OldMakers = row.Makers
	}
	row.Makers = deriveMakers(a.asked, func(id string) *record.KeyMakers {
		k := ClientKey{id, &record.Key{}}
		a.load(keyClientKey(id), k.Key)
		return k.makersAt(KeyTimes{a.nowUnixMs, int64(a.cluster.ElapsedMs)})
	})
	if standby := (&record.StandbyKey{}); a.load(keyStandbyKey(id), standby) && slices.Equal(standby.Sealed, row.Sealed) {
		row.Makers.Complete = false // Somebody has made it in another cluster.
	}
}

// makersAt returns the makers of the secrets that are valid.
func (k ClientKey) makersAt(now KeyTimes) *record.KeyMakers {
	if k.HasOldSecret(now) {
		return joinMakers(k.Makers, k.OldMakers)
	}
	return k.Makers
}

// replayMakers derives the makers of keys from the audit log, which has at most protocol.MaxAuditBytes.
func replayMakers(r Reader) (map[string]*record.Key, error) {
	keys, isForeign := map[string]*record.Key{}, map[string]bool{}
	return keys, scanRowsBetween(r, []byte{tableAudit}, prefixEnd([]byte{tableAudit}), func(_ []byte, row *pb.AuditRow) bool {
		switch row.Kind {
		case pb.AuditKind_AUDIT_KIND_KEY_STANDBY:
			isForeign[row.Key] = true
		case pb.AuditKind_AUDIT_KIND_KEY_CREATED, pb.AuditKind_AUDIT_KIND_KEY_IMPORTED, pb.AuditKind_AUDIT_KIND_KEY_ROTATED:
			sender := asked{key: row.ByKey, forKey: row.ForKey, actor: row.Actor}
			makers := deriveMakers(sender, func(id string) *record.KeyMakers { return keys[id].GetMakers() })
			if row.Kind == pb.AuditKind_AUDIT_KIND_KEY_IMPORTED && isForeign[row.Key] {
				makers.Complete = false
			}
			keys[row.Key] = &record.Key{Makers: makers, OldMakers: keys[row.Key].GetMakers()}
		}
		return true
	})
}

// ListKeysMadeBy is ListKeysIf for the unexpired keys that a user has made for others. unknown counts the keys that it
// has skipped although the user may have made them.
func ListKeysMadeBy(
	r Reader, userID, after string, limit int, now KeyTimes, sees func(ClientKey) bool,
) (keys []ClientKey, more bool, unknown uint32, err error) {
	var audited map[string]*record.Key
	var failed error
	matched, skipped := 0, uint32(0)
	keys, more, err = ListKeysIf(r, after, limit, func(k ClientKey) bool {
		if k.UserId == userID || k.HasEnded(now) || !sees(k) {
			return false
		}
		makers := k.makersAt(now)
		isMaker := slices.Contains(makers.GetUserIds(), userID)
		if !isMaker && !makers.GetComplete() {
			if audited == nil {
				audited, failed = replayMakers(r)
			}
			makers = audited[k.ID].GetMakers()
			if k.HasOldSecret(now) {
				makers = joinMakers(makers, audited[k.ID].GetOldMakers())
			}
			isMaker = slices.Contains(makers.GetUserIds(), userID)
		}
		switch {
		case isMaker && matched < limit:
			matched++
			unknown = skipped
		case !isMaker && !makers.GetComplete():
			skipped++
		}
		return isMaker
	})
	if !more { // Otherwise the next page counts those after the last key.
		unknown = skipped
	}
	return keys, more, unknown, cmp.Or(err, failed)
}

// ListKeysOfFormerUsers returns the ids of up to limit unexpired keys whose rows name a disabled or deleted user as a
// maker, other than the key's own.
func ListKeysOfFormerUsers(r Reader, limit int, now KeyTimes) (ids []string, err error) {
	var failed error
	isFormer := map[string]bool{}
	keys, _, err := ListKeysIf(r, "", limit, func(k ClientKey) bool {
		return !k.HasEnded(now) && slices.ContainsFunc(k.makersAt(now).GetUserIds(), func(id string) bool {
			if _, known := isFormer[id]; !known && id != k.UserId {
				user, err := IdentityByID(r, id)
				if protocol.KindOf(err) != protocol.NotFound {
					failed = cmp.Or(failed, err)
				}
				isFormer[id] = user.Identity == nil || user.Disabled
			}
			return id != k.UserId && isFormer[id]
		})
	})
	for _, k := range keys {
		ids = append(ids, k.ID)
	}
	return ids, cmp.Or(err, failed)
}
