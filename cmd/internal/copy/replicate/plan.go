package replicate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// plan reads the replication cursors, prepares the source and target buckets, and begins a new pass (a full comparison,
// followed by the change feed) if one is needed.
func (b *bucket) plan(ctx context.Context) error {
	b.rejoin = b.Rejoin
	b.hasReachedGoal = false
	if err := b.loadCursors(ctx); err != nil {
		return err
	}
	source, err := b.Source.Bucket(ctx, b.name)
	if errors.Is(err, client.ErrNoSuchBucket) { // what a key of another owner than the default one hears
		source.State, err = client.BucketAbsent, nil
	}
	switch {
	case err != nil:
		return atSource(err)
	case source.Shows.Snapshot != "":
		return misdirected{refuse("bucket %s is a published snapshot, which has no feed; replicate bucket %s instead", b.name, source.Shows.Bucket)}
	case source.UnfinishedFork.Failed: // Its copy would look complete.
		return refuse("bucket %s is an incomplete fork; delete it at the source, or leave it out with --exclude", b.name)
	case source.UnfinishedFork.Source != "":
		return atSource(protocol.Errorf(protocol.Busy, "bucket %s is a fork that does not have all its objects yet; it is copied afterwards", b.name))
	case source.State == client.BucketAbsent && b.head == nil:
		return misdirected{refuse("the source has no bucket %s", b.name)}
	case source.State == client.BucketAbsent:
		return refuseDeleted(b.name)
	}
	if err := b.checkOrigin(ctx, source); err != nil {
		return err
	}
	if err := b.checkTarget(ctx); err != nil {
		return err
	}
	feed, err := b.openFeed(ctx, &source)
	if err != nil {
		return err
	}
	b.goal = cmp.Or(b.goal, feed.Cursor)
	startsOver, err := b.checkSource(source, feed)
	if err != nil {
		return err
	}
	if b.succeeds = false; startsOver && (b.rejoins() || b.mayStartOver()) {
		if err := b.checkSuccessor(ctx); err != nil {
			return err
		}
	}
	if err := b.checkRejoin(ctx); err != nil {
		return err
	}
	if err := b.prepareTarget(ctx); err != nil {
		return err
	}
	keepsPlace := false
	if startsOver || b.needsPass(feed) {
		if keepsPlace = !startsOver && b.canKeepPlace(feed); keepsPlace {
			feed.Cursor = pbversion.From(b.head.GetPosition())
		}
		if err := b.beginPass(ctx, source, feed, startsOver); err != nil {
			return err
		}
	}
	if err := b.followSettings(ctx); err != nil {
		return err
	}
	b.changeHead(func(head *pb.Replica) { head.Purges = head.Purges && b.Purge })
	b.setPhase(protocol.PhaseWorking, nil)
	if err := b.checkpoint(ctx); err != nil {
		return err
	}
	b.restarted = true
	if err := b.resetLanes(ctx, keepsPlace); err != nil {
		return err
	}
	if !b.DryRun {
		if err := clearMissing(ctx, b.Target, b.name, b.Source.Cluster().String()); err != nil {
			return err
		}
	}
	b.planned = true
	return nil
}

func refuseDeleted(bucket string) error {
	return refuse("the source has no bucket %s any more; this copy stays, and `ashlar replicate promote %[1]s` stops its replication", bucket)
}

// loadCursors reads the replication cursors, and must precede any other read of the target. Commits are conditional on
// these cursors, so a later commit by another run makes this run's next commit on the same cursor fail.
func (b *bucket) loadCursors(ctx context.Context) error {
	c, err := readCursors(ctx, b.Target, b.name)
	b.storing.Lock()
	defer b.storing.Unlock()
	if b.owned = false; err != nil {
		return err
	}
	b.dropPurgesOfOtherPass(c.head)
	if b.cursors = c; c.head == nil {
		return nil
	}
	if c.head.GetPromoted() && !b.mayEndPromotion(c.head) {
		return refuse("bucket %s was promoted and is replicated no more; exclude it, or fail back with --rejoin (docs/operate/second-site.md)", b.name)
	}
	b.noteLeftOut()
	c.head.Report = cmp.Or(c.head.Report, &pb.ReplicaReport{})
	b.owned = b.isSourceOf(c.head) && !c.head.GetPromoted()
	return nil
}

// rejoins reports whether Config.Rejoin asks for a failback that has not been applied to this bucket yet.
func (b *bucket) rejoins() bool { return isNewRejoin(b.rejoin, b.head) }

// mayStartOver reports whether Config.StartOver still applies, which it does only until this run begins its first pass.
func (b *bucket) mayStartOver() bool { return b.StartOver && !b.restarted }

// mayEndPromotion reports whether this run may turn a bucket promoted by a failover back into a replica. It may not
// once it has replicated the bucket, because the promotion then happened after the operator started the run.
func (b *bucket) mayEndPromotion(head *pb.Replica) bool {
	return !b.restarted && (b.StartOver || isNewRejoin(b.Rejoin, head))
}

// checkTarget refuses a bucket that is in use at the target, unless the operator has chosen it. Otherwise the source
// could write into any bucket here, and give it object lock permanently, by making one of the same name.
// And a tenant here could read the source's objects by making the bucket first.
func (b *bucket) checkTarget(ctx context.Context) error {
	if b.head != nil || b.rejoins() {
		return nil
	}
	target, err := readSide(ctx, b.Target, b.name)
	if err != nil {
		return err
	}
	source, err := readSide(ctx, b.Source, b.name)
	if err != nil {
		return atSource(err)
	}
	isChosen := b.mayStartOver() || slices.Contains(b.Filter.namedBuckets(), b.name)
	changesOwner := !carry.BucketOwner.Has(target.Bucket) && carry.BucketOwner.Has(source.Bucket)
	if isChosen && !changesOwner {
		return nil
	}
	for _, err := range b.Target.ListVersions(ctx, b.name, client.WithPageSize(1), client.AcceptIncomplete()) {
		if err != nil {
			return err
		}
		if c, err := readCursors(ctx, b.Target, b.name); err != nil || c.head != nil { // another run has just begun
			return cmp.Or(err, error(client.ErrChanged))
		}
		if isChosen {
			return refuse("bucket %s has objects of its own here, and belongs to %q at the source; exclude it, "+
				"or hand it over with all that it holds: `ashlar bucket set %[1]s --owner %[2]s`", b.name, source.Owner)
		}
		return refuse("bucket %s has objects of its own here; leave it out with --exclude %[1]s, or replicate into it with --include %[1]s", b.name)
	}
	if isChosen || target.standby != nil {
		return nil
	}
	for _, p := range []*carry.BucketProperty{carry.BucketOwner, carry.Policy, carry.BucketACL} {
		if p.Has(target.Bucket) && !p.Same(source.Bucket, target.Bucket) {
			return refuse("bucket %s has another %s here than at the source, so other clients might read the copy; "+
				"delete it here, leave it out with --exclude %[1]s, or replicate into it with --include %[1]s", b.name, p.Name)
		}
	}
	return nil
}

// openFeed enables the source's change feed and registers this replication as a reader, if that is still needed and the
// access key allows it.
func (b *bucket) openFeed(ctx context.Context, source *client.Bucket) (client.Feed, error) {
	if source.FeedKeep == 0 {
		if err := b.startFeed(ctx, source); err != nil {
			return client.Feed{}, err
		}
	}
	if b.DryRun {
		return b.previewFeed(ctx, *source)
	}
	feed, err := b.Source.Feed(ctx, b.name)
	if err != nil || !b.lacksReader(feed) {
		return feed, atSource(err)
	}
	if err = b.Source.AddFeedReader(ctx, b.name, b.Hold, ""); errors.Is(err, client.ErrUnauthorized) {
		return feed, b.refuseHold()
	}
	b.held = client.Version{}
	return feed, atSource(err)
}

func (b *bucket) refuseHold() error {
	return refuse("the feed at the source keeps no events for the reader %s; at the source, run `ashlar feed hold %s %[1]s --reader-key KEY` with the id of this replication's key", b.Hold, b.name)
}

func (b *bucket) lacksReader(feed client.Feed) bool {
	return b.Hold != "" && !slices.ContainsFunc(feed.Readers, func(r client.FeedReader) bool { return r.Name == b.Hold })
}

// startFeed enables the source's change feed. It sends the version of the bucket's settings as a precondition, which a
// key with only the "replicate" permission must do.
func (b *bucket) startFeed(ctx context.Context, source *client.Bucket) (err error) {
	change, started := client.BucketChange{FeedKeep: new(protocol.DefaultFeedKeepMs * time.Millisecond)}, *source
	if b.DryRun {
		err = previewChange(ctx, b.Source, b.name, change)
	} else {
		started, err = b.Source.SetBucket(ctx, b.name, change, client.IfVersion(source.Version))
	}
	switch {
	case err == nil:
		*source = started
	case errors.Is(err, client.ErrUnauthorized):
		if *source, err = b.Source.Bucket(ctx, b.name); err == nil && source.FeedKeep == 0 { // Otherwise another run was faster.
			return refuse("bucket %s has no change feed, and this key may not start one; at the source, run `ashlar bucket set %[1]s --feed 7d`, "+
				"or give the key the grant replicate", b.name)
		}
	}
	return atSource(err)
}

// checkSource refuses a source whose history is not the one that the bucket has followed. Replicating it would replace
// the only copy of newer objects by older ones.
func (b *bucket) checkSource(source client.Bucket, feed client.Feed) (startsOver bool, err error) {
	switch {
	case b.head == nil:
		return true, nil
	case !b.isSourceOf(b.head):
		err = refuse("bucket %s is a copy of cluster %x, not of %s; --start-over changes its source", b.name, b.head.GetSource(), b.Source.Cluster())
	case source.Created != pbversion.From(b.head.GetSourceBucket()):
		err = refuse("bucket %s was deleted and made again at the source; --start-over replicates the new one into this copy", b.name)
	default:
		err = b.checkHistory(feed.Cursor)
	}
	if err != nil && (b.rejoins() || b.mayStartOver()) {
		return true, nil
	}
	return false, err
}

// checkHistory refuses a source that was restored from a backup since it was last replicated. current is the source's
// current log version.
func (b *bucket) checkHistory(current client.Version) error {
	if position := pbversion.From(b.head.GetPosition()); current.Generation != position.Generation || current.Less(position) {
		return refuse("the source was restored from a backup, so this copy of %s may have objects that it has lost; "+
			"fail over and back to save them (docs/operate/second-site.md), or continue with --start-over", b.name)
	}
	return nil
}

// prepareTarget makes sure that the bucket is explicitly created at the target. When replication begins, it enables the
// trash, and begins the first copy of a bucket that has no objects.
func (b *bucket) prepareTarget(ctx context.Context) error {
	target, err := b.Target.Bucket(ctx, b.name)
	if b.absent = target.State == client.BucketAbsent; err != nil || b.DryRun {
		return err
	}
	var change client.BucketChange
	if (b.head == nil || b.head.GetPromoted()) && target.TrashKeep == 0 && b.Trash > 0 {
		change.TrashKeep = &b.Trash
	}
	if b.head == nil {
		if err := b.beginIfEmpty(ctx, &change); err != nil {
			return err
		}
	}
	if b.absent {
		b.absent = false
		return b.createTarget(ctx, change)
	}
	if target.State != client.BucketCreated {
		if err := s3.Adopt(ctx, b.Target, b.name); err != nil {
			return err
		}
	}
	if change != (client.BucketChange{}) {
		_, err = b.Target.SetBucket(ctx, b.name, change)
	}
	return err
}

func (b *bucket) beginIfEmpty(ctx context.Context, change *client.BucketChange) error {
	for _, err := range b.Target.ListVersions(ctx, b.name, client.WithPageSize(1), client.AcceptIncomplete()) {
		return err
	}
	return carry.AnyReplication.Begin(ctx, b.Target, change)
}

// createTarget creates the bucket with the owner and the limits of its source. It distinguishes a bucket that another
// run has just created from a name that the trash of a deleted bucket still reserves.
func (b *bucket) createTarget(ctx context.Context, change client.BucketChange) error {
	source, err := readSide(ctx, b.Source, b.name)
	if err != nil {
		return atSource(err)
	}
	standby := &pb.Standby{Source: source.info, Unknown: source.unknown, Shared: [][]byte{carry.BucketOwner.Fingerprint(source.Bucket)}}
	fitStandby(standby)
	if err := addStandby(&change, standby); err != nil {
		return err
	}
	change.Owner = new(cmp.Or(source.Owner, protocol.DefaultOwner))
	_, err = b.Target.CreateBucket(ctx, b.name, change)
	if errors.Is(err, client.ErrBucketExists) {
		if now, failed := b.Target.Bucket(ctx, b.name); failed == nil && now.State == client.BucketAbsent {
			return refuse("the trash of a bucket %s that was deleted here still has another owner's objects; exclude it, or run `ashlar trash empty %[1]s` here", b.name)
		}
	}
	return err
}

func (b *bucket) needsPass(feed client.Feed) bool {
	conflicts, _ := b.countLeftOut()
	switch {
	case b.rejoins(), b.head.GetPromoted(), !b.restarted && (b.Compare || b.Overwrite && conflicts > 0), !slices.Equal(b.head.GetFilter(), b.selection.hash()):
		return true
	case !b.head.GetThorough(), !b.restarted && (b.Purge && !b.head.GetPurges() || b.hasHidden()):
		b.log.Info("this run may copy what earlier ones have left out; comparing both buckets")
		return true
	case !b.head.GetComparing() && pbversion.From(b.head.GetPosition()).Less(feed.Oldest):
		// A comparison that is already under way is not restarted when the change feed has a gap. Otherwise a
		// comparison that takes longer than the feed's retention would never finish.
		b.log.Warn("the source's feed lacks changes that are not replicated; comparing both buckets")
		return true
	}
	return false
}

// canKeepPlace reports whether the feed position stays valid after a comparison. Only the feed distinguishes a version
// that the source has restored below newer ones from one that the target has expired.
func (b *bucket) canKeepPlace(feed client.Feed) bool {
	return !b.rejoins() && !b.head.GetPromoted() && !pbversion.From(b.head.GetPosition()).Less(feed.Oldest) &&
		!slices.ContainsFunc(b.lanes[:], func(l lane) bool { return l.value.GetPass() != b.head.GetPass() })
}

// beginPass starts a new replication pass in b.head, the bucket's replication state. It does not persist the change.
func (b *bucket) beginPass(ctx context.Context, source client.Bucket, feed client.Feed, startsOver bool) error {
	status, err := b.Target.Status(ctx)
	if err != nil {
		return err
	}
	if current := pbversion.From(status.GetVersion()); current.Less(b.Rejoin) {
		return misdirected{
			refuse("--rejoin %s is not a version of this cluster, which is at %s; `ashlar replicate status` at the source shows the right one",
				b.Rejoin, current),
		}
	}
	head := b.copyHead()
	if startsOver {
		id := b.Source.Cluster()
		head = &pb.Replica{
			Format: protocol.ReplicaFormat, Source: id[:], SourceBucket: pbversion.To(source.Created), Began: status.GetVersion(), Report: &pb.ReplicaReport{},
		}
	}
	if head.GetPromoted() && (b.sourceIsPartial || !b.lastImport.IsZero()) {
		head.Began = status.GetVersion()
	}
	if !b.rejoin.IsZero() {
		head.Rejoined = pbversion.To(b.rejoin)
	}
	if !slices.Equal(head.GetFilter(), b.selection.hash()) {
		head.Complete = nil
	}
	head.Pass, head.Filter, head.Position = b.head.GetPass()+1, b.selection.hash(), pbversion.To(feed.Cursor)
	head.Comparing, head.After, head.Promoted = true, "", false
	head.Purges, head.Thorough = b.Purge, true
	head.Unchecked = head.Unchecked || !b.restarted && (b.Compare || b.rejoins() || b.StartOver)
	// Ignore errors: an access key limited to a prefix may not read the usage, and the estimate is only for display.
	if usage, err := b.Source.Usage(ctx, b.name); err == nil {
		head.Report.PendingChanges = uint64(usage.Current.Objects + usage.Noncurrent.Objects + usage.DeleteMarkers)
		head.Report.PendingBytes = uint64(usage.Current.Bytes + usage.Noncurrent.Bytes)
	}
	b.changeRemarks(func(r *remarks) { r.locked = lockedPurges{} }) // The comparison finds them again.
	b.storing.Lock()
	defer b.storing.Unlock()
	b.head, b.owned = head, false
	return nil
}

func (b *bucket) copyHead() *pb.Replica {
	b.storing.Lock()
	defer b.storing.Unlock()
	return proto.CloneOf(b.head)
}

// resetLanes moves the cursors of the lanes (parallel replication queues) from earlier passes to the current one. This
// also fences off any run that is still working on an earlier pass.
func (b *bucket) resetLanes(ctx context.Context, keepsPlace bool) error {
	moved := false
	for i := range b.lanes {
		l, next := &b.lanes[i], &pb.ReplicaLane{Pass: b.head.GetPass()}
		if keepsPlace {
			next.Position = l.value.GetPosition()
		}
		switch {
		case l.value.GetPass() == next.GetPass():
		case b.DryRun:
			l.value = next
		default:
			if err := l.moveAlone(ctx, b.Target, b.name, next); err != nil {
				return err
			}
			moved = true
			b.progress()
		}
	}
	if !moved {
		return nil
	}
	// Until the lane cursors were reset, a run of the earlier pass could still apply newer events. Skip to the source's
	// current position, so that they are not replayed from the change feed.
	if !keepsPlace && b.head.GetComparing() && b.head.GetAfter() == "" {
		current, err := b.readPresent(ctx)
		if err != nil {
			return err
		}
		b.changeHead(func(head *pb.Replica) { head.Position = pbversion.To(current) })
	}
	// A concurrent failover promotion would have missed the new lane cursors. But it also changes the head cursor, so
	// this conditional write then fails.
	return b.checkpoint(ctx)
}
