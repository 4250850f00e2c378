package s3

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// StateBucket is the internal bucket in which gateways keep multipart uploads and their other records. S3 clients cannot
// use it.
const StateBucket = protocol.GatewayBucket

func isCreated(b client.Bucket) bool { return b.State == client.BucketCreated }

func ownerOfBucket(b client.Bucket) string { return cmp.Or(b.Owner, protocol.DefaultOwner) }

// describeBucket returns a bucket as it is now, with its settings of these kinds. It may be absent. The error is
// ErrNotAdopted if the leader has yet to adopt it.
func (g *Gateway) describeBucket(ctx context.Context, name string, kinds ...pb.SettingKind) (client.Bucket, error) {
	return g.buckets.read(ctx, name, kinds...)
}

// findBucket is like describeBucket, but fails with NoSuchBucket unless the bucket exists.
func (g *Gateway) findBucket(ctx context.Context, name string, kinds ...pb.SettingKind) (client.Bucket, error) {
	b, err := g.describeBucket(ctx, name, kinds...)
	if err == nil && b.State == client.BucketAbsent {
		g.rows.Forget(name)
		err = refuseMissingBucket(name)
	}
	if err == nil {
		row := b
		row.Settings = nil
		g.rows.Add(name, row)
	}
	return b, err
}

// findRow loads the bucket's metadata into q.row. A simple put, get or delete by the bucket's owner uses the cache.
// That is safe because the metaservers revalidate the bucket on commit (inBucket), and a request that finds no object
// reloads the metadata. What happens to a long name depends on the current versioning (checkRepeatable).
func (q *request) findRow() error {
	if q.operation.plain && q.versionID == "" && !q.isLongName(q.name) {
		q.row, q.recalled = q.gateway.rows.Find(q.bucket)
		if q.recalled = q.recalled && q.isLikelyAllowed(q.row); q.recalled {
			return nil
		}
	}
	return q.readRow()
}

// freshRow reloads the bucket's metadata (q.row) if it came from the cache.
func (q *request) freshRow() error {
	if !q.recalled {
		return nil
	}
	return q.readRow()
}

// readRow fetches the bucket's metadata into q.row. The metaservers authorize the request in the same call, if its
// policy condition values are already known.
func (q *request) readRow() (err error) {
	var ctx context.Context
	if q.operation.isDecidedLater {
		ctx = asGateway(q.ctx())
	} else if ctx, err = q.describeChanged(); err != nil {
		return err
	}
	q.row, err = q.gateway.findBucket(ctx, q.bucket)
	q.recalled = false
	return err
}

// rowOf returns the metadata of the request's bucket, or of the source bucket of a copy.
func (q *request) rowOf(bucket string) (client.Bucket, error) {
	if bucket == q.bucket {
		return q.row, nil
	}
	if q.sourceRow == nil || q.sourceRow.Name != bucket {
		b, err := q.gateway.findBucket(asGateway(q.ctx()), bucket)
		if err != nil {
			return b, err
		}
		q.sourceRow = &b
	}
	return *q.sourceRow, nil
}

// inBucket makes a commit fail if the bucket of the request has been deleted.
func (q *request) inBucket() client.Option {
	if q.recalled {
		return client.InBucket(q.bucket, client.Version{})
	}
	return client.InBucket(q.bucket, q.row.Created)
}

// withSettings returns the change that stores or removes settings.
func withSettings(settings ...client.Setting) client.BucketChange {
	return client.BucketChange{Settings: new(client.Settings(settings))}
}

// changeBucket changes the bucket of the request.
func (q *request) changeBucket(change client.BucketChange) error {
	return q.gateway.changeBucket(q.ctx(), q.bucket, change)
}

func (g *Gateway) changeBucket(ctx context.Context, name string, change client.BucketChange) error {
	defer g.rows.Forget(name)
	_, err := g.client.SetBucket(ctx, name, change)
	return err
}

// keepBucket makes an implicitly created bucket persist after its last object is deleted.
func (g *Gateway) keepBucket(ctx context.Context, b client.Bucket) (client.Bucket, error) {
	ctx = asGateway(ctx)
	if b.State != client.BucketImplicit {
		return b, nil
	}
	if _, err := createImplicit(ctx, g.client, b.Name); err != nil {
		return b, err
	}
	return g.findBucket(ctx, b.Name)
}

// createBucket creates a bucket that describeBucket has found absent. It fails with ErrBucketExists if a concurrent
// request wins.
func (g *Gateway) createBucket(ctx context.Context, b client.Bucket, settings client.BucketChange) (err error) {
	defer g.rows.Forget(b.Name)
	b, err = g.client.CreateBucket(ctx, b.Name, settings)
	if err == nil {
		err = g.deleteSlashRecord(asGateway(ctx), b.Name, b.Created)
	}
	if err != nil {
		return err
	}
	// A deleted bucket of the same name may have left multipart uploads behind.
	return g.endUploads(asGateway(ctx), b.Name, b.Created)
}

// deleteBucket deletes an empty bucket and its multipart uploads. It does not touch a newer bucket of the same name.
func (g *Gateway) deleteBucket(ctx context.Context, b client.Bucket) error {
	defer g.rows.Forget(b.Name)
	var opts []client.Option
	if !b.Created.IsZero() {
		opts = append(opts, client.IfVersion(b.Created))
	}
	gone, err := g.client.DeleteBucket(ctx, b.Name, opts...)
	if err != nil {
		return err
	}
	return g.endUploads(asGateway(ctx), b.Name, gone.Version)
}
