package replicate

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// Replication errors are normally stored in a cursor of the target bucket, but a bucket that fails before its initial
// sync has none. Creating an empty bucket just for the cursor would make it look complete to clients after a failover.
// So an object under protocol.MissingReplicaPrefix records the failure.

// readMissing returns the records of the buckets that failed before their initial sync, sorted by bucket.
func readMissing(ctx context.Context, target *client.Client) (all []Status, err error) {
	for e, err := range target.List(ctx, protocol.GatewayBucket, client.WithPrefix(protocol.MissingReplicaPrefix)) {
		if err != nil {
			return nil, err
		}
		all = append(all, Status{
			Bucket: strings.TrimPrefix(e.Name, protocol.MissingReplicaPrefix), Source: e.UserMetadata["source"], Phase: protocol.PhaseFailed,
			Error: e.UserMetadata["reason"], Reported: e.Modified, Missing: true,
		})
	}
	return all, nil
}

// Forget removes the record that a bucket has not been replicated.
func Forget(ctx context.Context, target *client.Client, bucket string) error {
	err := target.Delete(ctx, protocol.GatewayBucket, protocol.MissingReplicaPrefix+bucket)
	if errors.Is(err, client.ErrNotFound) {
		return protocol.Errorf(protocol.NotFound, "bucket %s is not recorded as missing; `ashlar replicate status` lists those that are",
			protocol.Quote(bucket))
	}
	return err
}

// clearMissing is Forget, if there is a record about this source.
func clearMissing(ctx context.Context, target *client.Client, bucket, source string) error {
	o, err := target.Stat(ctx, protocol.GatewayBucket, protocol.MissingReplicaPrefix+bucket)
	if err == nil && o.UserMetadata["source"] == source {
		err = Forget(ctx, target, bucket)
	}
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	return err
}

// recordMissing records that the bucket could not be replicated. It skips a bucket whose replication cursor already
// reports errors, and a bucket promoted by a failover that this run was not asked to turn back into a replica.
func (b *bucket) recordMissing(ctx context.Context, cause error) error {
	if b.DryRun || errors.As(cause, new(misdirected)) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	c, err := readCursors(ctx, b.Target, b.name)
	if err != nil {
		return err
	}
	if c.head.GetPromoted() && !b.mayEndPromotion(c.head) || !c.head.GetPromoted() && b.isSourceOf(c.head) {
		return nil
	}
	name := protocol.MissingReplicaPrefix + b.name
	fields := map[string]string{"source": b.Source.Cluster().String(), "reason": shorten(text.SafeName(cause.Error()), maxReason)}
	if o, err := b.Target.Stat(ctx, protocol.GatewayBucket, name); err == nil && maps.Equal(o.UserMetadata, fields) {
		return nil
	}
	_, err = b.Target.Put(ctx, protocol.GatewayBucket, name, strings.NewReader(""), client.WithUserMetadata(fields))
	return err
}

// clearDeleted removes the failure records of buckets that the source has deleted. listed must contain all source
// buckets that the filter selects.
func (r *replicator) clearDeleted(ctx context.Context, listed []string) error {
	missing, err := readMissing(ctx, r.Target)
	for _, s := range missing {
		if !r.DryRun && r.chooses(s.Bucket) && !slices.Contains(listed, s.Bucket) {
			err = cmp.Or(err, clearMissing(ctx, r.Target, s.Bucket, r.Source.Cluster().String()))
		}
	}
	return err
}
