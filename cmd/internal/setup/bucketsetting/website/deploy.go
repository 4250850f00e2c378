// Package website deploys the static website of a bucket. A deployment is a snapshot that `ashlar website publish` has
// taken. Its name distinguishes it from other snapshots.
package website

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// DeploymentPrefix begins the name of each deployment.
	DeploymentPrefix = "site-auto"
	// maxDeploymentsPerSecond is how many snapshot names with the same timestamp are tried to find an unused one.
	maxDeploymentsPerSecond = 20
)

var deploymentName = regexp.MustCompile(`^` + DeploymentPrefix + `-\d{8}T\d{6}Z(-\d+)?$`)

// Deploy takes a snapshot, and publishes it. It returns the deployments that have expired with that.
func Deploy(ctx context.Context, c *client.Client, bucket string) (b client.Bucket, expired []client.Snapshot, err error) {
	before, err := c.Past(ctx, bucket)
	if err != nil {
		return b, nil, err
	}
	name, err := takeDeployment(ctx, c, bucket)
	if err != nil {
		return b, nil, err
	}
	b, err = c.SetBucket(ctx, bucket, client.BucketChange{WebsiteSnapshot: &name})
	if err != nil {
		// If the snapshot was published despite the error, the metaservers refuse to delete it.
		if _, kept := c.DeleteSnapshot(ctx, bucket, name); kept != nil {
			return b, nil, fmt.Errorf("the snapshot %s was taken, but publishing it failed: %w", name, err)
		}
		return b, nil, err
	}
	return b, findExpiredDeployments(before.Snapshots), nil
}

func takeDeployment(ctx context.Context, c *client.Client, bucket string) (name string, err error) {
	dated := protocol.DatedSnapshotName(DeploymentPrefix, time.Now())
	name = dated
	for n := 2; ; n++ {
		if _, err = c.CreateSnapshot(ctx, bucket, name); !errors.Is(err, client.ErrPreconditionFailed) ||
			n > maxDeploymentsPerSecond {
			return name, err
		}
		name = fmt.Sprintf("%s-%d", dated, n)
	}
}

// findExpiredDeployments returns the old website snapshots to delete, given the list from before the new one was
// published. It orders them by metadata version, because the dates in their names come from client clocks. The
// previously published one never expires: the next rollback returns to it.
func findExpiredDeployments(snapshots []client.Snapshot) []client.Snapshot {
	own := slices.DeleteFunc(snapshots, func(s client.Snapshot) bool { return !deploymentName.MatchString(s.Name) })
	slices.SortFunc(own, func(x, y client.Snapshot) int { return x.At.Compare(y.At) })
	old := own[:max(len(own)-protocol.MaxWebsiteRollbacks, 0)]
	return slices.DeleteFunc(old, func(s client.Snapshot) bool { return s.IsWebsite })
}

// DeleteDeployments deletes expired website snapshots. A failure is only a warning, because the new site is already
// being served.
func DeleteDeployments(ctx context.Context, c *client.Client, bucket string, expired []client.Snapshot, notef func(string, ...any)) {
	for _, s := range expired {
		switch _, err := c.DeleteSnapshot(ctx, bucket, s.Name); {
		case err == nil:
			notef("ashlar: deleted the old snapshot %s", s.Name)
		case errors.Is(err, client.ErrNotFound), errors.Is(err, client.ErrPreconditionFailed): // gone, or in use
		default:
			notef("ashlar: warning: old snapshots stay until a key with the verb purge publishes, or runs `ashlar snapshot rm %s %s`: %v",
				bucket, s.Name, err)
			return
		}
	}
}
