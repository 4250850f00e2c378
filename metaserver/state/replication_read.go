package state

import (
	"fmt"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxMissingReplicas bounds how many records Replicas reads of buckets that should be replicated to this cluster, but
// do not exist here yet.
const maxMissingReplicas = 10_000

// Replicas returns the buckets that are replicated from another cluster, followed by those that should be but are still
// missing. The missing ones have no report time.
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
	if err != nil {
		return nil, err
	}
	return addMissingReplicas(r, replicas)
}

func addMissingReplicas(r Reader, replicas []*pb.Replica) ([]*pb.Replica, error) {
	byBucket := map[string]*pb.Replica{}
	for _, one := range replicas {
		byBucket[one.Bucket] = one
	}
	prefix, read := keyObject(protocol.GatewayBucket, protocol.MissingReplicaPrefix), 0
	err := scanRows(r, prefix, func(key []byte, o *record.Object) bool {
		bucket, fields := string(key[len(prefix):]), map[string]string{}
		for _, m := range o.UserMetadata {
			fields[m.Key] = m.Value
		}
		switch following := byBucket[bucket]; {
		case following == nil:
			replicas = append(replicas, &pb.Replica{Bucket: bucket, Report: &pb.ReplicaReport{Phase: protocol.PhaseFailed, Error: fields["reason"]}})
		case fmt.Sprintf("%x", following.Source) != fields["source"] && following.Report != nil:
			following.Report.Lacks = append(following.Report.Lacks, fields["reason"])
		}
		read++
		return read < maxMissingReplicas
	})
	return replicas, err
}

// describeReplica adds to resp how far a bucket was replicated to this cluster, for use by the former source cluster.
// It omits the replication status report, which can name other tenants' buckets.
func describeReplica(r Reader, bucket string, resp *pb.BucketGetAnswer) error {
	cursor, head := &pb.ImportCursor{}, &pb.Replica{}
	isCopy, err := load(r, keyCursor(bucket, protocol.ReplicaCursor), cursor)
	if resp.IsOriginal = !isCopy; !isCopy || err != nil || head.UnmarshalVT(cursor.Value) != nil || head.Format != protocol.ReplicaFormat {
		return err
	}
	resp.ReplicaVersion = cursor.Version
	resp.Replica, err = (&pb.Replica{Source: head.Source, Promoted: head.Promoted, Filter: head.Filter, Complete: head.Complete}).MarshalVT()
	return err
}

// isUnfinishedReplica reports whether a bucket is replicated to this cluster, and has never had all that its source has.
func isUnfinishedReplica(r Reader, bucket string) (bool, error) {
	cursor, head := &pb.ImportCursor{}, &pb.Replica{}
	isCopy, err := load(r, keyCursor(bucket, protocol.ReplicaCursor), cursor)
	return isCopy && head.UnmarshalVT(cursor.Value) == nil && VersionFromPB(head.Complete).IsZero(), err
}
