package report

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ashlar/ashlar/client"
)

// raisesCopiesLevel is the feature level from which existing objects get a higher replication factor.
const raisesCopiesLevel = 10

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
	switch copies := cmp.Or(*change.Redundancy, clusters); {
	case copies <= cmp.Or(before.Redundancy, clusters):
		return ""
	case status.GetFeatureLevel() < raisesCopiesLevel:
		return fmt.Sprintf("the existing objects get %d copies only once the upgrade is finalized; see `ashlar cluster upgrade`", copies)
	default:
		return fmt.Sprintf("the existing objects get %d copies in the background, which takes more space; `ashlar status` shows the progress", copies)
	}
}
