package state

import (
	"fmt"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// FindBucketGap says why current objects with this prefix may be absent although nobody has deleted them, or returns
// nil. A client that took such a bucket for an empty one would delete its own copies.
func FindBucketGap(r Reader, bucket, prefix string) (*pb.BucketGap, error) {
	if validateCreatable(bucket) != nil { // The cluster's own buckets always exist.
		return nil, nil
	}
	row, err := BucketRow(r, bucket)
	switch {
	case err != nil:
		return nil, err
	case !IsCreated(row):
		return findAbsence(r, bucket, row)
	case row.UnfinishedFork != nil:
		return &pb.BucketGap{Detail: protocol.AsError(unfinishedForkError(bucket, row.UnfinishedFork)).Detail}, nil
	case HasSetting(row, kindFirstCopy):
		return findFirstCopy(r, bucket)
	case row.Returned != nil:
		return findRunningReturn(r, bucket, prefix, row)
	}
	return nil, nil
}

func findAbsence(r Reader, bucket string, row *record.Bucket) (*pb.BucketGap, error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	info, err := describeBucket(r, cluster, bucket, row)
	if err != nil || info.State != pb.BucketState_BUCKET_STATE_ABSENT {
		return nil, err
	}
	return &pb.BucketGap{IsAbsent: true, Detail: "there is no bucket " + bucket}, nil
}

// findRunningReturn looks for the restore that has recreated a deleted bucket. Its job has the log version after that
// of the bucket, or after that of its undo snapshot. A later restore finds a bucket that is in use, and leaves no gap.
func findRunningReturn(r Reader, bucket, prefix string, row *record.Bucket) (*pb.BucketGap, error) {
	next := VersionFromPB(row.Created).Next()
	for _, begun := range []protocol.Version{next, next.Next()} {
		job := &record.PrefixJob{}
		if _, err := load(r, keyPrefixJob(begun), job); err != nil {
			return nil, err
		}
		isFilling := job.State == record.PrefixJob_RUNNING && job.Copy.GetBucketReturn() != nil
		if isFilling && overlaps(keyObject(job.Bucket, job.Prefix), keyObject(bucket, prefix)) {
			detail := fmt.Sprintf("bucket %s was deleted, and the job %s has not restored all its objects yet; wait for its end, which `ashlar job list` shows",
				bucket, PrefixJobName(job))
			return &pb.BucketGap{Detail: detail}, nil
		}
	}
	return nil, nil
}
