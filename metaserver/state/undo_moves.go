package state

import (
	"bytes"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An undo that covers only the target of a move would leave the object current under neither name. So a moved object
// names its source, if its bucket can be undone.

// noteMove records that object, which is about to be stored in bucket, was moved there.
func (a *applier) noteMove(bucket string, object *record.Object, from *pb.ObjectVersion) {
	// The commit of a multipart upload deletes the upload's record, which is no move.
	if from == nil || from.Bucket == protocol.GatewayBucket || a.level() < attributeHistoryLevel {
		return
	}
	if row := a.peekBucketRow(bucket); row.TrashKeepMs > 0 || HasVersioning(row) {
		object.MovedFrom = &pb.ObjectVersion{Bucket: from.Bucket, Name: from.Name}
	}
}

// findMissingSource returns the place from which o was moved, unless o is back there or the job covers that place. Of
// another bucket, it returns only the name, because the caller may have no right to list it.
func (s *copyStep) findMissingSource(o *record.Object) string {
	from := o.MovedFrom
	if from == nil || from.Bucket == s.job.Bucket && strings.HasPrefix(from.Name, s.job.Prefix) {
		return ""
	}
	switch back := s.findObject(keyObject(from.Bucket, from.Name)); {
	case back != nil && back.Size == o.Size && bytes.Equal(back.Digest, o.Digest):
		return ""
	case from.Bucket != s.job.Bucket:
		return from.Bucket
	}
	return from.Bucket + "/" + from.Name
}
