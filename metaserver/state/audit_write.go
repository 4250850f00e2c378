package state

import (
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/logging/auditlog"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Leader is the request id of commands that the leader proposes by itself.
const Leader = "leader"

// AuditTrim bounds the old audit log rows that one command deletes, so a lowered retention limit takes effect
// gradually. While the audit log exceeds its byte limit, the bound does not apply: a command then deletes at least as
// many bytes as it has added.
const AuditTrim = 64

// asked identifies a command's request, client session and sender.
type asked struct {
	request string
	session []byte
	key     string
	// from is the sender's IP address, and certificate the name in the sender's certificate (AuditRow).
	from        []byte
	certificate string
	// forKey is the access key on whose behalf the sender acted.
	forKey string
	// access describes how the proposer authorized the command. It is nil below feature level 3.
	access *record.AccessCheck
	// actor is the user or STS session, if any. It is nil below feature level 4.
	actor *pb.Actor
	// keepsRightsAt is the metadata version at which the proposer verified that the command removes no permission, if
	// it did. It is nil below feature level 5 (access_gain.go).
	keepsRightsAt *pb.Version
	// These describe the client of a gateway, as in AuditRow. They are not set below feature level 8.
	clientFrom   []byte
	forAnonymous bool
	forLocalKey  string
	// jobSender is the sender of the job whose step the command runs.
	jobSender *pb.AuditRow
	// isExpiry is set if lifecycle rules make the changes. sender is the sender's number, once it is known (sender_record.go).
	isExpiry bool
	sender   uint64
	// asOf and sourceUnixMs are what a restore or an undo records in its changes (record.Object).
	asOf         *pb.Version
	sourceUnixMs int64
}

// owner names the client, to compare it with others: by its key, else its certificate, else its address.
func (a asked) owner() string {
	switch client := ClientOf(a.actor); {
	case client != "":
		return client
	case a.key != "":
		return a.key
	case a.certificate != "":
		return a.certificate
	}
	return hex.EncodeToString(a.from)
}

// askedBy returns the audit fields about the sender of c, except the client session. Log entries are untrusted input,
// so values that no metaserver writes are dropped.
func (a *applier) askedBy(c *record.Command) asked {
	out := asked{request: sanitizeRequestID(c.Request)}
	if a.level() < 2 {
		return out
	}
	if c.ByKey != "" && a.checkKeyID(c.ByKey) == nil {
		out.key = c.ByKey
	}
	if c.ForKey != "" && a.checkKeyID(c.ForKey) == nil {
		out.forKey = c.ForKey
	}
	if len(c.From) == 4 || len(c.From) == 16 {
		out.from = c.From
	}
	if a.level() >= 3 {
		out.access = c.Access
	}
	if a.level() >= 4 {
		out.actor = sanitizeActor(c.Actor)
	}
	if a.level() >= 5 {
		out.keepsRightsAt = c.KeepsRightsAt
	}
	if a.level() >= 8 {
		out.forAnonymous, out.forLocalKey = c.ForAnonymous, cutText(c.ForLocalKey, protocol.MaxKeyNameLength)
		if len(c.ClientFrom) == 4 || len(c.ClientFrom) == 16 {
			out.clientFrom = c.ClientFrom
		}
	}
	out.certificate = cutText(c.ByCertificate, protocol.MaxCertificateName)
	return out
}

// describeSender returns a row that has only the fields about the sender.
func (a *applier) describeSender() *pb.AuditRow {
	s := a.asked
	if s.jobSender != nil {
		return s.jobSender
	}
	row := &pb.AuditRow{
		Actor: s.actor, ByKey: s.key, From: s.from, ByCertificate: s.certificate, ForKey: s.forKey,
		ClientFrom: s.clientFrom, ForAnonymous: s.forAnonymous, ForLocalKey: s.forLocalKey,
	}
	if id := auditlog.SenderKey(row); id != "" && a.level() >= 8 {
		key := &record.Key{}
		a.load(keyClientKey(id), key)
		row.ByKeyName = key.Name
	}
	return row
}

// audited is the key (metadata version and sequence number) of the last audit row that the current Raft entry wrote.
type audited struct {
	version  protocol.Version
	sequence uint32
}

// addAuditRow writes an audit row about what a command has removed, and deletes the oldest rows if there are too many.
// The row gets the metadata version allocated to the command. Call addAuditRow last, so that the row exists if and only
// if the command took effect.
func (a *applier) addAuditRow(row *pb.AuditRow) {
	s := a.describeSender()
	row.AtUnixMs, row.Request, row.Session, row.Actor = a.nowUnixMs, a.asked.request, a.asked.session, s.Actor
	row.ByKey, row.ByKeyName, row.From, row.ByCertificate = s.ByKey, s.ByKeyName, s.From, s.ByCertificate
	row.ForKey, row.ClientFrom, row.ForAnonymous, row.ForLocalKey = s.ForKey, s.ClientFrom, s.ForAnonymous, s.ForLocalKey
	at := audited{version: a.version()}
	if at.version == a.audited.version {
		at.sequence = a.audited.sequence + 1
	}
	a.audited = at
	key := keyAudit(at.version, at.sequence)
	value, err := row.MarshalVT()
	if err != nil {
		a.noteError(err)
		return
	}
	a.put(key, value)
	countAuditRow(a.cluster.Counters, key, value, 1)
	if len(a.cluster.AuditFirst) == 0 {
		a.cluster.AuditFirst = key
	}
	a.trimAudit(len(key) + len(value))
}

// trimAudit deletes the oldest audit rows while there are more than the settings allow, or more bytes than
// protocol.MaxAuditBytes, within the limit on rows that one Raft entry may touch. added is the size of the new row. The
// scan starts at the oldest row's key, stored in the cluster record (AuditFirst), to avoid skipping tombstones.
func (a *applier) trimAudit(added int) {
	c, keep := a.cluster.Counters, uint64(AuditRowsKept(a.cluster.Settings))
	dropped, freed := 0, 0
	mustDrop := func() bool {
		isEnough := dropped >= AuditTrim && (freed >= added || c.AuditBytes <= protocol.MaxAuditBytes)
		return (c.AuditRows > keep || c.AuditBytes > protocol.MaxAuditBytes) && !isEnough
	}
	rowsOfEach := 1
	if a.level() >= 8 {
		rowsOfEach += rowsOfSummary
	}
	for mustDrop() {
		var gone []keyed[*pb.AuditRow]
		a.noteError(a.Scan(a.cluster.AuditFirst, prefixEnd([]byte{tableAudit}), func(key, value []byte) bool {
			if !mustDrop() || !a.hasRoom((len(gone)+1)*rowsOfEach) {
				a.cluster.AuditFirst = slices.Clone(key)
				return false
			}
			countAuditRow(c, key, value, ^uint64(0))
			dropped++
			freed += len(key) + len(value)
			row := &pb.AuditRow{}
			a.noteError(decode(key, value, row))
			gone = append(gone, keyed[*pb.AuditRow]{slices.Clone(key), row})
			return true
		}))
		for _, old := range gone {
			a.delete(old.key)
			if a.level() >= 8 {
				a.summarize(old.key, old.row)
			}
		}
		// Most summaries need far fewer rows than were reserved, which leaves room for another round.
		if len(gone) == 0 || a.level() < 8 {
			return
		}
	}
}

// AuditRowsKept returns how many audit rows the settings allow.
func AuditRowsKept(s *record.Settings) uint32 {
	if s.GetAuditKeepRows() == 0 {
		return protocol.DefaultAuditRows
	}
	return s.AuditKeepRows
}

// countAuditRow adds one row to the counters, or subtracts it if sign is ^0 (minus one).
func countAuditRow(c *pb.Counters, key, value []byte, sign uint64) {
	c.AuditRows += sign
	c.AuditBytes += sign * uint64(len(key)+len(value))
}

// sanitizeRequestID truncates a request id to the allowed length and makes it valid UTF-8. Log entries are untrusted
// input.
func sanitizeRequestID(id string) string { return cutText(id, protocol.MaxRequestID) }

// cutText returns up to limit bytes of text as valid UTF-8.
func cutText(text string, limit int) string {
	return strings.ToValidUTF8(text[:min(len(text), limit)], "?")
}

// auditBlocks writes an audit row about concatenated block hashes. nodes has one node for each hash, or is nil. The
// command must already have allocated its metadata version (takeVersion).
func (a *applier) auditBlocks(kind pb.AuditKind, hashes []byte, nodes []uint32) {
	a.addAuditRow(&pb.AuditRow{Kind: kind, Hashes: hashes, Nodes: nodes})
}

// auditChanges writes an audit row about those settings whose value has changed, if there are any. Logs of
// feature level 1 have no such rows.
func (a *applier) auditChanges(kind pb.AuditKind, bucket string, settings []*pb.AuditSetting) {
	settings = slices.DeleteFunc(settings, func(s *pb.AuditSetting) bool { return s.Before == s.After })
	if len(settings) > 0 && a.level() >= 2 {
		a.addAuditRow(&pb.AuditRow{Kind: kind, Bucket: bucket, Settings: settings})
	}
}

// auditOverwrite writes an audit row about an object that was replaced by another one of
// the same name.
func (a *applier) auditOverwrite(bucket, name string, old, by *pb.Version) {
	a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_OVERWRITE, Bucket: bucket, Objects: []*pb.AuditObject{
		{Name: name, Version: old, Ended: by},
	}})
}

// keyAudit returns the key of an audit row.
func keyAudit(v protocol.Version, sequence uint32) []byte {
	key := v.AppendBinary(append(make([]byte, 0, 1+protocol.VersionSize+4), tableAudit))
	return binary.BigEndian.AppendUint32(key, sequence)
}

// splitAuditKey is the inverse of keyAudit. id is the key without its one-byte table prefix.
func splitAuditKey(id []byte) (v protocol.Version, sequence uint32, err error) {
	if len(id) != protocol.VersionSize+4 {
		return v, 0, protocol.Errorf(protocol.Corrupt, "the key %x of the audit is damaged", id)
	}
	v, err = protocol.VersionFromBytes(id[:protocol.VersionSize])
	return v, binary.BigEndian.Uint32(id[protocol.VersionSize:]), err
}
