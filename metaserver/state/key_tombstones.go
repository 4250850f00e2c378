package state

import (
	"encoding/binary"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A tombstone prevents a revoked access key or a deleted identity from being recreated. It is permanent if the id may
// still be in use elsewhere: by a server that imports the key at each start, by a replica site, or in a policy that
// names a key without a user. Only operators can cause these cases.
//
// From feature level 5 on, a tombstone whose id is not known elsewhere is temporary, because it only has to reject a
// late retry of the request that created the key. Its value is a serial number, and it is deleted once there are
// keptTombstones newer ones. No clock is involved.

const (
	keptTombstones = 10_000
	// tombstonesPerTrim is how many tombstones are examined for each new key or identity. So about one in this many is
	// overdue for deletion.
	tombstonesPerTrim = 8
	tombstoneSize     = 8
)

// noteShared records the log version at which an access key or identity was last exported to, or imported from, another
// site.
func (a *applier) noteShared() {
	if a.level() >= 5 {
		a.cluster.KeysShared = a.nextVersion()
	}
}

// isUnshared reports whether an access key or identity created at this log version is certainly unknown to other sites.
// That is never certain for one created before a metadata restore, which loses the record of exports since the backup.
func (a *applier) isUnshared(id string, created *pb.Version) bool {
	v := VersionFromPB(created)
	return a.cluster.KeysShared != nil && VersionFromPB(a.cluster.KeysShared).Less(v) && v.Generation == a.cluster.Generation &&
		!a.load(keyStandbyKey(id), &record.StandbyKey{})
}

// deleteKeyRow replaces an access key's row with a tombstone. For an expired key the tombstone may be temporary even if
// the key was replicated, because other sites reject an expired key anyway.
func (a *applier) deleteKeyRow(id string, hasExpired bool) {
	k := &record.Key{}
	a.load(keyClientKey(id), k)
	a.delete(keyClientKey(id))
	if a.level() >= 3 {
		a.putTombstone(id, k.UserId != "" && !k.Imported && (hasExpired || a.isUnshared(id, k.Created)))
	}
}

func (a *applier) putIdentityTombstone(x *pb.Identity) {
	id := identities.StandbyID(x.Id)
	// A deleted identity can be recreated with the same id, which leaves its old tombstone in place. If that tombstone
	// is permanent, the new one must be too.
	old, found, _ := a.Get(keyRevokedKey(id)) // a.err records any error
	a.putTombstone(id, a.isUnshared(id, x.Created) && (!found || len(old) > 0))
}

func (a *applier) putTombstone(id string, isTemporary bool) {
	value := []byte{}
	if isTemporary && a.level() >= 5 {
		a.cluster.LastTombstone++
		value = binary.BigEndian.AppendUint64(nil, a.cluster.LastTombstone)
	}
	a.put(keyRevokedKey(id), value)
}

// trimTombstones deletes some obsolete tombstones. It runs before the log version of a new key or identity is
// allocated.
func (a *applier) trimTombstones() {
	c := a.cluster
	if a.level() >= 5 && c.KeysShared == nil {
		c.KeysShared = VersionToPB(a.version()) // Lower levels did not note it.
	}
	if c.LastTombstone <= keptTombstones || !a.hasRoom(tombstonesPerTrim+rowsOfIdentityChange) {
		return
	}
	var old []string
	seen := 0
	a.noteError(a.Scan(append(keyRevokedKey(c.TombstoneCursor), 0), prefixEnd([]byte{tableRevokedKeys}), func(key, value []byte) bool {
		seen, c.TombstoneCursor = seen+1, string(key[1:])
		if len(value) == tombstoneSize && binary.BigEndian.Uint64(value) <= c.LastTombstone-keptTombstones {
			old = append(old, c.TombstoneCursor)
		}
		return seen < tombstonesPerTrim
	}))
	if seen < tombstonesPerTrim {
		c.TombstoneCursor = ""
	}
	for _, id := range old {
		a.delete(keyRevokedKey(id))
	}
}

func isValidTombstone(c *record.Cluster, value []byte) bool {
	if len(value) == tombstoneSize {
		return binary.BigEndian.Uint64(value) <= c.LastTombstone
	}
	return len(value) == 0 || isTombstoneOfGateway(value)
}

// CheckNeverRevoked is CheckNotRevoked for importing an access key. The key may be one that Ashlar generated, and that
// was saved to a file and later revoked with only a temporary tombstone. So once any tombstones have been deleted, it
// also refuses every id in the generated format.
func CheckNeverRevoked(r Reader, c *record.Cluster, id string) error {
	err := CheckNotRevoked(r, id)
	if err == nil && c.GetLastTombstone() > keptTombstones && access.CheckID(id) == nil {
		return protocol.Errorf(protocol.PreconditionFailed,
			"the key %s may have been revoked here long ago; if it should be valid, import it once with `ashlar key import --replace`", id)
	}
	return err
}
