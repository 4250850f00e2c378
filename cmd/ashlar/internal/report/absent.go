package report

import (
	"context"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/spell"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// absentTimeout is short, because a command works without the answer.
	absentTimeout = 2 * time.Second
	// maxComparedBuckets bounds the search for the bucket that was meant.
	maxComparedBuckets = 1000
)

// WarnOfAbsentBuckets names the buckets of grants that do not exist. c must have the rights of the person who reads the
// warnings, so that they reveal no bucket of another tenant.
func WarnOfAbsentBuckets(ctx context.Context, c *client.Client, grants []*pb.Grant) (warnings []string) {
	asked := map[string]bool{"": true, protocol.BackupBucket: true}
	for _, g := range grants {
		bucket := g.GetBucket()
		if asked[bucket] {
			continue
		}
		asked[bucket] = true
		if isAbsent, question := CheckAbsent(ctx, c, bucket); isAbsent {
			warnings = append(warnings, fmt.Sprintf("a permission names the bucket %s, which does not exist yet%s", bucket, question))
		}
	}
	return warnings
}

// CheckAbsent reports whether a bucket is known not to exist. If another one has a similar name, question suggests it, as
// the end of a sentence.
func CheckAbsent(ctx context.Context, c *client.Client, bucket string) (isAbsent bool, question string) {
	ctx, cancel := context.WithTimeout(ctx, absentTimeout)
	defer cancel()
	b, err := c.Bucket(ctx, bucket)
	if err != nil || b.State != client.BucketAbsent || bucket == protocol.GatewayBucket {
		return false, ""
	}
	var names []string
	for other, err := range c.ListBuckets(ctx) {
		if err != nil || len(names) == maxComparedBuckets {
			break
		}
		names = append(names, other.Name)
	}
	if near := spell.Nearest(bucket, names, nil); near != "" && near != bucket {
		return true, "; did you mean " + near + "?"
	}
	return true, ""
}
