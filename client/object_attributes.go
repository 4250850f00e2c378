package client

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// Tags are the tags of an object or a bucket, by their keys.
type Tags map[string]string

// ToWire returns the tags sorted by key.
func (t Tags) ToWire() *pb.Tags {
	out := &pb.Tags{}
	for _, key := range slices.Sorted(maps.Keys(t)) {
		out.Tags = append(out.Tags, &pb.Meta{Key: key, Value: t[key]})
	}
	return out
}

// TagsFromWire is the reverse of Tags.ToWire. It returns nil for no tags.
func TagsFromWire(tags *pb.Tags) (out Tags) {
	for _, t := range tags.GetTags() {
		if out == nil {
			out = Tags{}
		}
		out[t.GetKey()] = t.GetValue()
	}
	return out
}

// ACL is an access control list of S3. With a nil list, only the owner has access. An empty list that is not nil
// has no entry even for the owner.
type ACL []ACLEntry

// ACLEntry allows something, such as protocol.PermissionRead, to an owner, to protocol.AnyKey or to
// protocol.Everybody.
type ACLEntry struct {
	Grantee    string `json:"grantee"`
	Permission string `json:"permission"`
}

// ToWire returns nil for a nil list.
func (acl ACL) ToWire() *pb.ACL {
	if acl == nil {
		return nil
	}
	out := &pb.ACL{}
	for _, e := range acl {
		out.Entries = append(out.Entries, &pb.ACLEntry{Grantee: e.Grantee, Permission: e.Permission})
	}
	return out
}

// ACLFromWire is the reverse of ACL.ToWire.
func ACLFromWire(acl *pb.ACL) ACL {
	if acl == nil {
		return nil
	}
	out := ACL{}
	for _, e := range acl.GetEntries() {
		out = append(out, ACLEntry{e.GetGrantee(), e.GetPermission()})
	}
	return out
}

// WithTags stores up to protocol.MaxObjectTags tags with the object. A copy gets them in place of those of its
// source.
func WithTags(tags Tags) Option {
	return withAttribute("WithTags", func(at *pb.Attributes) { at.Tags = tags.ToWire() })
}

// WithACL stores an access control list with the object. The bucket must be in the state BucketCreated (see SetBucket).
func WithACL(acl ACL) Option {
	return withAttribute("WithACL", func(at *pb.Attributes) { at.Acl = acl.ToWire() })
}

// WithOwner sets the owner of the object, if that is not the owner of its bucket. The bucket must be in the state
// BucketCreated.
func WithOwner(owner string) Option {
	return withAttribute("WithOwner", func(at *pb.Attributes) { at.Owner = owner })
}

func withAttribute(name string, set func(*pb.Attributes)) Option {
	return Option{name, verbPut | verbCompose, func(o *options) {
		o.attributes = cmp.Or(o.attributes, &pb.Attributes{})
		set(o.attributes)
	}}
}

// WithoutAttributes keeps Copy and Move from carrying over the source's tags, ACL and owner.
func WithoutAttributes() Option {
	return Option{"WithoutAttributes", verbCompose, func(o *options) { o.noAttributes = true }}
}

func checkAttributes(at *pb.Attributes) error {
	if at == nil {
		return nil
	}
	return cmp.Or(protocol.CheckTags(at.GetTags().GetTags(), protocol.MaxObjectTags),
		protocol.CheckACL(at.GetAcl().GetEntries()), protocol.CheckOwner(at.GetOwner()))
}

// AttributeChange is a change of an object's tags, its ACL, or both.
type AttributeChange struct {
	// ReplaceTags removes all tags, and RemoveTags those with these keys. Then Tags are added, or replace those
	// with the same keys.
	ReplaceTags bool
	RemoveTags  []string
	Tags        Tags
	// ReplaceACL makes ACL the access control list of the object.
	ReplaceACL bool
	ACL        ACL
}

// ToWire returns the change in its wire format.
func (ch AttributeChange) ToWire() *pb.AttributeChange {
	return &pb.AttributeChange{ReplaceTags: ch.ReplaceTags, RemoveTags: ch.RemoveTags, Tags: ch.Tags.ToWire(), ReplaceAcl: ch.ReplaceACL, Acl: ch.ACL.ToWire()}
}

// SetAttributes changes the tags or the ACL of an object, which keeps its version and its date. It takes IfVersion and
// WithVersionID. It needs a bucket in the state BucketCreated (see SetBucket).
func (c *Client) SetAttributes(ctx context.Context, bucket, name string, change AttributeChange, opts ...Option) error {
	wire := change.ToWire()
	o, err := applyOptions(verbAttributes, opts)
	if err = cmp.Or(err, protocol.CheckBucket(bucket), protocol.CheckName(name),
		checkAttributes(&pb.Attributes{Tags: wire.GetTags(), Acl: wire.GetAcl()})); err != nil {
		return err
	}
	return c.mutate(ctx, protocol.PathAttributes, func(call *pb.Call) rpc.Message {
		return &pb.AttributesRequest{Call: call, Bucket: bucket, Name: name, IfVersion: o.ifVersion, VersionId: o.versionID, Change: wire}
	}, &pb.AttributesAnswer{})
}
