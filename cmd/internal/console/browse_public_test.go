//go:build scenarios

package console_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/browse"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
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
	s.Get("/buckets").ExpectNo("unknown")
	narrow := s.as("read,list:docs/a/")
	for _, address := range []string{"/buckets", s.url("", "prefix", "a/")} {
		narrow.Get(address).Expect(200, "docs visibility unknown")
	}
}

func TestBucketWhoseObjectsMayBePublicIsMarked(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	s.Get("/buckets").Expect(200).ExpectNo("may be public")
	gateway := &pb.Gateway{Id: "public", S3Url: "http://127.0.0.1:1", AllowsPublic: true}
	must(t, s.Client.Ask(t.Context(), protocol.PathGateways, &pb.GatewaysRequest{Report: gateway}, &pb.GatewaysAnswer{}))
	s.as("all:docs").Get("/buckets").Expect(200, "docs objects may be public")
}

// TestPublicAccessIsCachedByVersion cancels some requests after the listing, so that any further call fails.
func TestPublicAccessIsCachedByVersion(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	section := browse.Section()
	section.Routes = []web.Route{{Pattern: "GET /access", Handle: func(r *web.Request) error {
		listed, err := r.Client.Bucket(r.Context(), "docs")
		if err != nil {
			return err
		}
		if r.Form.Has("canceled") {
			ctx, cancel := context.WithCancel(r.Context())
			cancel()
			r.Request = r.WithContext(ctx)
		}
		found := r.FindPublicAccess(listed)
		return r.JSON(fmt.Sprint("public ", found.IsPublic, ", unknown ", found.Unknown != ""))
	}}}
	b, key := s.Serve(s.Config, section), s.CreateKey("all:docs")
	b.Post("/signin", "id", key.ID, "secret", key.SecretText(), "next", "/signin").Expect(200)
	expect := func(want string) {
		t.Helper()
		b.Get("/access?canceled").Expect(200, "unknown true")
		b.Get("/access").Expect(200, want)
		b.Get("/access?canceled").Expect(200, want)
	}
	expect("public false, unknown false")
	must(t, s.Client.SetBucketPolicy(t.Context(), "docs", `{"Version": "2012-10-17", "Statement": [`+
		`{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*"}]}`))
	expect("public true, unknown false")
}
