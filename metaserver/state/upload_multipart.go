package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Gateways keep a multipart upload as objects of protocol.GatewayBucket:
//
//	upload/BUCKET/NAME  ID   its record; two spaces come before the id
//	part/ID/NUMBER           a part
//
// Parts are charged to the bucket that their upload's record names, as long as the record exists. So the commit that
// completes an upload, and deletes its record, frees the quota that it needs. The accounting depends only on object
// names, so it also works for the gateways of earlier releases.
//
// An index links the parts of a multipart upload to its record. Each row holds a number, and is deleted when that
// reaches zero:
//
//	'P' id          the bytes of the parts
//	'P' id bucket   the records in this bucket
//
// Gateways create one record per multipart upload id. If the record was copied, the parts are charged to the first
// bucket.

// SplitMultipart extracts the multipart upload id from the name of an object in protocol.GatewayBucket, or returns "".
// bucket is empty for a part.
func SplitMultipart(name string) (id, bucket string) {
	const size = protocol.MultipartIDLength
	if rest, found := strings.CutPrefix(name, protocol.PartPrefix); found && len(rest) > size && rest[size] == '/' {
		return rest[:size], ""
	}
	if rest, found := strings.CutPrefix(name, protocol.MultipartPrefix); found {
		if bucket, rest, _ = strings.Cut(rest, "/"); len(rest) > size && validateCreatable(bucket) == nil {
			return rest[len(rest)-size:], bucket
		}
	}
	return "", ""
}

func keyMultipart(id, bucket string) []byte { return keyInTable(tableMultiparts, []byte(id+bucket)) }

// bucketOfParts returns the bucket whose usage includes the parts of a multipart upload, or "".
func (a *applier) bucketOfParts(id string) (bucket string) {
	prefix := keyMultipart(id, "")
	a.noteError(a.Scan(keyMultipart(id, "\x00"), prefixEnd(prefix), func(key, _ []byte) bool {
		bucket = string(key[len(prefix):])
		return false
	}))
	return bucket
}

// FindMultipart returns the buckets that have a record of a multipart upload, and whether the upload has non-empty
// parts.
func FindMultipart(r Reader, id string) (buckets []string, hasParts bool, err error) {
	prefix := keyMultipart(id, "")
	err = r.Scan(prefix, prefixEnd(prefix), func(key, _ []byte) bool {
		if bucket := string(key[len(prefix):]); bucket == "" {
			hasParts = true
		} else {
			buckets = append(buckets, bucket)
		}
		return true
	})
	return buckets, hasParts, err
}

// FindMultipartRecord returns the name of a multipart upload's record, or "" if it is not among the bucket's first
// limit records.
func FindMultipartRecord(r Reader, id, bucket string, limit int) (name string, err error) {
	prefix := keyObject(protocol.GatewayBucket, protocol.MultipartPrefix+bucket+"/")
	err = r.Scan(prefix, prefixEnd(prefix), func(key, _ []byte) bool {
		if bytes.HasSuffix(key, []byte(id)) {
			_, name = splitObjectKey(key)
		}
		limit--
		return name == "" && limit > 0
	})
	return name, err
}

// guardLeftUploads refuses to reuse a bucket name while multipart uploads of an earlier bucket remain under it. They
// may be too many for one entry, so the proposer aborts them (LeftUploads).
func (a *applier) guardLeftUploads(bucket string) error {
	if a.level() >= 4 && a.hasRows(keyObject(protocol.GatewayBucket, uploadRecordsOf(bucket))) {
		return protocol.Errorf(protocol.Busy, "the multipart uploads of an earlier bucket %s are being deleted; send the request again", bucket)
	}
	return nil
}

// LeftUploads returns the next delete that aborts the multipart uploads of a bucket that does not exist, or nil if
// there is nothing to delete.
func LeftUploads(r Reader, bucket string) (*pb.DeleteRequest, error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	if found, err := FindBucketState(r, cluster, bucket); err != nil || found != pb.BucketState_BUCKET_STATE_ABSENT {
		return nil, err
	}
	return planUploadDelete(r, bucket)
}

const uploadsRemain = "the bucket's multipart uploads must be aborted before it is deleted; send the request again"

// WaitsForUploads reports whether the deletion of a bucket was refused only because of its multipart uploads.
func WaitsForUploads(err error) bool {
	return err != nil && protocol.AsError(err).Detail == uploadsRemain
}

// BlockingUploads is LeftUploads for a command to delete a bucket that WaitsForUploads. It returns nil if the command would now
// be refused for another reason.
func BlockingUploads(r Reader, c *record.Command) (*pb.DeleteRequest, error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	a, q := readingApplier(r, cluster), c.GetDeleteBucket()
	refusal := cmp.Or(a.guardAccessCheck(c), a.guardDeleteBucket(q, a.bucketRow(q.Bucket)))
	if refusal != nil || a.err != nil {
		return nil, a.err
	}
	return planUploadDelete(r, q.Bucket)
}

// planUploadDelete puts an upload's record after its parts, so the remaining parts can always be found.
func planUploadDelete(r Reader, bucket string) (*pb.DeleteRequest, error) {
	records, err := readDeleteItems(r, uploadRecordsOf(bucket))
	if len(records) == 0 || err != nil {
		return nil, err
	}
	q := &pb.DeleteRequest{Bucket: protocol.GatewayBucket}
	for _, upload := range records {
		if id, _ := SplitMultipart(upload.Name); id != "" {
			parts, err := readDeleteItems(r, protocol.PartPrefix+id+"/")
			if err != nil {
				return nil, err
			}
			q.Items = append(q.Items, parts...)
		}
		if q.Items = append(q.Items, upload); len(q.Items) >= protocol.MaxDeleteBatch {
			q.Items = q.Items[:protocol.MaxDeleteBatch]
			break
		}
	}
	return q, nil
}

// readDeleteItems lists the first objects under a prefix of protocol.GatewayBucket, as many as fit into one delete
// request.
func readDeleteItems(r Reader, prefix string) (items []*pb.DeleteItem, err error) {
	err = scanRows(r, keyObject(protocol.GatewayBucket, prefix), func(key []byte, o *record.Object) bool {
		_, name := splitObjectKey(key)
		items = append(items, &pb.DeleteItem{Name: name, Precondition: &pb.Precondition{Kind: pb.Precondition_IF_VERSION, Version: o.Version}})
		return len(items) < protocol.MaxDeleteBatch
	})
	return items, err
}

// chargeMultipart updates bucket usage and the multipart index when a part or an upload record is added or removed.
func (a *applier) chargeMultipart(name string, size, sign uint64) {
	id, bucket := SplitMultipart(name)
	if id == "" {
		return
	}
	before := a.bucketOfParts(id)
	if bucket == "" {
		a.addToNumber(keyMultipart(id, ""), sign*size)
		a.chargeParts(before, size, sign)
		return
	}
	a.addToNumber(keyMultipart(id, bucket), sign)
	a.changeOf(bucket)[usageUploads].objects += sign
	parts := a.readNumber(keyMultipart(id, ""))
	a.chargeParts(before, parts, ^uint64(0))
	a.chargeParts(a.bucketOfParts(id), parts, 1)
}

func (a *applier) chargeParts(bucket string, size, sign uint64) {
	if bucket != "" {
		a.changeOf(bucket)[usageUploads].bytes += sign * size
	}
}

func (a *applier) readNumber(key []byte) uint64 {
	value, found, _ := a.Get(key) // a.err records any error
	if !found {
		return 0
	}
	if len(value) != 8 {
		a.noteError(protocol.Errorf(protocol.Corrupt, "the row at key %x is damaged", key))
		return 0
	}
	return binary.BigEndian.Uint64(value)
}

func (a *applier) addToNumber(key []byte, change uint64) {
	if sum := a.readNumber(key) + change; sum == 0 {
		a.delete(key)
	} else {
		a.put(key, binary.BigEndian.AppendUint64(nil, sum))
	}
}
