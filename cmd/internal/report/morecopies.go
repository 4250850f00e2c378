package report

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ashlar/ashlar/client"
)

// DescribeMoreCopies says what will happen to a bucket's objects if the change raises its replication factor. Call it
// before the change. It returns "" for other changes, and after an error, because the change works without it.
func DescribeMoreCopies(ctx context.Context, c *client.Client, bucket string, change client.BucketChange) string {
	if change.Redundancy == nil {
		return ""
	}
	before, errBucket := c.Bucket(ctx, bucket)
	used, errUsage := c.Usage(ctx, bucket)
	status, errStatus := c.Status(ctx)
	if cmp.Or(errBucket, errUsage, errStatus) != nil || before.Code != 0 || used.Total.Objects == 0 {
		return ""
	}
	clusters := int(status.GetRedundancy())
	copies := cmp.Or(*change.Redundancy, clusters)
	if copies <= cmp.Or(before.Redundancy, clusters) {
		return ""
	}
	return fmt.Sprintf("the existing objects get %d copies in the background, which takes more space; `ashlar status` shows the progress", copies)
}
