package s3

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// previewVersion is the dry run of copyVersion: it reports the same problems, except checksum mismatches. It starts a
// GET rather than a HEAD, because HEAD succeeds for archived objects and gives no reason when it fails.
func (b *bucketImport) previewVersion(ctx context.Context, v remote.Version) error {
	if b.Quick {
		b.warn(remote.Version{}, "with --quick, a dry run does not find the versions that would not be imported, or lose an ACL, a tag or a header")
		return nil
	}
	told, err := b.readTagsAndLock(ctx, v)
	if err != nil {
		return err
	}
	src, err := b.store.Download(ctx, v)
	if err != nil {
		return explainCustomerKey(err)
	}
	defer src.Close()
	headers, err := b.admitHeaders(src.Header, v, told)
	if err == nil {
		b.reportLeftOut(v, strings.Join(headers.leftOut, ", "), told)
	}
	return err
}

// previewUnlock is a dry-run check. It returns ErrLocked if object lock would prevent setting the local version's
// retention to next or, if next is nil, deleting the version.
func (b *bucketImport) previewUnlock(ctx context.Context, v remote.Version, next *client.Retention) error {
	if !b.before.ObjectLock || v.Marker {
		return nil
	}
	o, err := b.Client.Stat(ctx, b.place.Into, v.Name, client.WithVersionID(importedID(v)))
	if err != nil || next != nil && next.Mode == o.Lock.Mode && !next.Until.Before(o.Lock.Until) {
		return err
	}
	o.Lock.LegalHold = o.Lock.LegalHold && next == nil
	return carry.CheckUnlocked(o, false)
}

// previewSetting returns the error that storing a policy would cause. The public access block is previewed before the
// policy.
func (b *bucketImport) previewSetting(ctx context.Context, s importedSetting) error {
	if b.previewed[s.BucketProperty] = s.value; s.BucketProperty != carry.Policy || len(s.value) == 0 {
		return nil
	}
	policy, err := access.ParseBucketPolicy(s.value, b.place.Into)
	if err != nil {
		return err
	}
	value, isNew := b.previewed[carry.PublicAccessBlock]
	if !isNew {
		value, err = b.readOwnSetting(ctx, carry.PublicAccessBlock)
	}
	var block pb.PublicAccessBlock
	if err := cmp.Or(err, block.UnmarshalVT(value), policy.Check()); err != nil || !block.GetBlockPublicPolicy() || !policy.IsPublic() {
		return err
	}
	return fmt.Errorf("the policy is public, and the public access block of bucket %s has BlockPublicPolicy", b.place.Into)
}

func (b *bucketImport) previewQuota(ctx context.Context) {
	if _, isRaised := b.previewed[carry.Quota]; !b.DryRun || isRaised {
		return
	}
	if warning := carry.QuotaWarning(ctx, b.Client, b.place.Into, client.Amount{Objects: b.progress.Copied, Bytes: b.progress.Bytes}); warning != "" {
		b.warn(remote.Version{}, "%s", warning)
	}
}
