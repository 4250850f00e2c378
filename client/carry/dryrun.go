package carry

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// These functions let a dry run predict what the cluster would refuse. They enforce nothing.

// CheckUnlocked returns ErrLocked if a lock keeps the version from being deleted, by this machine's clock.
func CheckUnlocked(o client.Object, bypassesGovernance bool) error {
	switch lock := o.Lock; {
	case lock.LegalHold:
		return protocol.Errorf(protocol.Locked, "version %s of %s has a legal hold", o.VersionID, protocol.Quote(o.Name))
	case time.Now().Before(lock.Until) && (lock.Mode == client.Compliance || !bypassesGovernance):
		return protocol.Errorf(protocol.Locked, "version %s of %s has a retention in %s mode until %s",
			o.VersionID, protocol.Quote(o.Name), lock.Mode, lock.Until.UTC().Format(time.RFC3339))
	}
	return nil
}

// QuotaWarning returns a sentence if the bucket's quota has no space for that much more. It returns "" if the client may
// not read the usage.
func QuotaWarning(ctx context.Context, c *client.Client, bucket string, more client.Amount) string {
	if u, err := c.Usage(ctx, bucket); err == nil {
		if warning := describeExcess("bucket", "bucket set", u.Quota, u.Total, more); warning != "" {
			return warning
		}
	}
	b, err := c.Bucket(ctx, bucket)
	q, resp := &pb.OwnerUsageRequest{Owner: cmp.Or(b.Owner, protocol.DefaultOwner)}, &pb.OwnerUsageAnswer{}
	if err != nil || !b.OwnerHasQuota || c.Ask(ctx, protocol.PathOwnerUsage, q, resp) != nil || len(resp.Owners) == 0 {
		return ""
	}
	u := resp.Owners[0]
	quota := client.Amount{Objects: int64(u.Limit.GetQuotaObjects()), Bytes: int64(u.Limit.GetQuotaBytes())}
	return describeExcess("owner", "limit set", quota, client.Amount{Objects: int64(u.Objects), Bytes: int64(u.Bytes)}, more)
}

func describeExcess(holder, command string, quota, used, more client.Amount) string {
	const format = "a run would store %s, and the %s's quota leaves %s; unless replaced objects free enough, it stops there; raise the quota with `ashlar %s`"
	switch bytes, objects := max(quota.Bytes-used.Bytes, 0), max(quota.Objects-used.Objects, 0); {
	case quota.Bytes > 0 && more.Bytes > bytes:
		return fmt.Sprintf(format, text.Size(uint64(more.Bytes)), holder, text.Size(uint64(bytes)), command)
	case quota.Objects > 0 && more.Objects > objects:
		return fmt.Sprintf(format, text.Count(uint64(more.Objects), "object"), holder, fmt.Sprint(objects), command)
	}
	return ""
}
