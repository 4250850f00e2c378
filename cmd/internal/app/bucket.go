package app

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// CheckBucketExists returns NotFound for a bucket that has no object, no settings, no
// trash and no audit row, and that neither an S3 client nor a setup file has created. A
// bucket begins with its first object, so this is how a command tells
// an emptied bucket from a mistyped name.
func CheckBucketExists(ctx context.Context, c *client.Client, bucket string) error {
	if b, err := c.Bucket(ctx, bucket); err != nil || b.TrashKeep != 0 || b.Redundancy != 0 || b.Code != 0 || b.State > client.BucketAbsent {
		return err
	}
	// A key that is restricted to some buckets may be denied here, so an error is inconclusive.
	if b, err := s3.OpenBucket(c, bucket); err == nil {
		if created, _ := b.IsCreated(ctx); created {
			return nil
		}
	}
	for _, err := range c.ListDeleted(ctx, bucket, client.WithPageSize(1)) {
		return err
	}
	for _, err := range c.Audit(ctx, client.AuditFilter{Bucket: bucket}) {
		return err
	}
	return protocol.Errorf(protocol.NotFound, "there is no bucket %s; `ashlar ls` lists all buckets", text.SafeName(bucket))
}

// WasBucketDeleted reports whether the audit log shows the caller that a bucket with this name was deleted.
func WasBucketDeleted(ctx context.Context, c *client.Client, bucket string) bool {
	for _, err := range c.Audit(ctx, client.AuditFilter{Bucket: bucket, Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_BUCKET_DELETED}}) {
		return err == nil
	}
	return false
}

// ListAllBuckets iterates over the buckets with objects, and the empty ones that an S3 client or a setup file has created.
// It leaves out the gateways' own bucket.
func ListAllBuckets(ctx context.Context, c *client.Client) iter.Seq2[client.Entry, error] {
	return func(yield func(client.Entry, error) bool) {
		var names []string
		for e, err := range c.List(ctx, "") {
			if err != nil {
				yield(e, err)
				return
			}
			names = append(names, e.Prefix)
		}
		for name, err := range s3.CreatedBuckets(ctx, c) {
			switch {
			case err == nil:
				names = append(names, name)
			case !errors.Is(err, client.ErrUnauthorized): // A key that is restricted to some buckets may be denied.
				yield(client.Entry{}, err)
				return
			}
		}
		names = slices.DeleteFunc(names, func(name string) bool { return name == protocol.GatewayBucket })
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			if !yield(client.Entry{Prefix: name}, nil) {
				return
			}
		}
	}
}
