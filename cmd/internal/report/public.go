package report

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	kindPolicy, kindACL      = pb.SettingKind_SETTING_KIND_POLICY, pb.SettingKind_SETTING_KIND_ACL
	kindBlock, kindOwnership = pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK, pb.SettingKind_SETTING_KIND_OWNERSHIP
)

// Visibility says whether a bucket's policy or ACL is public by S3's rule, and no other setting overrides it. It ignores
// the ACLs of objects. The zero value means private.
type Visibility struct {
	ByPolicy, ByACL bool
	// IgnoresACLs is set if a setting keeps all public ACLs without effect, also those of objects.
	IgnoresACLs bool
}

// WithVisibility asks for the settings that VisibilityOf needs.
func WithVisibility() client.Option {
	return client.WithSettings(kindPolicy, kindACL, kindBlock, kindOwnership)
}

// VisibilityOf evaluates the settings of a bucket. It does not know of --minio-access.
func VisibilityOf(b client.Bucket) (v Visibility, err error) {
	if err := CheckMigrated(b); err != nil {
		return v, err
	}
	value := func(kind pb.SettingKind) []byte {
		setting, _ := b.Setting(kind)
		return setting.Value
	}
	var acl pb.ACL
	var block pb.PublicAccessBlock
	if err := errors.Join(acl.UnmarshalVT(value(kindACL)), block.UnmarshalVT(value(kindBlock))); err != nil {
		return v, err
	}
	if text := value(kindPolicy); len(text) > 0 {
		policy, err := access.ParseBucketPolicy(text, b.Name)
		if err != nil {
			return v, err
		}
		v.ByPolicy = policy.IsPublic() && !block.GetRestrictPublicBuckets()
	}
	isPublic := func(e *pb.ACLEntry) bool { return access.ACLEntry{Grantee: e.GetGrantee()}.IsPublic() }
	v.IgnoresACLs = block.GetIgnorePublicAcls() || string(value(kindOwnership)) == protocol.BucketOwnerEnforced
	v.ByACL = !v.IgnoresACLs && slices.ContainsFunc(acl.GetEntries(), isPublic)
	return v, nil
}

// PublicReader finds out which buckets are public. It reads the flags of the servers at most once.
type PublicReader struct {
	client                      *client.Client
	ignoresACLs, mayAllowPublic func() bool
}

// NewPublicReader returns a reader for one command. It is safe for concurrent use.
func NewPublicReader(ctx context.Context, c *client.Client) *PublicReader {
	return &PublicReader{
		client:         c,
		ignoresACLs:    sync.OnceValue(func() bool { return IgnoresACLs(ctx, c) }),
		mayAllowPublic: sync.OnceValue(func() bool { return MayAllowPublic(ctx, c) }),
	}
}

// MayAllowPublic reports whether a running gateway has --allow-public. It returns true if the request fails.
func MayAllowPublic(ctx context.Context, c *client.Client) bool {
	gateways, err := readGateways(ctx, c)
	return err != nil || gateways.allowPublic()
}

// Read returns what makes a bucket public: "policy", "acl", "policy,acl", "no" or "unknown". It returns "maybe" if the
// ACLs of single objects can admit anybody, because only a listing of all objects could tell. b need not have its
// settings.
func (r *PublicReader) Read(ctx context.Context, b client.Bucket) string {
	if b.State == client.BucketCreated {
		var err error
		if b, err = r.client.Bucket(ctx, b.Name, WithVisibility(), client.WithLevel(client.Session)); err != nil {
			return "unknown"
		}
	}
	v, err := VisibilityOf(b)
	if err != nil {
		return "unknown"
	}
	return v.Judge(r.ignoresACLs, r.mayAllowPublic)
}

// Judge is PublicReader.Read for known settings. It asks for the flags of the servers only if they matter.
func (v Visibility) Judge(ignoresACLs, mayAllowPublic func() bool) string {
	switch byACL := v.ByACL && !ignoresACLs(); {
	case v.ByPolicy && byACL:
		return "policy,acl"
	case v.ByPolicy:
		return "policy"
	case byACL:
		return "acl"
	case !v.IgnoresACLs && mayAllowPublic() && !ignoresACLs():
		return "maybe"
	}
	return "no"
}

// WarnOfPublic is for a command that has changed who may use a bucket. It says that the bucket is public, and why
// visitors are not served.
func WarnOfPublic(ctx context.Context, c *client.Client, bucket string) (warnings []string) {
	by := NewPublicReader(ctx, c).Read(ctx, client.Bucket{Name: bucket, State: client.BucketCreated})
	if text := DescribePublic(by); text != "" {
		warnings = append(warnings, "the bucket "+bucket+" is public: "+text)
	}
	if warning := WarnOfUnserved(ctx, c, bucket); warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings
}

// DescribePublic spells out a result of PublicReader.Read. It returns "" unless the bucket is known to be public.
func DescribePublic(by string) string {
	return map[string]string{
		"policy": "its policy gives access to anybody", "acl": "its ACL gives access to anybody",
		"policy,acl": "its policy and its ACL give access to anybody",
	}[by]
}
