package app

import (
	"context"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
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
