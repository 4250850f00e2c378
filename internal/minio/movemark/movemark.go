// Package movemark is what the metaservers know of a move from MinIO (package moving): which buckets are still moving,
// and which requests come from the one server that can see MinIO's files.
package movemark

import (
	"bytes"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Cursor is the import cursor that a bucket has while it moves.
const Cursor = "move from MinIO"

// HasCursor reports whether the cursors of one bucket say that it is moving. They fit into one page.
func HasCursor(list *pb.CursorListAnswer) bool {
	return slices.ContainsFunc(list.GetCursors(), func(c *pb.ImportCursor) bool { return c.GetName() == Cursor })
}

// Address returns the sender's address in the change feed events and audit records of the move's own imports. It is 0.0.0.0,
// from which no client can connect.
func Address() []byte { return make([]byte, 4) }

// IsImport reports whether an event comes from the move. Nobody is notified of it.
func IsImport(e *pb.FeedEvent) bool { return bytes.Equal(e.GetFrom(), Address()) }

// Sender says who has marked a request. The mark is the first byte in the place of a gateway's delegation, and follows the
// format numbers of access.Delegation and exportaccess.
type Sender byte

const (
	// Other cannot see MinIO's files.
	Other Sender = 0
	// Gateway serves clients from both stores. A client's delegation may follow the mark.
	Gateway Sender = 4
	// Mover copies and verifies objects. Bucket policies do not apply to it.
	Mover Sender = 5
)

// Mark returns the delegation with the sender's mark. delegation may be empty.
func (s Sender) Mark(delegation []byte) []byte { return append([]byte{byte(s)}, delegation...) }

// Cut is the reverse of Mark.
func Cut(marked string) (s Sender, delegation string) {
	switch {
	case marked == "":
	case Sender(marked[0]) == Gateway:
		return Gateway, marked[1:]
	case Sender(marked[0]) == Mover: // It acts for nobody else.
		return Mover, ""
	}
	return Other, marked
}

// RecordPrefix begins the names of all objects that a move keeps in protocol.GatewayBucket.
const RecordPrefix = "minio-"

// Fence is an empty object in protocol.GatewayBucket. The log refuses a write with a fenced mark unless it has the mark's version.
const Fence = RecordPrefix + "fence"

// MarkFenced returns the mover's mark with a version of Fence. A zero version makes the metaserver ask for another.
func MarkFenced(fence protocol.Version) []byte { return Mover.Mark(fence.AppendBinary(nil)) }

// FindFence is the reverse of MarkFenced. A damaged version counts as zero.
func FindFence(marked string) (fence protocol.Version, isFenced bool) {
	if len(marked) < 2 || Sender(marked[0]) != Mover {
		return fence, false
	}
	fence, _ = protocol.VersionFromBytes([]byte(marked[1:]))
	return fence, true
}

// A bucket with a trash can be read as of earlier versions of the log, at which the state had only a part of it. So its move leaves
// an empty object in protocol.GatewayBucket. That has the version at which the move ended, and in its metadata that of the start.
const (
	EndedPrefix = RecordPrefix + "moved/"
	BegunKey    = "begun"
)

const reason = " is still moving in from MinIO"

// Refuse returns the error for a request that must wait until the bucket has moved. Its kind is one that clients do not retry,
// because that can take days.
func Refuse(bucket, consequence string) error {
	return protocol.Errorf(protocol.Conflict, "bucket %s%s, so %s; try again when `ashlar status` shows that it has moved", bucket, reason, consequence)
}

// IsRefusal reports whether err comes from Refuse.
func IsRefusal(err error) bool {
	if err == nil || protocol.KindOf(err) != protocol.Conflict {
		return false
	}
	_, rest, _ := strings.Cut(strings.TrimPrefix(protocol.AsError(err).Detail, "bucket "), " ")
	return strings.HasPrefix(" "+rest, reason)
}
