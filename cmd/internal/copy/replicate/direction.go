package replicate

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A failback deletes objects that the source lacks, so it is safe only if the operator has given the right site, rejoin
// version and filters. This file checks them against the source's own replication checkpoint. The check can only reduce
// what the source may change in this cluster.

// misdirected is the error for a command that names the wrong site or bucket. It does not mark the bucket as missing.
type misdirected struct{ error }

func (e misdirected) Unwrap() error { return e.error }

// origin describes whether the source bucket is itself a replica, and of which cluster.
type origin struct {
	// isKnown is false if the source hides the origin from this key.
	isKnown bool
	// isPromoted means that the bucket is a promoted replica of some cluster. It may be set even if isKnown is false.
	isPromoted bool
	// head is the source bucket's own replication checkpoint; it is nil unless that bucket is or was a replica. stored
	// is the metadata version at which head was written.
	head   *pb.Replica
	stored client.Version
}

func (r *replicator) readOrigin(ctx context.Context, bucket string) (origin, error) {
	var resp pb.BucketGetAnswer
	err := r.Source.Ask(ctx, protocol.PathBucketGet, &pb.BucketGetRequest{Bucket: bucket, Settings: []pb.SettingKind{kindStandby}}, &resp)
	switch {
	case err != nil:
	case resp.GetIsOriginal():
		return origin{isKnown: true}, nil
	case resp.GetReplicaVersion() != nil:
		o := origin{isKnown: true, head: &pb.Replica{}, stored: pbversion.From(resp.GetReplicaVersion())}
		return o, atSource(o.head.UnmarshalVT(resp.GetReplica()))
	default: // The source cannot decode its checkpoint. readCursors says why.
		var c *cursors
		if c, err = readCursors(ctx, r.Source, bucket); err == nil {
			return origin{isKnown: true, head: c.head, stored: c.headVersion}, nil
		}
	}
	if errors.Is(err, client.ErrUnauthorized) {
		return r.findOwnStandby(ctx, client.BucketFromWire(resp.GetBucket()))
	}
	return origin{}, atSource(err)
}

// findOwnStandby detects whether the source bucket is a standby replica of this cluster's, when its replication
// checkpoint may not be read. It compares the creation time of the bucket that the standby follows with that of the
// local bucket.
func (r *replicator) findOwnStandby(ctx context.Context, source client.Bucket) (origin, error) {
	var standby pb.Standby
	if stored, found := source.Setting(kindStandby); !found || standby.UnmarshalVT(stored.Value) != nil || standby.GetPromoted() {
		return origin{isPromoted: standby.GetPromoted()}, nil
	}
	ours, err := r.Target.Bucket(ctx, source.Name)
	if followed := client.BucketFromWire(standby.GetSource()); err != nil || ours.Created != followed.Created || !ours.CreatedAt.Equal(followed.CreatedAt) {
		return origin{}, err
	}
	id := r.Target.Cluster()
	return origin{isKnown: true, head: &pb.Replica{Source: id[:]}}, nil
}

func (o origin) isCopyOf(c *client.Client) bool {
	id := c.Cluster()
	return slices.Equal(o.head.GetSource(), id[:])
}

// covers reports whether the source bucket, itself a replica, was replicated with filters that include everything that
// s selects.
func (o origin) covers(s selection) bool {
	return slices.Equal(o.head.GetFilter(), s.hash()) || slices.Equal(o.head.GetFilter(), Filter{}.selectIn("").hash())
}

func isNewRejoin(v client.Version, head *pb.Replica) bool {
	return !v.IsZero() && v != pbversion.From(head.GetRejoined())
}

// hasNotFollowed reports whether the source has replicated nothing from this cluster since this cluster last replicated
// from it.
func (r *replicator) hasNotFollowed(source client.Bucket, o origin, head *pb.Replica) bool {
	return o.isKnown && r.isSourceOf(head) && source.Created == pbversion.From(head.GetSourceBucket()) &&
		(!o.isCopyOf(r.Target) || head.GetPromoted() && !pbversion.From(head.GetPosition()).Less(o.stored))
}

// checkDirection refuses to copy from this cluster's own standby, and to fail back at the wrong site.
func (r *replicator) checkDirection(source client.Bucket, o origin, head *pb.Replica) error {
	switch {
	case o.isCopyOf(r.Target) && !o.head.GetPromoted():
		return misdirected{refuse("the sites are swapped: the source's bucket %s is a copy of this cluster's, and is not promoted; "+
			"run replicate at the other site, exclude the bucket, or fail over first with `ashlar replicate promote` there", source.Name)}
	case head.GetPromoted() && isNewRejoin(r.Rejoin, head) && !r.StartOver && r.hasNotFollowed(source, o, head):
		return misdirected{refuse("bucket %s was promoted here, and the source has not copied it back since; "+
			"run --rejoin at the other site first, with the version that `ashlar replicate status` shows here", source.Name)}
	}
	return nil
}

// checkSites stops the whole run, before it copies keys or buckets, if the operator has swapped source and target. A
// single bucket with a valid failback proves that the direction is right.
func (r *replicator) checkSites(ctx context.Context, chosen []client.Bucket, heads map[string]*pb.Replica) (wrong error) {
	for _, source := range chosen {
		o, err := r.readOrigin(ctx, source.Name)
		if err != nil {
			return err
		}
		if err = r.checkDirection(source, o, heads[source.Name]); err == nil && o.isCopyOf(r.Target) && !r.hasNotFollowed(source, o, heads[source.Name]) {
			return nil
		}
		wrong = cmp.Or(wrong, err)
	}
	return wrong
}

// checkOrigin finds out whether the source bucket is a replica of this one, and refuses a wrong direction or an unsafe
// failback. It sets b.origin, b.rejoin and b.sourceIsPartial.
func (b *bucket) checkOrigin(ctx context.Context, source client.Bucket) (err error) {
	if b.origin, err = b.readOrigin(ctx, b.name); err != nil {
		return err
	}
	o := b.origin
	if err := b.checkDirection(source, o, b.head); err != nil {
		return err
	}
	if !o.isCopyOf(b.Target) && b.hasNotFollowed(source, o, b.head) {
		b.rejoin = client.Version{} // The version is that of other buckets.
	}
	if o.isCopyOf(b.Target) && !o.covers(b.selection) && !b.rejoin.IsZero() && !b.StartOver {
		return refuse("the source has copied bucket %s with other filters, so it may lack objects that it has never deleted; "+
			"give the --include and --exclude of that replication, or add --start-over to keep all that the source lacks", b.name)
	}
	// A rejoin version in the stored checkpoint counts like one given on the command line, because later comparisons
	// would base deletes on it too.
	isUnchecked := !o.isKnown && (!b.rejoin.IsZero() || b.head.GetRejoined() != nil || o.isPromoted)
	b.sourceIsPartial = isUnchecked || o.isCopyOf(b.Target) && (!o.covers(b.selection) || pbversion.From(o.head.GetComplete()).IsZero())
	var note string
	switch {
	case isUnchecked:
		note = "the source does not tell what it has copied, so the objects that it lacks stay here; upgrade it, use the grant replicate, and run with --compare"
	case b.rejoin.IsZero() && !b.StartOver:
	case b.sourceIsPartial:
		note = "the source never had a complete copy, so the objects that it lacks stay here"
	}
	b.changeRemarks(func(r *remarks) { r.origin = note })
	return nil
}

// checkRejoin refuses a failback that would replace this bucket with an unrelated one of the same name. Clients may
// create such a bucket after a failover, if the original was never replicated.
func (b *bucket) checkRejoin(ctx context.Context) error {
	if !b.rejoins() || b.StartOver && b.Overwrite || !b.origin.isKnown || b.origin.isCopyOf(b.Target) {
		return nil
	}
	for _, err := range b.Target.ListVersions(ctx, b.name, client.WithPageSize(1), client.AcceptIncomplete()) {
		return cmp.Or(err, refuse("the source's bucket %s is not a copy of this one, which may have the only copy of its objects; "+
			"merge the two with `--include %[1]s --start-over`, without --rejoin and --purge; with those and --overwrite, the source's bucket replaces this one", b.name))
	}
	return nil
}

// isRejoined reports whether the target's object version v had been replicated to the current source before the two
// clusters swapped roles.
func (b *bucket) isRejoined(v version) bool {
	if b.sourceIsPartial && b.head.GetComparing() || b.origin.isCopyOf(b.Target) && pbversion.From(b.origin.head.GetComplete()).Less(v.First) {
		return false
	}
	return !pbversion.From(b.head.GetRejoined()).Less(v.First)
}
