package state

import (
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// rowsOfUserKey is the number of rows that revoking a user's access key writes: the key's row, its tombstone and its
// index entry.
const rowsOfUserKey = 3

func validateRemoveIdentity(q *record.RemoveIdentity) error { return validateIdentityID(q.Id) }

func rowsOfRemoveIdentity(q *record.RemoveIdentity) int {
	if identities.KindOfID(q.Id) == identities.User {
		return rowsOfIdentityChange + rowsOfUserKey*protocol.MaxKeysOfUser
	}
	return rowsOfIdentityChange
}

// removeIdentity deletes an identity that no other one refers to. The keys of a user are revoked with it.
func (a *applier) removeIdentity(q *record.RemoveIdentity) *record.Result {
	x, err := IdentityByID(a, q.Id)
	if err == nil {
		err = a.guardRemoval(q, x.Identity)
	}
	if err != nil {
		return a.refuseWith(err)
	}
	a.takeVersion()
	keys := a.keyIDsOfUser(x.Id)
	for _, id := range keys {
		a.deleteKeyRow(id, false)
		a.delete(keyOfUserKey(x.Id, id))
	}
	a.cluster.Keys -= uint32(len(keys))
	a.countForOwner(x.Owner, 0, -len(keys))
	a.endRights(x.Identity)
	a.endSubject(x.Account)
	if q.ReservesName {
		a.reserveName(x.Identity)
	}
	a.deleteIdentityRow(x.Identity)
	a.putIdentityTombstone(x.Identity) // A second site follows it, and must not undo it.
	a.endLimit(x.Identity)
	return a.success()
}

func (a *applier) deleteIdentityRow(x *pb.Identity) {
	a.replaceIdentity(x, Identity{})
	a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_IDENTITY_DELETED, Identity: identities.Ref(x)})
}

func (a *applier) guardRemoval(q *record.RemoveIdentity, x *pb.Identity) error {
	if q.IfVersion != nil && VersionFromPB(q.IfVersion) != VersionFromPB(x.Version) {
		return protocol.Errorf(protocol.Changed, "the %s was changed in the meantime; try again", identities.Title(x))
	}
	var referrer string
	prefix := keyOfReferrer(x.Id, "")
	a.noteError(a.Scan(prefix, prefixEnd(prefix), func(_, id []byte) bool {
		referrer = string(id)
		return false
	}))
	has := ""
	switch {
	case referrer != "":
		how := [...]string{
			identities.Group: "remove its members", identities.Policy: "detach it everywhere", identities.Provider: "delete its users and mirrors",
		}[x.Kind]
		return protocol.Errorf(protocol.Conflict, "the %s still uses the %s; %s first",
			identities.Title(a.loadIdentity(referrer).Identity), identities.Title(x), how)
	case !q.OnlyIfEmpty:
		return nil
	case len(x.InlinePolicies)+len(x.AttachedIds) > 0:
		has = "policies"
	case len(x.GroupIds) > 0:
		has = "groups"
	case len(x.PolicyVersions) > 1:
		has = "versions besides its default"
	case a.hasRows(keyOfUserKey(x.Id, "")):
		has = "keys"
	default:
		return nil
	}
	return protocol.Errorf(protocol.Conflict, "the %s still has %s; remove them first", identities.Title(x), has)
}
