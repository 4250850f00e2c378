package replicate

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/carry"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// checkSuccessor comes before a bucket begins to follow another one than before. It refuses that of another owner: each
// of the two could read the other's objects here.
func (b *bucket) checkSuccessor(ctx context.Context) error {
	target, err := readSide(ctx, b.Target, b.name)
	if err != nil || target.State == client.BucketAbsent {
		return err
	}
	source, err := readSide(ctx, b.Source, b.name)
	if err != nil {
		return atSource(err)
	}
	isNew := false
	if source.standby == nil {
		isKnown := false
		if isNew, isKnown, err = isOriginal(ctx, b.Source, b.name); err != nil {
			return atSource(err)
		}
		if isKnown && !isNew && !carry.BucketOwner.Has(source.Bucket) {
			return nil // The source is a copy from before level 4, which never got the owner.
		}
	}
	isDormant := target.standby != nil && !target.standby.GetPromoted()
	holder := target.Bucket
	if isDormant && !carry.BucketOwner.Has(holder) && carry.BucketOwner.Has(source.Bucket) {
		holder = client.BucketFromWire(target.standby.GetSource())
	}
	wasHandedOver := source.standby.GetPromoted() && isShared(source.standby, carry.BucketOwner, holder)
	if carry.BucketOwner.Has(holder) && !carry.BucketOwner.Same(source.Bucket, holder) && !wasHandedOver {
		return refuse("bucket %s has objects of owner %q here, and belongs to %q at the source; exclude it, delete it here, "+
			"or hand it over with all that it holds: `ashlar bucket set %[1]s --owner %[3]s`", b.name, holder.Owner, cmp.Or(source.Owner, protocol.DefaultOwner))
	}
	b.succeeds = isNew && b.rejoins() && !isDormant
	return nil
}

// isOriginal reports whether a bucket has never been a copy. Metaservers before feature level 4 tell that only operators,
// by its cursors.
func isOriginal(ctx context.Context, c *client.Client, bucket string) (original, known bool, err error) {
	var resp pb.BucketGetAnswer
	err = c.Ask(ctx, protocol.PathBucketGet, &pb.BucketGetRequest{Bucket: bucket, Settings: []pb.SettingKind{kindStandby}}, &resp)
	if err == nil {
		if resp.GetIsOriginal() {
			return true, true, nil
		}
		var found *cursors
		if found, err = readCursors(ctx, c, bucket); err == nil {
			return found.head == nil, true, nil
		}
	}
	if protocol.KindOf(err) == protocol.Unauthorized {
		err = nil
	}
	return false, false, err
}
