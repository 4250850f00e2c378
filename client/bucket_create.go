package client

import (
	"context"
	"iter"
	"strings"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// BucketState says whether a bucket exists, and where its S3 settings are.
type BucketState int

// The states of a bucket.
const (
	// BucketUnknown is the zero value. No bucket has it.
	BucketUnknown = BucketState(pb.BucketState_BUCKET_STATE_UNKNOWN)
	// BucketAbsent has no objects and was not created.
	BucketAbsent = BucketState(pb.BucketState_BUCKET_STATE_ABSENT)
	// BucketImplicit was created by its first object, and disappears with its last.
	BucketImplicit = BucketState(pb.BucketState_BUCKET_STATE_IMPLICIT)
	// BucketMarked has its settings in protocol.GatewayBucket, in the format of release 0.2. The leader will adopt it.
	BucketMarked = BucketState(pb.BucketState_BUCKET_STATE_MARKED)
	// BucketAdopting is a marked bucket whose settings are being copied. They cannot change meanwhile.
	BucketAdopting = BucketState(pb.BucketState_BUCKET_STATE_ADOPTING)
	// BucketCreated was created explicitly or has been adopted, and has all its settings in the cluster's metadata.
	BucketCreated = BucketState(pb.BucketState_BUCKET_STATE_CREATED)
)

// String returns a word such as "created".
func (s BucketState) String() string {
	return strings.ToLower(strings.TrimPrefix(pb.BucketState(s).String(), "BUCKET_STATE_"))
}

// CreateBucket makes a bucket that exists even without objects, together with its settings. If one of them is refused,
// the bucket is not created. It fails with ErrBucketExists if the bucket exists in any state.
func (c *Client) CreateBucket(ctx context.Context, bucket string, settings BucketChange) (Bucket, error) {
	storage, fields, err := settings.split(bucket)
	if err != nil {
		return Bucket{}, err
	}
	return c.changeWhole(ctx, protocol.PathBucketCreate, storage, func(call *pb.Call, storage *pb.BucketSetRequest) rpc.Message {
		return &pb.BucketCreateRequest{Call: call, Bucket: bucket, Change: fields, Storage: storage, AcceptWiderAccess: settings.AcceptWiderAccess}
	})
}

// DeleteBucket deletes a bucket with its owner and its S3 settings. It fails with ErrBucketNotEmpty or
// ErrNoSuchBucket. With IfVersion, the bucket must be the one that was created at that version (Bucket.Created).
// The trash, its setting, the replication factor, the erasure code and the quota stay. While the trash has objects, RestorePrefix and
// Undelete bring the bucket back. The trash does not prevent the deletion, because S3
// clients cannot see or empty it.
func (c *Client) DeleteBucket(ctx context.Context, bucket string, opts ...Option) (Bucket, error) {
	o, err := applyOptions(verbSetBucket, opts)
	if err == nil {
		err = protocol.CheckBucket(bucket)
	}
	if err != nil {
		return Bucket{}, err
	}
	return c.changeBucket(ctx, protocol.PathBucketDelete, func(call *pb.Call) rpc.Message {
		return &pb.BucketDeleteRequest{Call: call, Bucket: bucket, Created: o.ifVersion}
	})
}

func (c *Client) changeBucket(ctx context.Context, path string, build func(*pb.Call) rpc.Message) (Bucket, error) {
	var ans pb.BucketChangeAnswer
	err := c.mutate(ctx, path, build, &ans)
	b := bucketFromWire(ans.GetBucket())
	c.noteCut(b)
	return b, err
}

// mutate sends a change that takes effect once.
func (c *Client) mutate(ctx context.Context, path string, build func(*pb.Call) rpc.Message, ans rpc.Message) error {
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return err
	}
	defer end()
	return c.meta.Mutate(ctx, nil, path, build, ans)
}

// CreatesRows reports whether an implicit bucket needs no adoption. It is false only in a store of release 0.1 or 0.2,
// until the leader has adopted its buckets. bucket is any that the client may read.
func (c *Client) CreatesRows(ctx context.Context, bucket string) (bool, error) {
	var ans pb.BucketGetAnswer
	err := c.Ask(ctx, protocol.PathBucketGet, &pb.BucketGetRequest{Bucket: bucket}, &ans)
	return ans.GetCreatesRows(), err
}

// Adopt sends one step of the adoption, which moves a bucket's S3 settings into the metadata, and returns the resulting
// bucket. If more is true, the caller must repeat the step CLEAN. The leader runs the whole adoption.
func (c *Client) Adopt(ctx context.Context, step *pb.BucketAdoptRequest) (b Bucket, more bool, err error) {
	var ans pb.BucketChangeAnswer
	err = c.Ask(ctx, protocol.PathBucketAdopt, step, &ans)
	return bucketFromWire(ans.GetBucket()), ans.GetMore(), err
}

// ListBuckets iterates over the buckets that exist in any state and that the client may list, by name. It takes
// WithPrefix, StartAfter, WithPageSize and WithLevel. An error ends the iteration.
func (c *Client) ListBuckets(ctx context.Context, opts ...Option) iter.Seq2[Bucket, error] {
	return listBuckets(ctx, c, opts, func(q *pb.BucketListRequest) (page []Bucket, next string, err error) {
		var ans pb.BucketListAnswer
		err = c.Ask(ctx, protocol.PathBucketList, q, &ans)
		for _, b := range ans.GetBuckets() {
			page = append(page, bucketFromWire(b))
		}
		return page, ans.GetNext(), err
	})
}

// listBuckets iterates over the pages that ask returns.
func listBuckets[T any](ctx context.Context, c *Client, opts []Option, ask func(*pb.BucketListRequest) (page []T, next string, err error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		o, err := applyOptions(verbList, opts)
		q := &pb.BucketListRequest{Prefix: o.prefix, After: o.startAfter, Limit: uint32(min(max(o.pageSize, 0), protocol.MaxListPage)), Level: o.level.toWire()}
		for err == nil {
			if o.level == Session {
				q.MinVersion = pbversion.To(c.meta.HighestSeen())
			}
			page, next, failed := ask(q)
			if err = failed; err != nil {
				break
			}
			for _, b := range page {
				if !yield(b, nil) {
					return
				}
			}
			if q.After = next; next == "" {
				return
			}
		}
		yield(*new(T), err)
	}
}

// InBucket makes a put or a copy fail with ErrNoSuchBucket unless the bucket exists at commit time, so that the write
// cannot recreate a deleted bucket. A nonzero created must also match Bucket.Created. It costs no extra request.
func InBucket(bucket string, created Version) Option {
	return Option{"InBucket", verbPut | verbCompose, func(o *options) {
		if o.inBucket = (&pb.BucketCondition{Bucket: bucket}); !created.IsZero() {
			o.inBucket.Created = pbversion.To(created)
		}
	}}
}
