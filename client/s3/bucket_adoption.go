package s3

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The leader adopts the buckets whose settings release 0.2 has stored (package adoption). Until then, the metaservers do
// not know their ACLs, tags and public access blocks, so a gateway must not serve them.

// adoptionWait is how long a request waits for the adoption of its bucket. It is below the timeouts of S3 clients.
const adoptionWait = 10 * time.Second

var adoptionPauses = sleep.Backoff{First: 20 * time.Millisecond, Max: time.Second}

// bucketReader reads buckets once they are adopted.
type bucketReader struct {
	client *client.Client
	wait   time.Duration
	// createsRows is set once Client.CreatesRows was true, which is final.
	createsRows atomic.Bool
}

func newBucketReader(c *client.Client) *bucketReader {
	return &bucketReader{client: c, wait: adoptionWait}
}

// read is Client.Bucket, but waits for the bucket's adoption. It fails with ErrNotAdopted if that takes too long.
func (r *bucketReader) read(ctx context.Context, name string, kinds ...pb.SettingKind) (client.Bucket, error) {
	var waited time.Duration
	for n := 0; ; n++ {
		b, err := r.client.Bucket(ctx, name, client.WithSettings(kinds...))
		isOld := b.State == client.BucketMarked || b.State == client.BucketAdopting
		if b.State == client.BucketImplicit && !r.createsRows.Load() {
			var createsRows bool
			if createsRows, err = r.client.CreatesRows(ctx, name); createsRows {
				r.createsRows.Store(true)
				continue // The bucket may have been adopted between the two calls.
			}
			isOld = true
		}
		if err != nil || !isOld {
			return b, err
		}
		if waited >= r.wait {
			return client.Bucket{}, protocol.Errorf(protocol.NotAdopted,
				"bucket %s is not adopted yet: the cluster is moving its S3 settings into the metadata; try again, and if this lasts, see `ashlar doctor`", name)
		}
		waited += adoptionPauses.Pause(n)
		if !adoptionPauses.Wait(ctx, n) {
			return client.Bucket{}, ctx.Err()
		}
		readproof.Of(ctx).Drop()
	}
}

// Adopt turns a bucket that a put has created implicitly into a created one, which stays after its last object is deleted.
// It does nothing if the bucket is created already. If the cluster has yet to adopt the bucket, Adopt waits for some
// seconds, and then fails with client.ErrNotAdopted.
func Adopt(ctx context.Context, c *client.Client, bucket string) error {
	buckets := newBucketReader(c)
	b, err := buckets.read(ctx, bucket)
	if err != nil || isCreated(b) {
		return err
	}
	if b, err = createImplicit(ctx, c, bucket); err != nil || isCreated(b) {
		return err
	}
	_, err = buckets.read(ctx, bucket)
	return err
}

// createImplicit sends the first step of an adoption, which is also the last unless the bucket has old settings.
func createImplicit(ctx context.Context, c *client.Client, bucket string) (client.Bucket, error) {
	b, _, err := c.Adopt(ctx, &pb.BucketAdoptRequest{Bucket: bucket, Step: pb.BucketAdoptRequest_FREEZE})
	return b, err
}

// retryAfterAdoption returns the refusal of a request, unless an ACL in an old format may allow it. The metaservers
// honor such an ACL only once the bucket is created.
func (q *request) retryAfterAdoption(refusal error) error {
	row, err := q.gateway.findBucket(asGateway(q.ctx()), q.bucket)
	if errors.Is(err, client.ErrNotAdopted) {
		return err
	}
	if err != nil {
		return refusal
	}
	if q.row = row; !isCreated(row) {
		isAllowedByLabel := q.operation.need.level == object && q.checkOwnACLs(q.bucket, q.name, q.operation.need) == nil
		if !isAllowedByLabel {
			return refusal
		}
		if _, err := q.gateway.keepBucket(q.ctx(), row); err != nil {
			return err
		}
	}
	return q.readRow()
}
