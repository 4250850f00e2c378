package api

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// needsOfKeyExport allows operators, and keys with the grant "secrets".
func needsOfKeyExport(d *decider, _ access.Action, _ *pb.KeyExportRequest) error {
	if d.caller.via == nil && d.caller.Grants.AllowSomewhere(access.Secrets) {
		return nil
	}
	return d.refuseByGrants("read the keys of clients, which requires the grant secrets")
}

// hasHiddenBuckets reports whether any bucket is hidden from the caller's bucket listing. It takes no prefix, because a
// client could then guess other owners' bucket names letter by letter.
func (d *decider) hasHiddenBuckets(r state.Reader, viewer *access.Principal) (bool, error) {
	for q := (&pb.BucketListRequest{}); ; {
		page, err := state.ListBuckets(r, q, []access.BucketRange{{IsPrefix: true}})
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(page.GetBuckets(), func(b *pb.BucketInfo) bool { return !isClusterBucket(b) && !d.sees(viewer, b) }) {
			return true, nil
		}
		if q.After = page.GetNext(); q.After == "" {
			return false, nil
		}
	}
}

func isClusterBucket(b *pb.BucketInfo) bool {
	return b.GetBucket() == protocol.BackupBucket || b.GetBucket() == protocol.GatewayBucket
}

// followsSource reports whether a change comes from replication, which gives a bucket the rules of its source.
func followsSource(c *pb.BucketChange) bool {
	return slices.ContainsFunc(c.GetSettings(), func(s *pb.BucketSetting) bool { return s.GetKind() == pb.SettingKind_SETTING_KIND_STANDBY })
}

// admitOlderRules applies when a standby replica of a bucket is promoted. It allows a policy or ACL to be stored
// together with a setting that would normally reject it, because in the source bucket the policy or ACL may predate
// that setting.
func admitOlderRules(after *access.Bucket, c *pb.BucketChange) {
	if slices.ContainsFunc(c.GetSettings(), isStored(pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK)) {
		after.BlockPublicACLs, after.BlockPublicPolicy = false, false
	}
	if slices.ContainsFunc(c.GetSettings(), isStored(pb.SettingKind_SETTING_KIND_OWNERSHIP)) {
		after.Ownership = ""
	}
}

// storesPolicyOfSource reports whether a change stores the policy of a replicated bucket's source. Such a policy is not
// validated as new: refusing it for one mistake would promote the bucket without any of its Deny statements.
func (d *decider) storesPolicyOfSource(bucket string, c *pb.BucketChange) bool {
	stored, err := state.BucketSetting(d.view, bucket, pb.SettingKind_SETTING_KIND_STANDBY)
	var standby pb.Standby
	if err != nil || standby.UnmarshalVT(stored.GetValue()) != nil {
		return false
	}
	isPolicy := isStored(pb.SettingKind_SETTING_KIND_POLICY)
	ours, theirs := c.GetSettings(), standby.GetSource().GetSettings()
	i, j := slices.IndexFunc(ours, isPolicy), slices.IndexFunc(theirs, isPolicy)
	return i >= 0 && j >= 0 && bytes.Equal(ours[i].GetValue(), theirs[j].GetValue())
}

// mayStartFeed lets the grant "replicate" enable the change feed of a bucket that has none, so that new buckets reach
// the second site. The request's IfVersion must not be newer than this view. Apply then refuses it if a feed was
// enabled since.
func (d *decider) mayStartFeed(q *pb.BucketUpdateRequest, rules *access.Bucket) bool {
	if d.caller.via != nil || d.caller.limit != nil || !d.caller.Grants.AllowSomewhere(access.Replicate) ||
		!proto.Equal(q.GetChange(), &pb.BucketChange{FeedKeepMs: new(uint64(protocol.DefaultFeedKeepMs))}) ||
		q.GetIfVersion() == nil || state.PresentVersion(d.cluster).Less(pbversion.From(q.GetIfVersion())) {
		return false
	}
	row, err := state.BucketRow(d.view, q.GetBucket())
	return err == nil && row.GetFeedKeepMs() == 0 &&
		d.evaluate(access.Request{Action: access.ListenBucketNotification, Bucket: q.GetBucket()}, rules, nil).Allowed &&
		d.evaluate(access.Request{Action: access.PutBucketNotification, Bucket: q.GetBucket(), UnlessDenied: true}, rules, nil).Allowed
}
