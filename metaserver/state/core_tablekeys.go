package state

import (
	"bytes"
	"encoding/binary"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// The first byte of a key names its table. Numbers are big endian, so keys sort by number.
//
//	'!'                              pb.FindingHistory
//	'#' purpose byte ...             id: the index of identities (identity_rows.go)
//	'$' account number               record.Owner
//	'%' owner                        record.OwnerUsage
//	'&' kind byte ...                the senders and their index (sender_record.go)
//	'+' version(12) sequence uint32  pb.AuditRow: a summary of dropped rows (audit_summary.go)
//	'-' hash                         record.AuditSender
//	'=' hash                         record.AuditBurst
//	'@' id                           record.Identity
//	'A'                              record.Authorities
//	'B' bucket 0x00 ^version(12)     record.DeletedBucket, by the version at which it began
//	'C' id                           empty: a revoked certificate
//	'D' resolution byte number uint64  record.Moment: the version at a date (snapshot_dates.go)
//	'E' bucket 0x00 webhook          record.Delivery
//	'F' bucket                       record.Feed
//	'G' bucket 0x00 tag(16) name     empty: the current objects by the hashes of their tags (object_tagindex.go)
//	'H' content(16) hold(16)         empty: the holds on objects, by their content
//	'I' bucket 0x00 name 0x00 id     first version(12): finds a row of 'V' whose id is not that version
//	'J' id                           record.JoinToken
//	'K' id                           record.Key
//	'L' version uint64               record.Layout, the replaced layouts
//	'M' bucket 0x00 name             pb.ImportCursor, without its bucket and name
//	'N' name                         record.Webhook
//	'O' bucket                       record.Conversion; with an empty name, the search for buckets to convert
//	'P' id bucket                    uint64: the index of multipart uploads (upload_multipart.go)
//	'Q' id                           record.StandbyKey
//	'R'                              record.RecoveryKey
//	'S' number uint64                record.Sweep
//	'U' bucket                       record.Usage
//	'V' bucket 0x00 name 0x00 ^first version(12)  record.Object: noncurrent versions and all delete markers
//	'W' bucket                       record.Timeline
//	'X' id                           empty, or a serial number uint64: a tombstone (key_tombstones.go)
//	'Y' bucket 0x00 name 0x00 ^version(12)  record.Span
//	'Z' bucket 0x00 ^version(12) name  empty: the snapshots by their versions, the newest first
//	'a' version(12) sequence uint32  pb.AuditRow, without its version and sequence
//	'b' hash                         record.Block
//	'c'                              record.Cluster
//	'd' version(12)                  record.PrefixJob
//	'e' version(12) name             record.PendingCopy of the prefix job of this version
//	'f' bucket 0x00 version(12)      record.FeedRow
//	'g' bucket 0x00 kind byte        record.Setting
//	'h' hold(16)                     record.Hold
//	'i' identity                     node uint32
//	'j' version(12)                  record.Job
//	'k' bucket                       record.Bucket
//	'l'                              record.Layout, the current one
//	'm' id                           record.MetaMember
//	'n' node uint32                  record.Node
//	'o' bucket 0x00 name             record.Object
//	'p' upload(16) end uint64        record.UploadPage; end: where its bytes end in the object
//	'q' class byte lane uint32 due uint64 hash   record.Work: the schedule index
//	'r' session(16) sequence uint64  record.Result, without its detail
//	's' session(16)                  record.Session
//	't' bucket 0x00 name 0x00 ^version(12)  record.Trashed; ^: all bits inverted, so the newest version comes first
//	'T' due uint64, key of 't' without its letter   empty: the trash by due time
//	'u' upload(16)                   record.Upload
//	'v' session(16) upload(16)       empty: the open uploads of a session
//	'w' hash class byte lane uint32  due uint64, for rows of 'q' whose due is not 0
//	'x' id uint64                    record.Stripe
//	'y' kind byte ...                empty: the spans by what they wait for (snapshot_span.go)
//	'z' bucket 0x00 name             pb.Snapshot
//	'~' version(12)                  the content of a small object (object_inline.go)
//
// The index of background work is derived from blocks and stripes (work_index.go). It has at most one row per hash,
// work class and queue (lane). A long block list is stored in batches (pages), and one seek finds the batch for a byte
// offset in the object: it is the first whose key is above the offset.
const (
	tableFindings       = '!'
	tableIdentityIndex  = '#'
	tableOwners         = '$'
	tableOwnerUsage     = '%'
	tableSenders        = '&'
	tableAuditSummaries = '+'
	tableAuditSenders   = '-'
	tableAuditBursts    = '='
	tableIdentityRows   = '@'
	tableAuthorities    = 'A'
	tableDeletedBuckets = 'B'
	tableRevoked        = 'C'
	tableDates          = 'D'
	tableDeliveries     = 'E'
	tableFeeds          = 'F'
	tableTags           = 'G'
	tableHeldContents   = 'H'
	tableVersionIDs     = 'I'
	tableJoinTokens     = 'J'
	tableClientKeys     = 'K'
	tableLayouts        = 'L'
	tableCursors        = 'M'
	tableWebhooks       = 'N'
	tableConversions    = 'O'
	tableMultiparts     = 'P'
	tableStandbyKeys    = 'Q'
	tableRecoveryKey    = 'R'
	tableSweeps         = 'S'
	tableUsage          = 'U'
	tableHistory        = 'V'
	tableTimelines      = 'W'
	tableRevokedKeys    = 'X'
	tableSpans          = 'Y'
	tablePins           = 'Z'
	tableAudit          = 'a'
	tableBlocks         = 'b'
	tableCluster        = 'c'
	tablePrefixJobs     = 'd'
	tablePendingCopies  = 'e'
	tableEvents         = 'f'
	tableSettings       = 'g'
	tableHolds          = 'h'
	tableIdentities     = 'i'
	tableJobs           = 'j'
	tableBuckets        = 'k'
	tableLayout         = 'l'
	tableMetaMembers    = 'm'
	tableNodes          = 'n'
	tableObjects        = 'o'
	tablePages          = 'p'
	tableWork           = 'q'
	tableResults        = 'r'
	tableSessions       = 's'
	tableTrash          = 't'
	tableTrashDue       = 'T'
	tableUploads        = 'u'
	tableSessionUploads = 'v'
	tableWorkDue        = 'w'
	tableStripes        = 'x'
	tableSpanWaits      = 'y'
	tableSnapshots      = 'z'
	tableInline         = '~'
)

// FirstInlineKey returns the key at which the contents of small objects begin. They come after all other rows, in the
// order in which they were written.
func FirstInlineKey() []byte { return []byte{tableInline} }

// IsListed reports whether a key is in a table that clients list: objects, their tags, their older versions, the trash,
// or the history entries for point-in-time reads. The content of small objects counts too, because it is deleted with
// those rows.
func IsListed(key []byte) bool {
	if len(key) == 0 {
		return false
	}
	switch key[0] {
	case tableObjects, tableTags, tableHistory, tableTrash, tableSpans, tableInline:
		return true
	}
	return false
}

func keyBlock(hash []byte) []byte {
	return append(append(make([]byte, 0, 1+protocol.HashSize), tableBlocks), hash...)
}

func keyCluster() []byte { return []byte{tableCluster} }

func keyLayout() []byte { return []byte{tableLayout} }

func keyAuthorities() []byte { return []byte{tableAuthorities} }

func keyRecoveryKey() []byte { return []byte{tableRecoveryKey} }

func keyKeptLayout(version uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{tableLayouts}, version)
}

func keySweep(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{tableSweeps}, number)
}

func keyInTable(table byte, id []byte) []byte {
	return append(append(make([]byte, 0, 1+len(id)), table), id...)
}

func keyIdentity(id []byte) []byte { return keyInTable(tableIdentities, id) }

func keySession(id []byte) []byte { return keyInTable(tableSessions, id) }

func keyUpload(id []byte) []byte { return keyInTable(tableUploads, id) }

func keyHold(id []byte) []byte { return keyInTable(tableHolds, id) }

// keyHeldContent returns the index key of a block hold, which protects blocks from garbage collection. It identifies
// the content by the id of the staged upload that stores its block list, or else by a hash of that list.
func keyHeldContent(content *record.Job, hold []byte) []byte {
	id := content.Upload
	if len(id) == 0 {
		digest := protocol.HashOf(content.Blocks.GetHashes())
		id = digest[:len(protocol.ID{})]
	}
	return append(keyInTable(tableHeldContents, id), hold...)
}

func keyJoinToken(id []byte) []byte { return keyInTable(tableJoinTokens, id) }
func keyRevoked(id []byte) []byte   { return keyInTable(tableRevoked, id) }
func keyClientKey(id string) []byte { return keyInTable(tableClientKeys, []byte(id)) }

func keyStandbyKey(id string) []byte { return keyInTable(tableStandbyKeys, []byte(id)) }

func keyRevokedKey(id string) []byte { return keyInTable(tableRevokedKeys, []byte(id)) }

func keyMetaMember(id string) []byte { return keyInTable(tableMetaMembers, []byte(id)) }

func keyJob(v protocol.Version) []byte {
	return v.AppendBinary(append(make([]byte, 0, 1+protocol.VersionSize), tableJobs))
}

func keyBucket(bucket string) []byte { return keyInTable(tableBuckets, []byte(bucket)) }
func keyPrefixJob(v protocol.Version) []byte {
	return v.AppendBinary(append(make([]byte, 0, 1+protocol.VersionSize), tablePrefixJobs))
}

func keyPendingCopy(job protocol.Version, name string) []byte {
	key := append(make([]byte, 0, 1+protocol.VersionSize+len(name)), tablePendingCopies)
	return append(job.AppendBinary(key), name...)
}

func keyNode(id uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{tableNodes}, id)
}

func keyResult(session []byte, sequence uint64) []byte {
	return numberedKeyInTable(tableResults, session, sequence)
}

func keyPage(upload []byte, end uint64) []byte { return numberedKeyInTable(tablePages, upload, end) }

func numberedKeyInTable(table byte, id []byte, number uint64) []byte {
	key := append(append(make([]byte, 0, 1+len(id)+8), table), id...)
	return binary.BigEndian.AppendUint64(key, number)
}

func keySessionUpload(session, upload []byte) []byte {
	key := append(make([]byte, 0, 1+len(session)+len(upload)), tableSessionUploads)
	return append(append(key, session...), upload...)
}

// keyLane returns the key prefix of one queue (lane) in the index of background work.
func keyLane(class, lane uint32) []byte {
	key := append(make([]byte, 0, workKeySize), tableWork, byte(class))
	return binary.BigEndian.AppendUint32(key, lane)
}

// keyWork returns the key of a row in the schedule index. due must not be negative.
func keyWork(w work, due int64, hash []byte) []byte {
	return append(binary.BigEndian.AppendUint64(keyLane(w.class, w.lane), uint64(due)), hash...)
}

func keyWorkDue(w work, hash []byte) []byte {
	key := append(make([]byte, 0, 1+protocol.HashSize+1+4), tableWorkDue)
	key = append(append(key, hash...), byte(w.class))
	return binary.BigEndian.AppendUint32(key, w.lane)
}

func keyObject(bucket, name string) []byte {
	key := append(make([]byte, 0, 2+len(bucket)+len(name)), tableObjects)
	return append(append(append(key, bucket...), 0), name...)
}

// splitObjectKey is the reverse of keyObject. A bucket's name has no zero byte.
func splitObjectKey(key []byte) (bucket, name string) {
	for i := 1; i < len(key); i++ {
		if key[i] == 0 {
			return string(key[1:i]), string(key[i+1:])
		}
	}
	return string(key[1:]), ""
}

// keyOfName returns the key prefix shared by all object names that begin with name, in a table such as the trash, the
// version history or its index.
func keyOfName(table byte, bucket, name string) []byte {
	key := append(make([]byte, 0, 3+len(bucket)+len(name)+protocol.VersionSize), table)
	return append(append(append(key, bucket...), 0), name...)
}

// keyOfVersion returns a key of the trash or the history. The newest version of a name comes first.
func keyOfVersion(table byte, bucket, name string, v protocol.Version) []byte {
	key := v.AppendBinary(append(keyOfName(table, bucket, name), 0))
	complement(key[len(key)-protocol.VersionSize:])
	return key
}

func complement(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}

// splitVersionKey is the inverse of keyOfVersion. It ignores the one-byte table prefix, and relies on bucket and object
// names having no zero byte.
func splitVersionKey(key []byte) (bucket, name string, v protocol.Version, err error) {
	names := len(key) - 1 - protocol.VersionSize
	middle := 1 + bytes.IndexByte(key[1:], 0)
	if middle < 1 || middle >= names || key[names] != 0 {
		return "", "", v, protocol.Errorf(protocol.Corrupt, "the key %x of the trash or the history is damaged", key)
	}
	version := bytes.Clone(key[names+1:])
	complement(version)
	v, err = protocol.VersionFromBytes(version)
	return string(key[1:middle]), string(key[middle+1 : names]), v, err
}

func keyVersionID(bucket, name, id string) []byte {
	return append(append(keyOfName(tableVersionIDs, bucket, name), 0), id...)
}

// prefixEnd returns the first key above all keys that begin with prefix, or nil if there is
// none.
func prefixEnd(prefix []byte) []byte {
	above := append([]byte(nil), prefix...)
	for i := len(above) - 1; i >= 0; i-- {
		if above[i]++; above[i] != 0 {
			return above[:i+1]
		}
	}
	return nil
}
