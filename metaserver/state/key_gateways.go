package state

import (
	"encoding/binary"
	"time"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// From feature level 9 on, the leader removes the key of a gateway that is gone. It cannot know that for sure, so the key
// gets a tombstone of its own kind, which lets the gateway have it back. A revocation replaces that with a permanent one.
// A key that an operator has changed or rotated no longer counts as a gateway's, because it would return in its first form.

const (
	// tombstoneOfGateway begins the value of that tombstone. The key's end follows in Unix milliseconds (eight bytes,
	// big-endian), and then its name.
	tombstoneOfGateway = 'g'
	goneKeyHeaderSize  = 1 + 8
	// goneKeyLifetime is how long a gateway can get its key back.
	goneKeyLifetime = 30 * 24 * time.Hour
)

func isTombstoneOfGateway(value []byte) bool {
	return len(value) >= goneKeyHeaderSize && value[0] == tombstoneOfGateway
}

// FindGoneKey returns what remains of the key of a gateway that is gone: its id, its name, and when the gateway can no longer
// get it back. It returns nil for any other id, and if somebody has revoked the key since.
func FindGoneKey(r Reader, id string) (*pb.KeyInfo, error) {
	value, _, err := r.Get(keyRevokedKey(id))
	if !isTombstoneOfGateway(value) {
		return nil, err
	}
	return &pb.KeyInfo{Id: id, Name: string(value[goneKeyHeaderSize:]), EndsUnixMs: int64(binary.BigEndian.Uint64(value[1:]))}, err
}

// CheckGatewayKeyNotRevoked is CheckNotRevoked for a gateway, which may get its key back.
func CheckGatewayKeyNotRevoked(r Reader, id string) error {
	if gone, err := FindGoneKey(r, id); gone != nil || err != nil {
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
	header := binary.BigEndian.AppendUint64([]byte{tombstoneOfGateway}, uint64(a.nowUnixMs+goneKeyLifetime.Milliseconds()))
	a.put(keyRevokedKey(id), append(header, row.Name...))
	a.cluster.Keys--
	a.cluster.KeyEnded = VersionToPB(a.takeVersion())
	a.auditKeyOf(pb.AuditKind_AUDIT_KIND_KEY_CHANGED, id, row, "removed until its gateway returns")
	return a.success()
}

// revokeMissingKey keeps a gateway that is gone from getting its key back. It refuses any other id.
func (a *applier) revokeMissingKey(id string) *record.Result {
	if gone, _ := FindGoneKey(a, id); gone == nil { // a.err records any error
		return a.refuseMissingKey(id)
	}
	a.putTombstone(id, false)
	a.takeVersion()
	a.auditKey(pb.AuditKind_AUDIT_KIND_KEY_REVOKED, id)
	return a.success()
}
