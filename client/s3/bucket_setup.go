package s3

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Bucket creates a bucket and changes its S3 settings without a gateway, in the format that gateways read. It does no
// authorization itself.
type Bucket struct {
	gateway *Gateway
	name    string
	// draft is set by Draft.
	draft *client.BucketChange
}

// CheckBucketName returns InvalidArgument unless S3 clients can use a bucket with this name.
func CheckBucketName(name string) error { return asInvalid(checkOpenBucket(name)) }

// asInvalid turns the refusal of an S3 request into an error of the SDK.
func asInvalid(err error) error {
	if err == nil {
		return nil
	}
	return protocol.Errorf(protocol.InvalidArgument, "%s", asS3(err).Message)
}

// OpenBucket returns the bucket with this name, which need not exist.
func OpenBucket(c *client.Client, name string) (*Bucket, error) {
	if err := CheckBucketName(name); err != nil {
		return nil, err
	}
	return &Bucket{gateway: newGateway(Config{Client: c}), name: name}, nil
}

// Draft returns the same bucket, but its Set methods only add to change. Pass that to Change or CreateWith, so that all
// settings change together.
func (b *Bucket) Draft(change *client.BucketChange) *Bucket {
	return &Bucket{gateway: b.gateway, name: b.name, draft: change}
}

// CreatedBuckets iterates over the buckets that exist even without objects, in the order of their names. An error
// ends the iteration.
func CreatedBuckets(ctx context.Context, c *client.Client) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for b, err := range c.ListBuckets(ctx) {
			if b.State != client.BucketImplicit && !yield(b.Name, err) {
				return
			}
		}
	}
}

// IsCreated reports whether the bucket exists even without objects.
func (b *Bucket) IsCreated(ctx context.Context) (bool, error) {
	row, err := b.gateway.describeBucket(ctx, b.name)
	return !row.Created.IsZero(), err
}

// Create does what CreateBucket does. It is no error if the bucket exists.
func (b *Bucket) Create(ctx context.Context) error { return b.CreateWith(ctx, client.BucketChange{}) }

// CreateWith creates the bucket together with its settings. If it exists, it gets these settings.
func (b *Bucket) CreateWith(ctx context.Context, settings client.BucketChange) error {
	row, err := b.gateway.describeBucket(ctx, b.name)
	if err != nil {
		return err
	}
	if row.State == client.BucketAbsent {
		err := b.gateway.createBucket(ctx, row, settings)
		if !errors.Is(err, client.ErrBucketExists) {
			return err
		}
	}
	// The settings come first, so that their refusal leaves an implicit bucket as it was.
	if settings != (client.BucketChange{}) {
		if err := b.Change(ctx, settings); err != nil {
			return err
		}
	}
	_, err = b.gateway.keepBucket(ctx, row)
	return err
}

// Change is like Client.SetBucket, but waits for some seconds if the cluster has yet to adopt the bucket.
func (b *Bucket) Change(ctx context.Context, change client.BucketChange) error {
	row, err := b.gateway.describeBucket(ctx, b.name)
	if err != nil {
		return err
	}
	if row.State == client.BucketAbsent {
		return protocol.Errorf(protocol.NotFound, "there is no bucket %s", b.name)
	}
	return b.gateway.changeBucket(ctx, b.name, change)
}

// loadSetting reads one setting of a bucket. It returns the zero value if the setting or the bucket does not exist.
func loadSetting[T any](ctx context.Context, b *Bucket, s bucketSetting[T]) (v T, err error) {
	row, err := b.gateway.describeBucket(ctx, b.name, s.kind)
	if err == nil {
		v, _, err = s.of(row)
	}
	return v, err
}

// save stores a setting, or removes it if it has its default.
func save[T any](ctx context.Context, b *Bucket, s bucketSetting[T], v T, isDefault bool) error {
	setting := client.Setting{Kind: s.kind, Remove: isDefault}
	if !isDefault {
		var err error
		if setting.Value, err = s.encode(v); err != nil {
			return asInvalid(err)
		}
	}
	return b.store(ctx, setting)
}

func (b *Bucket) store(ctx context.Context, setting client.Setting) error {
	if b.draft == nil {
		return b.Change(ctx, withSettings(setting))
	}
	b.draft.AddSetting(setting)
	return nil
}

// Tags are the tags of a bucket by their keys.
type Tags map[string]string

// Check returns InvalidArgument for tags that S3 refuses.
func (t Tags) Check() error {
	return protocol.CheckTags(client.Tags(t).ToWire().GetTags(), protocol.MaxBucketTags)
}

// Tags returns the tags of the bucket.
func (b *Bucket) Tags(ctx context.Context) (Tags, error) {
	stored, err := loadSetting(ctx, b, bucketTags)
	tags := Tags{}
	for _, one := range stored.TagSet.Tag {
		tags[one.Key] = one.Value
	}
	return tags, err
}

// SetTags replaces all tags of the bucket.
func (b *Bucket) SetTags(ctx context.Context, tags Tags) error {
	return save(ctx, b, bucketTags, toTagging(client.Tags(tags)), len(tags) == 0)
}

// CORS has the rules that say which web pages may use a bucket. The first rule that matches counts.
type CORS []CORSRule

// Check returns InvalidArgument for rules that S3 refuses.
func (c CORS) Check() error {
	if len(c) == 0 {
		return nil
	}
	_, err := bucketCORS.encode(corsRules{CORSRule: c})
	return asInvalid(err)
}

// CORS returns the CORS rules of the bucket.
func (b *Bucket) CORS(ctx context.Context) (CORS, error) {
	stored, err := loadSetting(ctx, b, bucketCORS)
	return stored.CORSRule, err
}

// SetCORS replaces all CORS rules of the bucket.
func (b *Bucket) SetCORS(ctx context.Context, rules CORS) error {
	return save(ctx, b, bucketCORS, corsRules{CORSRule: rules}, len(rules) == 0)
}

// ACL is the name of a canned access control list, as in the header x-amz-acl. A bucket's ACL says who may list the
// bucket and write to it. Each object has its own ACL.
type ACL string

const (
	// PrivateACL gives access only to the owner.
	PrivateACL ACL = "private"
	// CustomACL stands for a list that is not a canned one. It cannot be set.
	CustomACL ACL = "custom"
)

// BucketACLs returns the canned lists that a bucket can get.
func BucketACLs() []ACL {
	return []ACL{PrivateACL, "public-read", "public-read-write", "authenticated-read"}
}

// ACL returns the name of the bucket's access control list.
func (b *Bucket) ACL(ctx context.Context) (ACL, error) {
	row, err := b.gateway.describeBucket(ctx, b.name, pb.SettingKind_SETTING_KIND_ACL)
	if err != nil {
		return PrivateACL, err
	}
	stored, err := aclOfBucket(row)
	owner := ownerOfBucket(row)
	for _, name := range BucketACLs() {
		if canned, _ := cannedACL(string(name), owner, owner); slices.Equal(canned, stored) {
			return name, err
		}
	}
	return CustomACL, err
}

// SetACL replaces the bucket's access control list. A public list has no effect while public access is blocked, or
// in a gateway without AllowPublic.
func (b *Bucket) SetACL(ctx context.Context, name ACL) error {
	row, err := b.gateway.describeBucket(ctx, b.name)
	if err != nil {
		return err
	}
	if b.draft != nil && b.draft.Owner != nil {
		row.Owner = *b.draft.Owner
	}
	owner := ownerOfBucket(row)
	acl, err := cannedACL(string(name), owner, owner)
	if err != nil {
		return asInvalid(err)
	}
	return b.store(ctx, aclSetting(acl, owner))
}

// PublicAccessBlock has the four switches of S3 that keep a bucket private.
type PublicAccessBlock struct{ BlockPublicAcls, IgnorePublicAcls, BlockPublicPolicy, RestrictPublicBuckets bool }

// PublicAccessBlock returns the bucket's public access block.
func (b *Bucket) PublicAccessBlock(ctx context.Context) (PublicAccessBlock, error) {
	stored, err := loadSetting(ctx, b, bucketBlock)
	return stored.PublicAccessBlock, err
}

// SetPublicAccessBlock replaces the bucket's public access block.
func (b *Bucket) SetPublicAccessBlock(ctx context.Context, block PublicAccessBlock) error {
	return save(ctx, b, bucketBlock, publicAccessBlock{PublicAccessBlock: block}, block == PublicAccessBlock{})
}

// Ownership says who owns the objects of a bucket.
type Ownership string

const (
	// ObjectWriter is the default: access control lists work.
	ObjectWriter Ownership = protocol.ObjectWriter
	// BucketOwnerEnforced turns access control lists off.
	BucketOwnerEnforced Ownership = protocol.BucketOwnerEnforced
)

// Ownership returns the bucket's object ownership.
func (b *Bucket) Ownership(ctx context.Context) (Ownership, error) {
	stored, err := loadSetting(ctx, b, bucketOwnership)
	if err != nil || len(stored.Rule) == 0 {
		return ObjectWriter, err
	}
	return Ownership(stored.Rule[0].ObjectOwnership), nil
}

// SetOwnership sets the bucket's object ownership.
func (b *Bucket) SetOwnership(ctx context.Context, o Ownership) error {
	if o != ObjectWriter && o != BucketOwnerEnforced {
		return protocol.Errorf(protocol.InvalidArgument, "the ownership must be %s or %s, not %s", ObjectWriter, BucketOwnerEnforced, protocol.Quote(string(o)))
	}
	return save(ctx, b, bucketOwnership, ownershipControls{Rule: []struct{ ObjectOwnership string }{{string(o)}}}, false)
}
