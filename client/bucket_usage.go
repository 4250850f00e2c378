package client

import (
	"context"
	"io/fs"
	"iter"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Amount is a number of objects and the sum of their sizes, before deduplication, compression and replication.
type Amount struct{ Objects, Bytes int64 }

// Usage is what a bucket holds at one version of the log. It is exact, unless Counting is set.
type Usage struct {
	Bucket string
	// Total is what counts for the quota: the sum of Current, Noncurrent, Trash, Snapshots and Uploads.
	Total Amount
	// Quota limits Total. Zero bytes or objects mean no limit.
	Quota                      Amount
	Current, Noncurrent, Trash Amount
	// Snapshots are the objects that only snapshots keep.
	Snapshots Amount
	// Uploads are the unfinished multipart uploads of S3. Each is one object, with the bytes of its parts.
	Uploads Amount
	// Puts are running puts and copies that have more than protocol.MaxBlocksPerPage blocks already.
	Puts          Amount
	DeleteMarkers int64
	// Counting means that the cluster is still counting the objects of a migrated store, or moving them in from MinIO,
	// so some may be missing.
	Counting bool
	Version  Version
}

// Usage returns the usage of a bucket, which need not exist. It costs the same for a bucket of any size. It takes
// WithLevel.
func (c *Client) Usage(ctx context.Context, bucket string, opts ...Option) (Usage, error) {
	o, err := applyOptions(verbBucket, opts)
	if err == nil {
		err = protocol.CheckBucket(bucket)
	}
	if err != nil {
		return Usage{}, err
	}
	q := &pb.UsageRequest{Bucket: bucket, Level: o.level.toWire()}
	if o.level == Session {
		q.MinVersion = pbversion.To(c.meta.HighestSeen())
	}
	var ans pb.UsageAnswer
	if err := c.Ask(ctx, protocol.PathUsageGet, q, &ans); err != nil {
		return Usage{}, err
	}
	if len(ans.GetBuckets()) != 1 {
		return Usage{}, protocol.Errorf(protocol.Internal, "a metaserver returned the usage of %d buckets instead of one", len(ans.GetBuckets()))
	}
	return usageFromWire(&ans, ans.GetBuckets()[0]), nil
}

// ListUsage iterates over the usage of the buckets of ListBuckets, and of deleted buckets that still have a trash or
// uploads. It takes the same options. An error ends the iteration.
func (c *Client) ListUsage(ctx context.Context, opts ...Option) iter.Seq2[Usage, error] {
	return listBuckets(ctx, c, opts, func(q *pb.BucketListRequest) (page []Usage, next string, err error) {
		var ans pb.UsageAnswer
		err = c.Ask(ctx, protocol.PathUsageList, q, &ans)
		for _, u := range ans.GetBuckets() {
			page = append(page, usageFromWire(&ans, u))
		}
		return page, ans.GetNext(), err
	})
}

func usageFromWire(ans *pb.UsageAnswer, u *pb.BucketUsage) Usage {
	return Usage{
		Bucket: u.GetBucket(), Total: amountFromWire(u.GetTotal()), Quota: amountFromWire(u.GetQuota()),
		Current: amountFromWire(u.GetCurrent()), Noncurrent: amountFromWire(u.GetNoncurrent()), Trash: amountFromWire(u.GetTrash()),
		Uploads: amountFromWire(u.GetUploads()), Puts: amountFromWire(u.GetPuts()), DeleteMarkers: int64(u.GetDeleteMarkers().GetObjects()),
		Snapshots: amountFromWire(u.GetSnapshots()), Counting: ans.GetCounting(), Version: pbversion.From(ans.GetVersion()),
	}
}

func amountFromWire(x *pb.Amount) Amount { return Amount{int64(x.GetObjects()), int64(x.GetBytes())} }

// quotaToWire converts a field of BucketChange. A negative quota becomes one that every metaserver refuses.
func quotaToWire(quota *int64) *uint64 {
	if quota == nil {
		return nil
	}
	return new(uint64(*quota))
}

// CheckQuota returns ErrQuotaExceeded if a put of size bytes under this name would fail with it now. It reserves
// nothing: the commit decides. Put checks by itself before it stores blocks, and also counts other running puts.
func (c *Client) CheckQuota(ctx context.Context, bucket, name string, size int64) error {
	return c.Ask(ctx, protocol.PathQuotaCheck, &pb.QuotaCheckRequest{Bucket: bucket, Name: name, Size: uint64(max(size, 0))}, &pb.QuotaCheckAnswer{})
}

// size returns the size of the content if the reader reports it, as files and the readers of packages bytes and io do.
// Otherwise it returns 0.
func (s *source) size() int64 {
	switch r := s.at.(type) {
	case interface{ Size() int64 }:
		return r.Size() - s.base
	case interface{ Stat() (fs.FileInfo, error) }:
		if info, err := r.Stat(); err == nil && info.Mode().IsRegular() {
			return info.Size() - s.base
		}
	}
	return 0
}
