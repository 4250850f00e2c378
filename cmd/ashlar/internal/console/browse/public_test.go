package browse_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestPublicBucketsAreMarked(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	policy := func(effect string) []byte {
		return []byte(`{"Version": "2012-10-17", "Statement": [{"Effect": "` + effect +
			`", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*"}]}`)
	}
	encode := func(m interface{ MarshalVT() ([]byte, error) }) []byte {
		value, err := m.MarshalVT()
		must(t, err)
		return value
	}
	const block = pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK
	everybody := &pb.ACLEntry{Grantee: protocol.Everybody, Permission: protocol.PermissionRead}
	for i, step := range []struct {
		kind     pb.SettingKind
		value    []byte
		isPublic bool
	}{
		{pb.SettingKind_SETTING_KIND_POLICY, policy("Deny"), false},
		{pb.SettingKind_SETTING_KIND_POLICY, policy("Allow"), true},
		{block, encode(&pb.PublicAccessBlock{RestrictPublicBuckets: true}), false},
		{pb.SettingKind_SETTING_KIND_ACL, encode(&pb.ACL{Entries: []*pb.ACLEntry{everybody}}), true},
		{block, encode(&pb.PublicAccessBlock{RestrictPublicBuckets: true, IgnorePublicAcls: true}), false},
	} {
		_, err := s.Client.SetBucket(t.Context(), "docs", client.BucketChange{Settings: &client.Settings{{Kind: step.kind, Value: step.value}}})
		must(t, err)
		for _, address := range []string{"/buckets", s.url(""), s.url("/settings")} {
			if p := s.Get(address).Expect(200); strings.Contains(p.Text(), "docs public") != step.isPublic {
				t.Errorf("step %d, %s: %s", i, address, p.Text())
			}
		}
	}
}
