package s3

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/legacy"
	"github.com/ashlar/ashlar/client/s3/internal/recent"
	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// oldGatewayMemory is how long a gateway of feature level 2 keeps serving a bucket from its cache after the bucket's
// migration. That gateway would ignore a policy or a new owner, so a migration returns only after this time. The legacy
// bucket marker stays until then, which makes other processes wait too. Tests shorten the time.
var oldGatewayMemory = recent.Memory + time.Second

const (
	// adoptionWait is how long a request waits for the migration of a bucket's legacy settings. It is below the
	// timeouts of S3 clients.
	adoptionWait = 25 * time.Second
	// maxAdoption is the timeout for a bucket's settings migration, which may outlive the request that started it.
	maxAdoption = 6 * time.Hour
)

// Adopt moves the S3 settings of a bucket, and the tags and ACLs of its objects, from StateBucket into the log, while
// the bucket is in use. Versioning, policies, locks, lifecycle rules and quotas need that. It needs feature level 3.
//
// Gateways of earlier releases cannot serve the bucket afterwards, and Adopt waits 11 seconds for them to notice. Any
// process can resume an interrupted migration. Adopt does nothing if the bucket is already migrated.
func Adopt(ctx context.Context, c *client.Client, bucket string) error {
	return Adoption{Client: c}.Run(ctx, bucket)
}

// Adoption migrates the settings of several buckets as Adopt does, but waits only once for old gateways.
type Adoption struct {
	Client *client.Client
	// DryRun changes nothing. It reports the settings to be migrated, and fails where the real migration would.
	DryRun bool
	// Progress is called after each step, if it is set.
	Progress func(AdoptionProgress)
	// listed means that the buckets come from a listing, so one that is gone is no error.
	listed bool
}

// AdoptionProgress reports the progress of migrating buckets' legacy settings.
type AdoptionProgress struct {
	// Bucket is the bucket being migrated. It is empty during the wait for gateways of earlier releases to notice,
	// which lasts Wait.
	Bucket string
	Wait   time.Duration
	// Was is the state in which the bucket was found.
	Was client.BucketState
	// Implied means that the settings migration was not requested explicitly, but triggered by a change to the bucket
	// that requires it (see ForChange).
	Implied bool
	// Settings counts the old settings that were copied, or would be.
	Settings int
	// Done means that the bucket's migration has finished, or has failed with Err.
	Done bool
	Err  error
}

func (a Adoption) report(p AdoptionProgress) {
	if a.Progress != nil {
		a.Progress(p)
	}
}

// Run migrates the legacy settings of these buckets. A failure in one does not stop the others.
func (a Adoption) Run(ctx context.Context, buckets ...string) error {
	old := legacy.New(a.Client, time.Now)
	var failed []error
	var unsettled []string
	for _, name := range buckets {
		p := AdoptionProgress{Bucket: name}
		var waits bool
		if waits, p.Err = a.move(ctx, old, &p); waits {
			unsettled = append(unsettled, name)
		}
		if a.listed && errors.Is(p.Err, client.ErrNoSuchBucket) {
			continue
		}
		p.Done, failed = true, append(failed, p.Err)
		if a.report(p); ctx.Err() != nil || errors.Is(p.Err, client.ErrUnavailable) {
			return errors.Join(append(failed, ctx.Err())...)
		}
	}
	if len(unsettled) > 0 {
		a.report(AdoptionProgress{Wait: oldGatewayMemory})
		if err := outwaitOldGateways(ctx); err != nil {
			return errors.Join(append(failed, err)...)
		}
	}
	for _, name := range unsettled {
		failed = append(failed, old.Clean(ctx, name))
	}
	return errors.Join(failed...)
}

// ForChange runs a change of a bucket or of its objects, and migrates the bucket if the change requires it. When it
// returns, no gateway of an earlier release still serves the bucket without the change. If the client may not migrate,
// ForChange returns the change's ErrNotAdopted, which names the command that an operator must run.
func (a Adoption) ForChange(ctx context.Context, bucket string, change func() error) error {
	var before client.Bucket
	// Ignore errors here and let the change report its own: the access key may be allowed to make the change but not to
	// read the bucket's settings.
	if rows, err := a.Client.CreatesRows(ctx, bucket); err == nil && !rows {
		before, _ = a.Client.Bucket(ctx, bucket)
	}
	implied := AdoptionProgress{Bucket: bucket, Was: before.State, Implied: true}
	switch err := change(); {
	case errors.Is(err, client.ErrNotAdopted):
		a.report(implied)
		if failed := a.Run(ctx, bucket); errors.Is(failed, client.ErrUnauthorized) {
			return err
		} else if failed != nil {
			return failed
		}
		return change()
	case err != nil || before.State == client.BucketUnknown:
		return err
	}
	after, err := a.Client.Bucket(ctx, bucket)
	switch {
	case err != nil || !isCreated(after):
		return err
	case before.State == client.BucketImplicit: // The change itself has adopted it.
		a.report(implied)
		a.report(AdoptionProgress{Wait: oldGatewayMemory})
		return outwaitOldGateways(ctx)
	}
	// Another process may have migrated the bucket just now.
	if err := a.Run(ctx, bucket); !errors.Is(err, client.ErrUnauthorized) {
		return err
	}
	return nil
}

func outwaitOldGateways(ctx context.Context) error {
	select {
	case <-time.After(oldGatewayMemory):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// move copies a bucket's legacy settings into the metadata. waits means that the caller must wait, because a gateway of
// an earlier release may not have noticed the migration yet.
func (a Adoption) move(ctx context.Context, old *legacy.Store, p *AdoptionProgress) (waits bool, err error) {
	b, err := a.Client.Bucket(ctx, p.Bucket)
	switch p.Was = b.State; {
	case err != nil:
		return false, err
	case b.State == client.BucketUnknown:
		return false, protocol.Errorf(protocol.Unsupported,
			"migrating bucket settings to the current format (adoption) needs feature level 3; upgrade all metaservers")
	case b.State == client.BucketAbsent:
		return false, protocol.Errorf(protocol.NoSuchBucket, "there is no bucket %s", b.Name)
	case b.State == client.BucketCreated && a.DryRun:
		return false, nil
	case b.State == client.BucketCreated:
		if waits, err = old.HasLeftovers(ctx, b.Name); errors.Is(err, client.ErrUnauthorized) {
			return false, nil // A key that cannot read the legacy settings cannot delete them either.
		}
		return waits, err
	case a.DryRun:
		p.Settings, err = old.Plan(ctx, b)
		return false, err
	}
	if _, err = old.Adopt(ctx, b.Name, func(n int) { p.Settings += n; a.report(*p) }); err != nil {
		return false, err
	}
	if b.State != client.BucketImplicit || p.Settings > 0 {
		return true, nil
	}
	// If the cluster creates new buckets in the current format, gateways of earlier releases can only have used buckets
	// with legacy settings, so there is no need to wait for them here.
	rows, err := a.Client.CreatesRows(ctx, b.Name)
	return !rows, err
}

// RunAll migrates the legacy settings of all buckets that the client may list. From then on, gateways create new
// buckets in the current format.
func (a Adoption) RunAll(ctx context.Context) error {
	a.listed = true
	names, err := listNames(a.Client.ListBuckets(ctx), func(client.Bucket) bool { return true })
	if err != nil {
		return err
	}
	if err := a.Run(ctx, names...); err != nil || a.DryRun {
		return err
	}
	if _, _, err := a.Client.Adopt(ctx, &pb.BucketAdoptRequest{Step: pb.BucketAdoptRequest_DEFAULT}); err != nil {
		return err
	}
	// Gateways may have made buckets in the meantime.
	names, err = listNames(a.Client.ListBuckets(ctx), func(b client.Bucket) bool { return !isCreated(b) })
	if err != nil {
		return err
	}
	return a.Run(ctx, names...)
}

func listNames(buckets iter.Seq2[client.Bucket, error], wanted func(client.Bucket) bool) (names []string, err error) {
	for b, err := range buckets {
		if err != nil {
			return nil, err
		}
		if wanted(b) {
			names = append(names, b.Name)
		}
	}
	return names, nil
}

// finishAdoptions resumes interrupted migrations, which would otherwise keep their buckets' settings frozen.
func (g *Gateway) finishAdoptions(ctx context.Context) error {
	marked, err := g.old.ListMarked(ctx)
	if err != nil {
		return err
	}
	names, err := listNames(g.listBuckets(ctx, "", ""), func(b client.Bucket) bool {
		return b.State == client.BucketAdopting || isCreated(b) && marked[b.Name]
	})
	if err == nil {
		err = Adoption{Client: g.client, Progress: g.logAdoption, listed: true}.Run(ctx, names...)
	}
	if errors.Is(err, client.ErrUnauthorized) {
		return nil // The key of this gateway is for other buckets.
	}
	return err
}

// adopt migrates a bucket for a request. If that takes too long, the migration continues in the background while the
// client retries.
func (g *Gateway) adopt(ctx context.Context, bucket string) error {
	defer readproof.Of(ctx).Drop()
	done := g.adoptions.DoChan(bucket, func() (any, error) {
		ctx, cancel := context.WithTimeout(asGateway(readproof.With(context.WithoutCancel(ctx), nil)), maxAdoption)
		defer cancel()
		defer g.rows.Forget(bucket)
		return nil, Adoption{Client: g.client, Progress: g.logAdoption}.Run(ctx, bucket)
	})
	select {
	case result := <-done:
		if errors.Is(result.Err, client.ErrTooLarge) {
			return refuse("InvalidRequest", protocol.AsError(result.Err).Detail)
		}
		return result.Err
	case <-time.After(adoptionWait):
		return protocol.Errorf(protocol.Busy,
			"the settings of bucket %s are being migrated to the current format (adoption), which this request needs; try again", bucket)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *Gateway) logAdoption(p AdoptionProgress) {
	if p.Done && p.Err == nil && p.Was != client.BucketCreated && p.Was != client.BucketImplicit {
		g.cfg.Logger.Info("adopted a bucket; gateways of earlier releases can no longer serve it", "bucket", p.Bucket, "settings", p.Settings)
	}
}

// adopting runs change. If that fails because the bucket's settings are still in the legacy format, it migrates them
// and retries.
func (q *request) adopting(change func() error) error {
	err := change()
	if errors.Is(err, client.ErrNotAdopted) {
		if err = q.gateway.adopt(q.ctx(), q.bucket); err == nil {
			err = change()
		}
	}
	return err
}
