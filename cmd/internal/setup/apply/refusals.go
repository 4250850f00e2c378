package apply

import (
	"context"
	"fmt"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/api/findings"
)

// refusal checks a change to a bucket. It returns why a setup file must not make the change and how to make it
// explicitly, or "" if it is allowed. old is the bucket before the change.
type refusal func(ctx context.Context, c *client.Client, old client.Bucket, next client.BucketChange) (string, error)

// refusals maps the names of bucket settings to the checks that refuse unsafe or impossible changes. Not every setting
// has one.
var refusals = map[string]refusal{
	"trash":      refuseShorterTrash,
	"code":       refuseUnfitCode,
	"versioning": refuseLessVersioning,
	"lock":       refuseUnlocking,
	"feed":       refuseFeedOff,
	"snapshots":  refuseFewerSnapshots,
}

// refuseShorterTrash refuses to shorten the retention of a trash that is in use. Objects already in the trash would
// keep their expiry, but those deleted from now on would expire earlier.
func refuseShorterTrash(ctx context.Context, c *client.Client, old client.Bucket, next client.BucketChange) (string, error) {
	if *next.TrashKeep > old.TrashKeep {
		return "", nil
	}
	for _, err := range c.ListDeleted(ctx, old.Name, client.WithPageSize(1)) {
		return fmt.Sprintf("the trash is in use, and would discard deleted objects earlier; to do that on purpose, run `ashlar bucket set %s --trash %s`",
			old.Name, bucketsetting.KeepText(*next.TrashKeep)), err
	}
	return "", nil
}

// refuseUnfitCode detects during planning an erasure code that the metaservers would refuse. A server that starts
// before enough machines have joined then warns instead of failing.
func refuseUnfitCode(ctx context.Context, c *client.Client, old client.Bucket, next client.BucketChange) (string, error) {
	code := *next.Code
	if code == 0 {
		return "", nil
	}
	status, err := c.Status(ctx)
	if err != nil {
		return "", err
	}
	switch fit := findings.FitOf(code, status.GetNodes()); {
	case fit.Nodes < code.Pieces():
		return fmt.Sprintf("this needs %d nodes, and the cluster has %d; add nodes first", code.Pieces(), fit.Nodes), nil
	case fit.LosesZone():
		return fmt.Sprintf("this would not survive the loss of a zone; to do that on purpose, run `ashlar bucket set %s --code %s --accept-zone-loss`",
			old.Name, code), nil
	}
	return "", nil
}

func refuseLessVersioning(_ context.Context, _ *client.Client, old client.Bucket, next client.BucketChange) (string, error) {
	switch {
	case next.Versioning == client.VersioningOff:
		return "versioning cannot be turned off again, only suspended", nil
	case old.Versioning == client.VersioningEnabled:
		return fmt.Sprintf("objects that are overwritten or deleted would no longer be kept; to do that on purpose, run `ashlar bucket set %s --versioning suspended`", old.Name), nil
	}
	return "", nil
}

func refuseUnlocking(_ context.Context, _ *client.Client, _ client.Bucket, next client.BucketChange) (string, error) {
	if next.ObjectLock {
		return "", nil
	}
	return "object lock cannot be turned off; `retention: none` stops the locking of new versions", nil
}

func refuseFeedOff(_ context.Context, _ *client.Client, old client.Bucket, next client.BucketChange) (string, error) {
	if *next.FeedKeep > 0 {
		return "", nil
	}
	return fmt.Sprintf("its readers would lose up to %s of events; to do that on purpose, run `ashlar bucket set %s --feed off`",
		text.Duration(old.FeedKeep), old.Name), nil
}

func refuseFewerSnapshots(_ context.Context, _ *client.Client, old client.Bucket, next client.BucketChange) (string, error) {
	from, to := old.SnapshotSchedule, *next.SnapshotSchedule
	if to.Last >= from.Last && to.Hourly >= from.Hourly && to.Daily >= from.Daily && to.Weekly >= from.Weekly {
		return "", nil
	}
	return fmt.Sprintf("the bucket would keep fewer snapshots; to do that on purpose, run `ashlar bucket set %s --snapshots %s`",
		old.Name, bucketsetting.ScheduleText(to)), nil
}
