package api

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// A metaserver of feature level 3 could not read such a policy, and would refuse every request to the bucket.
func TestBucketPoliciesAboutRolesOrClaimsNeedLevel4(t *testing.T) {
	c := rpc.NewClient(rpc.ClientConfig{})
	defer c.Close()
	l, _ := startDocs(t, state.Open)
	addr := serveLog(t, l)
	for rest, want := range map[string]protocol.Kind{
		`"Principal": {"AWS": "arn:aws:iam::acme:role/ci"}`:                  protocol.Unsupported,
		`"Principal": {"AWS": "arn:aws:sts::acme:assumed-role/ci/job"}`:      protocol.Unsupported,
		`"Principal": "*", "Condition": {"StringEquals": {"jwt:team": "a"}}`: protocol.Unsupported,
		`"Principal": {"AWS": "arn:aws:iam::acme:user/ann"}`:                 0,
	} {
		text := `{"Statement": {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*", ` + rest + `}}`
		change := &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_POLICY, Value: []byte(text)}}}
		err := c.Call(t.Context(), addr, protocol.PathBucketUpdate, &pb.BucketUpdateRequest{Bucket: "docs", Change: change}, &pb.BucketChangeAnswer{})
		if protocol.KindOf(err) != want {
			t.Errorf("%s: %v, want %s", rest, err, want)
		}
	}
}

// At feature level 3, apply would ignore the field.
func TestCutByContentNeedsLevel4(t *testing.T) {
	c := rpc.NewClient(rpc.ClientConfig{})
	defer c.Close()
	l, _ := startDocs(t, state.Open)
	addr := serveLog(t, l)
	for byContent, want := range map[bool]protocol.Kind{true: protocol.Unsupported, false: 0} {
		q := &pb.BucketUpdateRequest{Bucket: "docs", Change: &pb.BucketChange{CutByContent: &byContent}}
		if err := c.Call(t.Context(), addr, protocol.PathBucketUpdate, q, &pb.BucketChangeAnswer{}); protocol.KindOf(err) != want {
			t.Errorf("by content %v: %v, want %s", byContent, err, want)
		}
	}
}
