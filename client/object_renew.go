package client

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Renew applies the bucket's current replication factor or erasure code (SetBucket) to an object. It copies
// the object to its own name; the old version is treated like any overwritten object. Blocks that
// already have enough copies are neither read nor sent. An object that already asks for the
// same, or that is inline, is returned unchanged. Renew fails with ErrPreconditionFailed if the
// object is replaced or deleted meanwhile. The object keeps its tags, its
// owner and its access control list.
func (c *Client) Renew(ctx context.Context, bucket, name string) (Object, error) {
	settings, err := c.Bucket(ctx, bucket)
	if err != nil {
		return Object{}, err
	}
	o, err := c.Stat(ctx, bucket, name)
	if err != nil {
		return Object{}, err
	}
	return c.renewFound(ctx, o, settings)
}

// renewFound applies the bucket's current redundancy settings to an object that has already been looked up.
func (c *Client) renewFound(ctx context.Context, o Object, settings Bucket) (Object, error) {
	if o.Inline || o.Redundancy == settings.Redundancy && o.Code == settings.Code {
		return o, nil
	}
	same := Option{"Renew", verbCompose, func(to *options) {
		to.labels = &pb.Labels{Data: []byte(o.Labels), Origin: pbversion.To(cmp.Or(o.Origin, o.Version))}
	}}
	renewed, err := c.Copy(ctx, Source{Bucket: o.Bucket, Name: o.Name, Version: o.Version}, o.Bucket, o.Name, same)
	if protocol.KindOf(err) == protocol.Changed {
		err = protocol.Errorf(protocol.PreconditionFailed, "the object was replaced or deleted while it was renewed: %w", err)
	}
	renewed.Redundancy, renewed.Code = settings.Redundancy, settings.Code
	return renewed, err
}
