package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// From feature level 9 on, the leader removes the key of a gateway that is gone. It cannot know that for sure, so the key
// gets a tombstone of its own kind, which lets the gateway have it back. A revocation replaces that with a permanent one.
// A key that an operator has changed or rotated no longer counts as a gateway's, because it would return in its first form.

// tombstoneOfGateway is the value of that tombstone.
const tombstoneOfGateway = "g"

// ListGatewayKeys returns the ids of the keys that were made for gateways. It reads all keys.
func ListGatewayKeys(r Reader) (ids []string, err error) {
	keys, _, err := ListKeysIf(r, "", protocol.MaxKeys, func(k ClientKey) bool { return k.OfGateway })
	for _, k := range keys {
		ids = append(ids, k.ID)
	}
	return ids, err
}

// MayKeyReturn reports whether this is the key of a gateway that was gone, and nobody has revoked it since.
func MayKeyReturn(r Reader, id string) (bool, error) {
	value, _, err := r.Get(keyRevokedKey(id))
	return string(value) == tombstoneOfGateway, err
}

// CheckGatewayKeyNotRevoked is CheckNotRevoked for a gateway, which may get its key back.
func CheckGatewayKeyNotRevoked(r Reader, id string) error {
	if mayReturn, err := MayKeyReturn(r, id); mayReturn || err != nil {
		return err
	}
	return CheckNotRevoked(r, id)
}

func (a *applier) removeKeyOfGateway(id string) *record.Result {
	row := &record.Key{}
	if !a.load(keyClientKey(id), row) || !row.OfGateway {
		return a.refuse(protocol.NotFound, "there is no key %s of a gateway", id)
	}
	a.delete(keyClientKey(id))
	a.put(keyRevokedKey(id), []byte(tombstoneOfGateway))
	a.cluster.Keys--
	a.cluster.KeyEnded = VersionToPB(a.takeVersion())
	a.auditKeyOf(pb.AuditKind_AUDIT_KIND_KEY_CHANGED, id, row, "removed until its gateway returns")
	return a.success()
}

// revokeMissingKey keeps a gateway that is gone from getting its key back. It refuses any other id.
func (a *applier) revokeMissingKey(id string) *record.Result {
	if mayReturn, _ := MayKeyReturn(a, id); !mayReturn { // a.err records any error
		return a.refuseMissingKey(id)
	}
	a.putTombstone(id, false)
	a.takeVersion()
	a.auditKey(pb.AuditKind_AUDIT_KIND_KEY_REVOKED, id)
	return a.success()
}
