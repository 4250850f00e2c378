package replicate

import (
	"cmp"
	"context"
	"errors"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

var errNoPlace = errors.New("the source has restored this version below newer ones, and a replicated version can only become the newest")

func (t *turn) apply(ctx context.Context) (err error) {
	switch s := t.step; {
	case s.kind == stepBring && !s.Marker && !t.DryRun:
		err = t.bringObject(ctx)
	case s.kind == stepBring:
		if !s.Marker { // a dry run
			if o, err := t.statSource(ctx); o == nil || err != nil {
				return err
			}
		}
		err = t.commit(ctx, s.version, t.nextValue, func(m client.Import) (client.Version, error) { return t.Target.ImportMarker(ctx, t.name, s.name, m) })
		t.countIf(err, func(r *Result) { r.countBrought(s.version, client.Stats{}) })
	case s.kind == stepPurge, s.kind == stepRetryPurge:
		err = t.purge(ctx)
	case s.kind == stepDelete:
		err = t.deleteVersion(ctx, s.version)
	case s.kind == stepUpdate, s.kind == stepExpect:
		err = t.update(ctx)
	case s.kind == stepFollow && t.ignoresCurrent:
	case s.kind == stepFollow:
		err = t.followCurrent(ctx)
	default:
		err = refuse("the source's feed has a kind of event that this program does not know; upgrade it")
	}
	if errors.Is(err, client.ErrVersionExists) {
		return nil
	}
	return err
}

func (t *turn) countIf(err error, change func(*Result)) {
	if err == nil {
		t.count(change)
	}
}

func (r *Result) countBrought(v version, stats client.Stats) {
	if v.Marker {
		r.Deletes++
		return
	}
	r.Versions, r.Bytes, r.Sent = r.Versions+1, r.Bytes+v.Size, r.Sent+stats.BytesSent+stats.BytesInline
}

// commit waits for the earlier changes in this replication queue (lane). It then commits a change of object version v,
// and atomically advances the queue's cursor to next.
func (t *turn) commit(ctx context.Context, v version, next func() *pb.ReplicaLane, send func(client.Import) (client.Version, error)) error {
	m, err := t.admit(ctx, v)
	if err != nil || t.DryRun {
		return err
	}
	err = t.lane.move(next(), func(move *client.CursorMove) (client.Version, error) {
		m.Cursor = move
		return send(m)
	})
	if err == nil {
		t.hidden = nil
		t.noteCommit()
	}
	return err
}

// admit waits for the earlier changes in this replication queue (lane), and returns the import parameters for a change
// of object version v, without the cursor. The target cluster detects conflicts with its own writes at commit, so admit
// checks for them only in a dry run, and to waive them for a former source that has rejoined as a target.
func (t *turn) admit(ctx context.Context, v version) (m client.Import, err error) {
	m = client.Import{VersionID: v.ID, Modified: v.Modified, Overwrite: t.Overwrite, Noncurrent: t.step.isNoncurrent && !v.Marker}
	if err := t.await(ctx); err != nil || t.Overwrite || t.absent || !t.DryRun && t.head.GetRejoined() == nil {
		return m, err
	}
	// The commit verifies that newest is still the object's latest version, so a write between these reads and the
	// commit cannot go unnoticed.
	var newest client.Version
	if err := t.walkTarget(ctx, func(v version) bool { newest = v.First; return false }); err != nil {
		return m, err
	}
	touched := []string{v.ID}
	if t.step.kind == stepBring || v.IsHiding() {
		touched = append(touched, "")
	}
	for _, id := range touched {
		o, err := t.Target.Stat(ctx, t.name, t.step.name, client.WithVersionID(id), client.AcceptIncomplete())
		switch {
		case errors.Is(err, client.ErrNotFound):
		case err != nil:
			return m, err
		case o.Imported || t.isRejoined(carry.VersionOf(o, false)):
		case t.DryRun:
			return m, protocol.Errorf(protocol.Conflict, "%s in bucket %s was written in this cluster, at version %s",
				protocol.Quote(o.Name), t.name, o.Version)
		default:
			return m, nil
		}
	}
	m.After = &newest
	return m, nil
}

// walkTarget calls fn for each version of the replicated object in the target cluster, newest first, until fn returns
// false.
func (t *turn) walkTarget(ctx context.Context, fn func(version) bool) error {
	const page = 8 // most walks end with the first version
	for e, err := range t.Target.ListVersions(ctx, t.name, client.WithPrefix(t.step.name), client.WithPageSize(page), client.AcceptIncomplete()) {
		if t.progress(); err != nil || e.Name != t.step.name || !fn(carry.VersionOf(e.Object, e.DeleteMarker)) {
			return err
		}
	}
	return nil
}

// source identifies the object version to replicate by its position in the source cluster's log, because the version id
// "null" may by now refer to a later write.
func (t *turn) source() client.Source {
	id := protocol.PositionOf(t.step.First)
	if t.step.kind == stepRetryPurge {
		id = t.step.ID
	}
	return client.Source{Bucket: t.name, Name: t.step.name, VersionID: id}
}

// statSource returns nil if the source does not have the version any more.
func (t *turn) statSource(ctx context.Context) (*client.Object, error) {
	o, err := t.Source.Stat(ctx, t.name, t.step.name, client.WithVersionID(t.source().VersionID))
	switch {
	case errors.Is(err, client.ErrNotFound):
		return nil, nil
	case err != nil:
		return nil, atSource(err)
	}
	return &o, t.checkReadable(o)
}

// checkReadable stops the bucket's replication if the key may not read an object's tags or lock at the source.
// The replica would lack its protection: lifecycle rules and policies depend on tags.
func (t *turn) checkReadable(o client.Object) error {
	switch {
	case o.TagsHidden:
		return refuse("the source does not let this key read the tags; give it the grant replicate, or allow it s3:GetObjectVersionTagging")
	case o.LockHidden:
		return refuse("the source does not let this key read the lock; give it the grant replicate, or allow it s3:GetObjectRetention and s3:GetObjectLegalHold")
	case o.ACLHidden:
		t.noteHidden("ACL", "allow it s3:GetObjectVersionAcl")
	}
	return nil
}

// bringObject replicates one object version. It fetches the blocks immediately, but commits only after the earlier
// changes in its replication queue.
func (t *turn) bringObject(ctx context.Context) error {
	var next *pb.ReplicaLane
	var stats client.Stats
	var pulled client.Object
	ready := func(o client.Object) ([]client.Option, error) {
		if err := t.checkReadable(o); err != nil {
			return nil, err
		}
		m, err := t.admit(ctx, t.step.version)
		if err == nil {
			err = t.pullPartTable(ctx, o) // as late as possible, because gateways sweep tables that have no object
		}
		if err != nil {
			return nil, err
		}
		pulled, next = o, t.nextValue()
		m.Cursor, err = t.lane.prepareMove(next)
		// Always set the tags, even if empty. Otherwise the source's metadata could name an owner.
		carried := carry.Replicate.Version.With(carry.Carried)
		return append(carry.Options(o, carried...), client.Importing(m), client.WithTags(o.Tags), keepingETag(o)), err
	}
	stored, err := t.Target.Pull(ctx, t.Source, t.source(), t.name, t.step.name, ready,
		client.WithStats(&stats), client.WithThrottle(t.awaitBandwidth), client.WithProgress(func(int64) { t.progress() }))
	switch kind := protocol.KindOf(err); {
	case err == nil:
		t.lane.value, t.lane.version = next, stored.Version
		t.noteCommit()
		t.count(func(r *Result) { r.countBrought(t.step.version, stats) })
		if t.hidden == nil { // A gateway may have swept the table just before the commit.
			return t.pullPartTable(ctx, pulled)
		}
		t.hidden = nil
	case next == nil && (kind == protocol.NotFound || kind == protocol.Changed || kind == protocol.DataLost):
		// Either cluster may have returned this error, so ask the source whether the object version is really gone. If
		// so, a later event in the change feed covers it.
		if o, failed := t.statSource(ctx); o == nil {
			return failed
		}
		return atSource(err)
	}
	return err
}

// pullPartTable copies a long table of multipart parts, unless the target has it. The object's content is complete
// without it.
func (t *turn) pullPartTable(ctx context.Context, o client.Object) error {
	o.Bucket, o.Name = t.name, t.step.name // whatever the source says
	err := s3.PullPartTable(ctx, t.Target, t.Source, o)
	if errors.Is(err, client.ErrUnauthorized) {
		t.noteHidden(carry.Parts.Name, "read:"+s3.StateBucket+"/"+protocol.PartTablePrefix)
		return nil
	}
	return err
}

// keepingETag preserves an ETag that is derived from the object's log version.
func keepingETag(o client.Object) client.Option {
	return client.WithFinalMetadata(func() (map[string]string, error) {
		if !o.Digest.IsZero() {
			return nil, nil
		}
		return map[string]string{protocol.ETagKey: protocol.ETag(o.UserMetadata[protocol.ETagKey], o.Digest, cmp.Or(o.First, o.Version))}, nil
	})
}

// purge permanently deletes an object version at the target, unless the source has undeleted it since. Once deleted,
// the version could not be inserted again behind newer versions.
func (t *turn) purge(ctx context.Context) error {
	if back, err := t.statSource(ctx); back != nil || err != nil {
		return err
	}
	return t.deleteVersion(ctx, t.step.version)
}

func (t *turn) commitDelete(ctx context.Context, v version, next func() *pb.ReplicaLane) error {
	err := t.commit(ctx, v, next, func(m client.Import) (client.Version, error) {
		return t.Target.ImportDelete(ctx, t.name, t.step.name, m)
	})
	if err == nil && t.DryRun && !v.Marker && !t.absent {
		return t.previewDelete(ctx, v)
	}
	return err
}

func (t *turn) deleteVersion(ctx context.Context, v version) error {
	isThere, err := t.isAtTarget(ctx, v)
	if err != nil {
		return err
	}
	err = t.commitDelete(ctx, v, t.nextValue)
	if errors.Is(err, client.ErrLocked) {
		return t.postponePurge(ctx, t.step.name, v)
	}
	if err == nil && isThere {
		t.countDelete(v)
	}
	return err
}

// update replicates a version's attributes, object lock and table of multipart parts. It never shortens a retention
// period.
func (t *turn) update(ctx context.Context) error {
	theirs, err := t.statSource(ctx)
	if err = cmp.Or(err, t.await(ctx)); err != nil || theirs == nil || t.absent {
		return err
	}
	ours, err := t.Target.Stat(ctx, t.name, t.step.name, client.WithVersionID(t.step.ID), client.AcceptIncomplete())
	switch missing := errors.Is(err, client.ErrNotFound) || err == nil && !carry.VersionOf(ours, false).Same(t.step.version); {
	case missing && t.step.kind == stepExpect:
		return errNoPlace
	case missing:
		return nil
	case err != nil:
		return err
	}
	if !t.DryRun {
		if err := t.pullPartTable(ctx, *theirs); err != nil {
			return err
		}
	}
	change, owner := t.changeOfAttributes(ours, *theirs)
	lock := changeOfLock(ours.Lock, theirs.Lock)
	if !change.ReplaceTags && !change.ReplaceACL && owner == nil && lock == (client.LockChange{}) {
		return nil
	}
	err = t.commit(ctx, t.step.version, t.nextValue, func(m client.Import) (client.Version, error) {
		m.Owner = owner
		if ours.Imported && ours.Lock.Mode == client.Governance && lock.Retention != nil && lock.Retention.Mode == client.Compliance {
			if err := t.hardenLock(ctx, ours, lock.Retention); err != nil {
				return client.Version{}, err
			}
		}
		return t.Target.ImportAttributes(ctx, t.name, t.step.name, m, change, lock)
	})
	t.countIf(err, func(r *Result) { r.Updates++ })
	return err
}

func (t *turn) changeOfAttributes(ours, theirs client.Object) (change client.AttributeChange, owner *string) {
	// In a failback, the source's copy may lack an ACL or an owner only because this cluster never replicated them to
	// it. The local values must then be kept.
	neverGot := theirs.Imported && !ours.Imported && !t.sourceIsThorough && t.head.GetComparing()
	takes := func(p *carry.VersionProperty) bool {
		return !p.Same(theirs, ours) && (p.Has(theirs) || !neverGot)
	}
	if !carry.Tags.Same(theirs, ours) {
		change.ReplaceTags, change.Tags = true, theirs.Tags
	}
	if takes(carry.ACL) && !theirs.ACLHidden {
		change.ReplaceACL, change.ACL = true, theirs.ACL
	}
	if takes(carry.Owner) {
		owner = &theirs.Owner
	}
	return change, owner
}

func changeOfLock(ours, theirs client.Lock) (change client.LockChange) {
	hardens := ours.Mode == client.Governance && theirs.Mode == client.Compliance
	if theirs.Until.After(ours.Until) || hardens && theirs.Until.Equal(ours.Until) {
		change.Retention = theirs.ToChange().Retention
	}
	if theirs.LegalHold != ours.LegalHold {
		change.LegalHold = &theirs.LegalHold
	}
	return change
}

// hardenLock changes a version's object lock from governance to compliance mode, which a replication commit cannot do.
// It need not advance a replication cursor, because a lock only gets stricter, so repeating it is safe. If the key
// lacks the permission, the commit that follows fails with ErrLocked and says why.
func (t *turn) hardenLock(ctx context.Context, o client.Object, r *client.Retention) error {
	place := client.WithVersionID(protocol.PositionOf(cmp.Or(o.First, o.Version)))
	err := t.Target.SetLock(ctx, t.name, o.Name, client.LockChange{Retention: r}, place, client.BypassingGovernance())
	if errors.Is(err, client.ErrUnauthorized) {
		return nil
	}
	return err
}
