package state

import (
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Replicas returns what replicators have reported about the buckets that follow another cluster, by bucket. Any operator
// can write a cursor, so it leaves out one that it cannot read.
func Replicas(r Reader) (replicas []*pb.Replica, err error) {
	err = r.Scan([]byte{tableCursors}, prefixEnd([]byte{tableCursors}), func(key, value []byte) bool {
		bucket, name := splitObjectKey(key)
		if name != protocol.ReplicaCursor {
			return true
		}
		cursor, replica := &pb.ImportCursor{}, &pb.Replica{}
		if decode(key, value, cursor) == nil && replica.UnmarshalVT(cursor.Value) == nil && replica.Format == protocol.ReplicaFormat && !replica.Promoted {
			replica.Bucket, replica.ReportedUnixMs = bucket, cursor.MovedUnixMs
			replicas = append(replicas, replica)
		}
		return true
	})
	return replicas, err
}
