package state

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The part table of a multipart object, if long, is stored as an object in the gateways' bucket, under a name derived
// from the described object's (protocol.PartTableName). From feature level 4 on, the entry that copies, moves or
// restores an object also stores its table under the new name. Gateways delete the tables that no object version needs.
//
// A multipart part table is rewritten even if its name is unchanged. A gateway's cleanup may have missed the object
// during a restore, and may be about to delete the table as unused. That delete is conditional on the table's version,
// so the rewrite makes it fail.

// maxPartTableBlocks bounds the blocks of a multipart part table. It is four times what the largest table needs at
// protocol.MinBucketBlockSize.
const maxPartTableBlocks = 32

// partTableCopy is a multipart part table that must be stored for a copied, moved or restored object.
type partTableCopy struct {
	// name is the part table's name in protocol.GatewayBucket. objectName is the name of the object that it describes.
	name, objectName string
	// source is the part table to copy. old is the existing table under the new name, or nil.
	source, old *record.Object
}

// findPartTable returns the part table to store when o is copied or moved to another name, or nil if it needs none.
// This needs no separate permission: a client that knows a table's id has read the metadata in which a short table
// would be inline.
func (a *applier) findPartTable(o *record.Object, from *pb.ObjectVersion, bucket, name string) *partTableCopy {
	if a.level() < 4 || from == nil {
		return nil
	}
	value := partTableOf(o)
	if value == "" {
		return nil
	}
	t := &partTableCopy{name: protocol.PartTableName(bucket, name, value), objectName: name}
	if t.name == "" || protocol.CheckName(t.name) != nil {
		return nil
	}
	home := cmp.Or(a.shownSnapshot(from.Bucket).GetBucket(), from.Bucket)
	t.source = a.findObject(keyObject(protocol.GatewayBucket, protocol.PartTableName(home, from.Name, value)))
	if t.source == nil || t.source.BlockCount > maxPartTableBlocks {
		return nil
	}
	t.old = a.findObject(keyObject(protocol.GatewayBucket, t.name))
	return t
}

// promiseRows reserves the rows for storing the part table t, out of the log entry's row limit, until the caller calls
// release. It reports whether enough rows are left. t may be nil.
func (a *applier) promiseRows(t *partTableCopy) (release func(), hasRoom bool) {
	if t == nil {
		return func() {}, true
	}
	blocks := int(t.source.BlockCount)
	a.promisedRows = fewRows + rowsOfEnd + a.rowsOfVersions() + blocks*rowsOfReference + a.boundNodeRows(blocks*rowsOfReference)
	return func() { a.promisedRows = 0 }, a.hasRoom(rowsOfCopy)
}

// placePartTable stores the multipart part table t, which may be nil, using the rows that promiseRows has reserved in
// the log entry.
func (a *applier) placePartTable(t *partTableCopy) {
	if t == nil {
		return
	}
	a.promisedRows = 0
	key, value := protocol.NameAsMetadata(protocol.GatewayNameKey, t.objectName)
	inline, err := ReadInline(a, t.source)
	a.noteError(err)
	table := &record.Object{
		Size: t.source.Size, Digest: t.source.Digest, Inline: inline, BlockCount: t.source.BlockCount,
		UserMetadata: []*pb.Meta{{Key: key, Value: value}}, ModifiedUnixMs: a.nowUnixMs,
	}
	if table.BlockCount > 0 {
		blocks, groups := a.readPage(t.source, 0)
		table.Blocks, table.Redundancy = blocks, a.bucketRedundancy(protocol.GatewayBucket)
		if groups == nil || uint64(len(blocks.PlainSizes)) != table.BlockCount || a.holdBlocks(groups, table.Redundancy) != nil {
			return // no gateway has stored this
		}
	}
	a.placeObject(protocol.GatewayBucket, t.name, table, t.old, nil)
}

// maxPartTableUsers bounds the versions of one object that guardPartTable examines. If there are more, the part table
// is not deleted.
const maxPartTableUsers = 10_000

// guardPartTable refuses the conditional delete of a part table while a version in the bucket or the trash refers to
// it. Gateways clean up with such deletes, and can neither see a former bucket's trash nor read all versions of a name
// atomically.
func (a *applier) guardPartTable(v *Stored, p *pb.Precondition) error {
	path, isTable := strings.CutPrefix(v.Name, protocol.PartTablePrefix)
	if a.level() < 4 || v.Bucket != protocol.GatewayBucket || !isTable || p.GetKind() != pb.Precondition_IF_VERSION {
		return nil
	}
	bucket, _, _ := strings.Cut(path, "/")
	name, value := describedName(v.Object), protocol.StoredPartTable+path[strings.LastIndexByte(path, '/')+1:]
	needed, rows := partTableOf(a.findObject(keyObject(bucket, name))) == value, 0
	for _, table := range []byte{tableHistory, tableTrash} {
		a.noteError(a.Scan(append(keyOfName(table, bucket, name), 0), keyAfterName(table, bucket, name), func(_, row []byte) bool {
			rows++
			needed = needed || rows > maxPartTableUsers || bytes.Contains(row, []byte(value)) // an id is a hash, so no row has it by chance
			return !needed
		}))
	}
	if needed {
		return protocol.Errorf(protocol.PreconditionFailed, "a version of %s in bucket %s needs this table of parts", protocol.Quote(name), bucket)
	}
	return nil
}

// partTableOf returns the value of protocol.PartTableKey. o may be nil.
func partTableOf(o *record.Object) string {
	for _, m := range o.GetUserMetadata() {
		if m.Key == protocol.PartTableKey {
			return m.Value
		}
	}
	return ""
}

// describedName returns the name of the object that a multipart part table describes.
func describedName(table *record.Object) string {
	for _, m := range table.UserMetadata {
		switch m.Key {
		case protocol.GatewayNameKey:
			return m.Value
		case protocol.GatewayNameKey + protocol.EncodedNameSuffix:
			name, _ := base64.StdEncoding.DecodeString(m.Value)
			return string(name)
		}
	}
	return ""
}
