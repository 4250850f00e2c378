package s3

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/legacy"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A bucket's settings are stored either in the metaservers' bucket record or in the old format of package legacy. This
// file and object_attributes.go choose between the two; the rest of the gateway sees only SDK types.

// StateBucket is the internal bucket in which gateways keep multipart uploads, and bucket settings that are still in
// the legacy format. S3 clients cannot use it.
const StateBucket = protocol.GatewayBucket

func isCreated(b client.Bucket) bool { return b.State == client.BucketCreated }

// writesRows reports whether the bucket's settings are written to the metaservers' bucket record rather than in the
// legacy format. It migrates a bucket that the SDK created implicitly, unless the cluster may have gateways of earlier
// releases, and finishes a migration that has begun.
func (g *Gateway) writesRows(ctx context.Context, b client.Bucket) (bool, error) {
	if b.State != client.BucketImplicit && b.State != client.BucketAbsent {
		return b.State != client.BucketMarked, nil
	}
	rows, err := g.createsRows(asGateway(ctx), b.Name)
	if errors.Is(err, client.ErrUnauthorized) { // as in describeBucket
		return false, nil
	}
	return rows, err
}

func ownerOfBucket(b client.Bucket) string { return cmp.Or(b.Owner, protocol.DefaultOwner) }

// describeBucket returns a bucket as it is now, with its settings of these kinds. It may be absent.
func (g *Gateway) describeBucket(ctx context.Context, name string, kinds ...pb.SettingKind) (client.Bucket, error) {
	b, err := g.client.Bucket(ctx, name, client.WithSettings(kinds...))
	if errors.Is(err, client.ErrUnauthorized) { // Reading the legacy marker needs no right to list the whole bucket.
		if b, again := g.old.Complete(ctx, client.Bucket{Name: name}, kinds); again == nil {
			return b, nil
		}
	}
	if err == nil && !isCreated(b) {
		if b, err = g.old.Complete(ctx, b, kinds); legacy.IsAdopted(err) {
			b, err = g.client.Bucket(ctx, name, client.WithSettings(kinds...))
			if err == nil && !isCreated(b) {
				err = protocol.Errorf(protocol.Busy, "bucket %s was deleted at the same time; try again", name)
			}
		}
	}
	return b, err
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

// changeBucket changes the bucket of the request. If the legacy format cannot store the change, it migrates the bucket
// first.
func (q *request) changeBucket(change client.BucketChange) error {
	return q.gateway.changeBucket(q.ctx(), q.row, change)
}

func (g *Gateway) changeBucket(ctx context.Context, b client.Bucket, change client.BucketChange) (err error) {
	defer g.rows.Forget(b.Name)
	rows, err := g.writesRows(ctx, b)
	if err != nil {
		return err
	}
	kept := legacy.Keeps(change, false)
	if kept && !rows {
		if b, err = g.keepBucket(ctx, b); err == nil {
			err = g.old.Change(ctx, b, change)
		}
		if !legacy.IsAdopted(err) {
			return err
		}
	}
	changed, err := g.client.SetBucket(ctx, b.Name, change)
	switch {
	case errors.Is(err, client.ErrNotAdopted):
		if err = g.adopt(ctx, b.Name); err == nil {
			_, err = g.client.SetBucket(ctx, b.Name, change)
		}
	case err != nil:
	case !rows && b.State == client.BucketImplicit && isCreated(changed): // The change itself has adopted it.
		err = outwaitOldGateways(ctx)
	case limitsAccess(change):
		err = g.adopt(ctx, b.Name)
	}
	return err
}

// limitsAccess reports whether a change sets the bucket's owner or policy, which gateways of earlier releases ignore.
// If another process has just migrated the bucket's settings, such a change must wait until those gateways have
// noticed.
func limitsAccess(change client.BucketChange) bool {
	return change.Owner != nil || change.Settings != nil && slices.ContainsFunc(*change.Settings, func(s client.Setting) bool {
		return s.Kind == pb.SettingKind_SETTING_KIND_POLICY
	})
}

// keepBucket makes an implicitly created bucket persist after its last object is deleted.
func (g *Gateway) keepBucket(ctx context.Context, b client.Bucket) (_ client.Bucket, err error) {
	ctx = asGateway(ctx)
	if b.State != client.BucketImplicit {
		return b, nil
	}
	rows, err := g.writesRows(ctx, b)
	switch {
	case err != nil:
	case rows:
		err = g.adopt(ctx, b.Name)
	default:
		_, err = g.old.Create(ctx, b.Name, client.BucketChange{}, client.InBucket(b.Name, client.Version{}))
	}
	if err != nil && !errors.Is(err, client.ErrBucketExists) {
		return b, err
	}
	return g.findBucket(ctx, b.Name)
}

// createBucket creates a bucket that describeBucket has found absent. It fails with ErrBucketExists if a concurrent
// request wins.
func (g *Gateway) createBucket(ctx context.Context, b client.Bucket, settings client.BucketChange) (err error) {
	defer g.rows.Forget(b.Name)
	rows, err := g.writesRows(ctx, b)
	if err != nil {
		return err
	}
	if rows || !legacy.Keeps(settings, true) {
		b, err = g.client.CreateBucket(ctx, b.Name, settings)
	} else {
		b, err = g.old.Create(asGateway(ctx), b.Name, settings)
	}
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
	if protocol.KindOf(err) == protocol.Unsupported {
		gone.Version, err = g.old.Delete(ctx, b)
	}
	if err == nil && !isCreated(b) {
		err = g.old.SweepBucket(asGateway(ctx), b.Name)
	}
	if err != nil {
		return err
	}
	return g.endUploads(asGateway(ctx), b.Name, gone.Version)
}

// listBuckets iterates over the buckets that exist in any state, by name.
func (g *Gateway) listBuckets(ctx context.Context, prefix, after string) iter.Seq2[client.Bucket, error] {
	return func(yield func(client.Bucket, error) bool) {
		for b, err := range g.client.ListBuckets(ctx, client.WithPrefix(prefix), client.StartAfter(after)) {
			if protocol.KindOf(err) == protocol.Unsupported {
				g.old.List(ctx, prefix, after)(yield)
				return
			}
			if !yield(b, err) {
				return
			}
		}
	}
}
