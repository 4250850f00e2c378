package web

import (
	"errors"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// IsPublic reports whether a bucket's policy or ACL is public by S3's rule, and no other setting overrides it. It ignores
// the settings that the user may not read, and the ACLs of objects.
func (r *Request) IsPublic(bucket string) (bool, error) {
	const (
		kindPolicy, kindACL      = pb.SettingKind_SETTING_KIND_POLICY, pb.SettingKind_SETTING_KIND_ACL
		kindBlock, kindOwnership = pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK, pb.SettingKind_SETTING_KIND_OWNERSHIP
	)
	values := map[pb.SettingKind][]byte{}
	err := r.readSettings(bucket, values, kindPolicy, kindACL)
	if err != nil || len(values) == 0 {
		return false, err
	}
	var acl pb.ACL
	var block pb.PublicAccessBlock
	err = r.readSettings(bucket, values, kindBlock, kindOwnership)
	if err := errors.Join(err, acl.UnmarshalVT(values[kindACL]), block.UnmarshalVT(values[kindBlock])); err != nil {
		return false, err
	}
	policy, invalid := access.ParseBucketPolicy(values[kindPolicy], bucket)
	byPolicy := invalid == nil && policy.IsPublic() && !block.GetRestrictPublicBuckets()
	byACL := slices.ContainsFunc(acl.GetEntries(), func(e *pb.ACLEntry) bool { return access.ACLEntry{Grantee: e.GetGrantee()}.IsPublic() })
	return byPolicy || byACL && !block.GetIgnorePublicAcls() && string(values[kindOwnership]) != protocol.BucketOwnerEnforced, nil
}

// readSettings adds the settings that the bucket has and the user may read to values. The level Session saves the list of
// buckets a quorum round trip for each row.
func (r *Request) readSettings(bucket string, values map[pb.SettingKind][]byte, kinds ...pb.SettingKind) error {
	b, err := r.Client.Bucket(r.Context(), bucket, client.WithSettings(kinds...), client.WithLevel(client.Session))
	switch failure := protocol.KindOf(err); {
	case failure == protocol.Unauthorized && len(kinds) > 1:
		return errors.Join(r.readSettings(bucket, values, kinds[0]), r.readSettings(bucket, values, kinds[1:]...))
	case slices.Contains([]protocol.Kind{protocol.Unauthorized, protocol.Unsupported, protocol.NotAdopted, protocol.NoSuchBucket}, failure):
		return nil
	}
	for _, kind := range kinds {
		if setting, found := b.Setting(kind); found {
			values[kind] = setting.Value
		}
	}
	return err
}
