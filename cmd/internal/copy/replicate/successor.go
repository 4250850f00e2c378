package replicate

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/protocol"
)

// checkSuccessor runs before a bucket switches to a different source bucket. It refuses a source bucket of another
// owner: each owner could read the other's objects here.
func (b *bucket) checkSuccessor(ctx context.Context) error {
	target, err := readSide(ctx, b.Target, b.name)
	if err != nil || target.State == client.BucketAbsent {
		return err
	}
	source, err := readSide(ctx, b.Source, b.name)
	if err != nil {
		return atSource(err)
	}
	if source.standby == nil && b.origin.head != nil && !carry.BucketOwner.Has(source.Bucket) {
		return nil // The source is a copy from before level 4, which never got the owner.
	}
	isNew := source.standby == nil && b.origin.isKnown && b.origin.head == nil
	isDormant := target.standby != nil && !target.standby.GetPromoted()
	holder := target.Bucket
	if isDormant && !carry.BucketOwner.Has(holder) && carry.BucketOwner.Has(source.Bucket) {
		holder = client.BucketFromWire(target.standby.GetSource())
	}
	wasHandedOver := source.standby.GetPromoted() && isShared(source.standby, carry.BucketOwner, holder)
	hasOwner := isDormant || carry.BucketOwner.Has(holder)
	if hasOwner && !carry.BucketOwner.Same(source.Bucket, holder) && !wasHandedOver {
		return refuse("bucket %s has objects of owner %q here, and belongs to %q at the source; exclude it, delete it here, "+
			"or hand it over with all that it holds: `ashlar bucket set %[1]s --owner %[3]s`", b.name,
			cmp.Or(holder.Owner, protocol.DefaultOwner), cmp.Or(source.Owner, protocol.DefaultOwner))
	}
	b.succeeds = isNew && b.rejoins() && !isDormant
	return nil
}
