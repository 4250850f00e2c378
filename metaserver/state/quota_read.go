package state

import (
	"cmp"
	"math"
	"strconv"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// BucketUsage returns the usage and the quota of one bucket, which need not exist.
func BucketUsage(r Reader, q *pb.UsageRequest) (*pb.UsageAnswer, error) {
	if err := protocol.CheckBucket(q.Bucket); err != nil {
		return nil, err
	}
	return describeUsages(r, []string{q.Bucket}, "")
}

// ListUsage returns one page of the buckets that exist, or that are gone and still have a trash or uploads.
func ListUsage(r Reader, q *pb.BucketListRequest) (*pb.UsageAnswer, error) {
	if err := validateList(&pb.ListRequest{Prefix: q.Prefix, After: q.After}); err != nil {
		return nil, err
	}
	names, next, err := listUsedNames(r, q.Prefix, q.After, q.Limit)
	if err != nil {
		return nil, err
	}
	return describeUsages(r, names, next)
}

// listUsedNames is listBucketNames for the buckets that exist or have usage.
func listUsedNames(r Reader, prefix, after string, limit uint32) (names []string, next string, err error) {
	used := &bucketSource{base: []byte{tableUsage}, counts: func(string, []byte) bool { return true }}
	return listBucketNames(r, prefix, after, limit, true, used)
}

func describeUsages(r Reader, buckets []string, next string) (*pb.UsageAnswer, error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	if err := readingApplier(r, cluster).guardLevel(3); err != nil {
		return nil, err
	}
	ans := &pb.UsageAnswer{Next: next, Counting: IsCountingUsage(cluster), Version: VersionToPB(PresentVersion(cluster))}
	for _, bucket := range buckets {
		row, err := BucketRow(r, bucket)
		used, failed := readUsage(r, bucket)
		if err = cmp.Or(err, failed); err != nil {
			return nil, err
		}
		ans.Buckets = append(ans.Buckets, used.toPB(bucket, row))
	}
	return ans, nil
}

// ScanUsage calls fn for each bucket that holds anything, by name.
func ScanUsage(r Reader, fn func(*pb.BucketUsage)) error {
	limited := map[string]*record.Bucket{}
	err := scanRows(r, []byte{tableBuckets}, func(key []byte, row *record.Bucket) bool {
		if hasQuota(row) {
			limited[string(key[1:])] = row
		}
		return true
	})
	if err != nil {
		return err
	}
	return scanRows(r, []byte{tableUsage}, func(key []byte, row *record.Usage) bool {
		settings := limited[string(key[1:])]
		fn(usageFromRow(row).toPB(string(key[1:]), cmp.Or(settings, &record.Bucket{})))
		return true
	})
}

// QuotaShare returns the fraction of its quota that a bucket uses, or 0 if it has none. With quotas on both bytes and
// objects, it returns the larger fraction.
func QuotaShare(u *pb.BucketUsage) float64 {
	share := func(used, quota uint64) float64 {
		if quota == 0 {
			return 0
		}
		return float64(used) / float64(quota)
	}
	return max(share(u.Total.GetBytes(), u.Quota.GetBytes()), share(u.Total.GetObjects(), u.Quota.GetObjects()))
}

// QuotaShares returns the QuotaShare of each bucket that has a quota and holds anything.
func QuotaShares(r Reader) (map[string]float64, error) {
	if cluster, err := ClusterRow(r); err != nil || !cluster.GetQuotasUsed() {
		return nil, err
	}
	shares := map[string]float64{}
	return shares, ScanUsage(r, func(u *pb.BucketUsage) {
		if u.Quota != nil {
			shares[u.Bucket] = QuotaShare(u)
		}
	})
}

func (u usage) toPB(bucket string, row *record.Bucket) *pb.BucketUsage {
	return &pb.BucketUsage{
		Bucket: bucket, Quota: quotaToPB(row), Total: u.total().toPB(), Current: u[usageCurrent].toPB(), Noncurrent: u[usageNoncurrent].toPB(),
		DeleteMarkers: u[usageMarkers].toPB(), Trash: u[usageTrash].toPB(), Uploads: u[usageUploads].toPB(), Puts: u[usagePuts].toPB(),
		Snapshots: u[usageSnapshots].toPB(),
	}
}

func (x amount) toPB() *pb.Amount {
	if x == (amount{}) {
		return nil
	}
	return &pb.Amount{Objects: x.objects, Bytes: x.bytes}
}

// CheckQuota returns the error with which a commit of this object would be refused now: for its precondition, for a lock
// in a bucket without object lock, or for the quota of its bucket or owner.
func CheckQuota(r Reader, q *pb.QuotaCheckRequest, callerOwner string) (*pb.QuotaCheckAnswer, error) {
	if err := validateObjectName(q.Bucket, q.Name); err != nil {
		return nil, err
	}
	if q.Size > math.MaxInt64 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the object size of %d bytes is too large", q.Size)
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	a := readingApplier(r, cluster)
	a.asked.access = &record.AccessCheck{Owner: callerOwner}
	refusal := cmp.Or(a.guardPutOptions(q), a.guardQuota(write{bucket: q.Bucket, name: q.Name, size: q.Size}))
	if bucket := q.Reservation.GetPartOf(); bucket != "" && refusal == nil {
		a.asked.access.Buckets = []string{bucket}
		refusal = a.guardLatePart(&pb.CommitRequest{Bucket: q.Bucket, Name: q.Name})
	}
	if err := cmp.Or(a.err, refusal); err != nil {
		return nil, err
	}
	return &pb.QuotaCheckAnswer{Version: VersionToPB(PresentVersion(cluster))}, nil
}

// guardPutOptions checks the precondition and the lock of a put that has yet to send its content.
func (a *applier) guardPutOptions(q *pb.QuotaCheckRequest) error {
	if q.Precondition != nil {
		old := a.findObject(keyObject(q.Bucket, q.Name))
		err := cmp.Or(validatePrecondition(q.Precondition), checkPrecondition(q.Precondition, old != nil, VersionFromPB(old.GetVersion())))
		if err != nil {
			return err
		}
	}
	if q.Lock != nil && !a.bucketRow(q.Bucket).ObjectLock {
		return noObjectLockError(q.Bucket)
	}
	return nil
}

// ScanByteQuotas calls fn for each quota on bytes that applies to a put: that of its bucket, and that of the bucket's
// owner. It returns how many bytes of them the commit would free by replacing an object.
func ScanByteQuotas(r Reader, q *pb.QuotaCheckRequest, fn func(of string, limit, used uint64)) (freed uint64, err error) {
	cluster, err := ClusterRow(r)
	if err = cmp.Or(err, validateObjectName(q.Bucket, q.Name)); err != nil {
		return 0, err
	}
	a, w := readingApplier(r, cluster), write{bucket: q.Bucket, name: q.Name}
	bucket := a.chargedBucket(w)
	if limit := a.bucketRow(bucket).QuotaBytes; limit > 0 {
		fn("bucket "+bucket, limit, a.usageOf(bucket).total().bytes)
	}
	if cluster.OwnersCounted {
		owner := a.chargeOf(bucket).owner
		if limit := a.quotaOfOwner(owner).GetQuotaBytes(); limit > 0 {
			fn("the owner "+strconv.Quote(owner), limit, a.loadOwnerUsage(owner).bytes)
		}
	}
	growth := int64(a.tryWrite(w).changeOf(bucket).total().bytes)
	return uint64(max(-growth, 0)), a.err
}

// readingApplier returns an applier over r, so that read requests can reuse the checks that commands run. It does not
// load the node rows.
func readingApplier(r Reader, cluster *record.Cluster) *applier {
	return &applier{tx: tx{base: r}, m: &Machine{cluster: cluster}, cluster: cluster}
}
