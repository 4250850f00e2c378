package api

import (
	"testing"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

func TestImportedPolicyStaysUntilACLsAreIgnored(t *testing.T) {
	c := rpc.NewClient(rpc.ClientConfig{})
	defer c.Close()
	l, _ := startDocs(t, state.Open)
	addr := serveLog(t, l)
	expect := func(want protocol.Kind, s *pb.BucketSetting) {
		t.Helper()
		q := &pb.BucketUpdateRequest{Bucket: "docs", Change: &pb.BucketChange{Settings: []*pb.BucketSetting{s}}}
		if err := c.Call(t.Context(), addr, protocol.PathBucketUpdate, q, &pb.BucketChangeAnswer{}); protocol.KindOf(err) != want {
			t.Errorf("%v; want %s", err, want)
		}
	}
	policy := func(id, folder string) *pb.BucketSetting {
		text := `{"Id": "` + id + `", "Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/` + folder + `/*"}}`
		return &pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_POLICY, Value: []byte(text)}
	}
	noPolicy := &pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_POLICY, Remove: true}
	block, err := (&pb.PublicAccessBlock{IgnorePublicAcls: true}).MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	expect(0, policy(miniopolicy.Imported, "img"))
	expect(protocol.InvalidArgument, policy("mine", "img"))
	expect(protocol.InvalidArgument, noPolicy)
	expect(0, policy(miniopolicy.Imported, "logos"))
	expect(0, &pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK, Value: block})
	expect(0, noPolicy)
}
