package replicate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The target keeps versions that the source has deleted, but none of them may be current. If the source has no current
// object, a delete marker hides them. If it has gone back to an older version, those above that version move to the trash.

var errHidden = errors.New("the source has gone back to an older version, but the object is hidden here")

// isReplicated reports whether replication may hide or remove a version of the target without a conflict.
func (b *bucket) isReplicated(v version) bool { return v.Imported || b.isRejoined(v) }

// followCurrent gives the object the source's current version, or none.
func (t *turn) followCurrent(ctx context.Context) error {
	if t.absent || t.DryRun && t.Purge { // In a dry run, the versions that earlier steps have counted are still there.
		return nil
	}
	theirs, err := t.readNewestAtSource(ctx)
	if err != nil {
		return err
	}
	if err := t.await(ctx); err != nil {
		return err
	}
	if err := t.dropIdleMarker(ctx, theirs); err != nil {
		return err
	}
	switch fed := t.fedUpTo(t.lane).Max(t.step.endsEvent); {
	case theirs == nil:
		return t.hide(ctx)
	case fed.Less(theirs.First): // A later event brings it.
		return nil
	case theirs.Marker:
		return t.hide(ctx)
	}
	return t.uncover(ctx, *theirs)
}

// fedUpTo returns the source's version after which the changes of a lane's names will arrive through the change feed. After
// an interruption, the lane's cursor may be ahead of the bucket's checkpoint.
func (b *bucket) fedUpTo(l *lane) client.Version {
	return pbversion.From(b.head.GetPosition()).Max(pbversion.From(l.value.GetPosition()))
}

// readNewestAtSource returns nil if the source has neither a version nor a delete marker of the object.
func (t *turn) readNewestAtSource(ctx context.Context) (*version, error) {
	for e, err := range t.Source.ListVersions(ctx, t.name, client.WithPrefix(t.step.name), client.WithPageSize(1)) {
		if err != nil || e.Name != t.step.name {
			return nil, atSource(err)
		}
		return new(carry.VersionOf(e.Object, e.DeleteMarker)), nil
	}
	return nil, nil
}

// readNewestAtTarget returns up to limit versions of the object, newest first.
func (t *turn) readNewestAtTarget(ctx context.Context, limit int) (ours []version, err error) {
	err = t.walkTarget(ctx, func(v version) bool {
		ours = append(ours, v)
		return len(ours) < limit
	})
	return ours, err
}

// laneValue is the cursor for a commit that does not end its step.
func (t *turn) laneValue() *pb.ReplicaLane { return t.lane.value }

// dropIdleMarker removes a marker of hide whose version has been purged. theirs may be nil.
func (t *turn) dropIdleMarker(ctx context.Context, theirs *version) error {
	if !t.Purge {
		return nil
	}
	ours, err := t.readNewestAtTarget(ctx, 2)
	if err != nil || len(ours) == 0 || !ours[0].IsHiding() {
		return err
	}
	hidesObject := len(ours) == 2 && !ours[1].Marker
	isOfSource := theirs != nil && theirs.Same(ours[0])
	if hidesObject || isOfSource {
		return nil
	}
	return t.commitDelete(ctx, ours[0], t.laneValue)
}

// hide leaves the object without a current version, unless that was written at the target.
func (t *turn) hide(ctx context.Context) error {
	ours, err := t.readNewestAtTarget(ctx, 1)
	if err != nil || len(ours) == 0 || ours[0].Marker || !t.isReplicated(ours[0]) {
		return err
	}
	target, err := t.Target.Bucket(ctx, t.name)
	if err != nil {
		return err
	}
	if target.Versioning == client.VersioningOff {
		return t.commitDelete(ctx, ours[0], t.laneValue)
	}
	made := carry.NewHidingMarker()
	marker := version{ID: made.VersionID, Modified: made.Modified, Marker: true, Imported: true}
	return t.commit(ctx, marker, t.laneValue, func(m client.Import) (client.Version, error) {
		return t.Target.ImportMarker(ctx, t.name, t.step.name, m)
	})
}

// hideOutdated hides the object if the source's current version is the one that this step has failed to copy. Without
// versioning, that deletes what may be the last readable copy, so the note for the report says where the copy is.
func (t *turn) hideOutdated(ctx context.Context) (note string, err error) {
	theirs, err := t.readNewestAtSource(ctx)
	if err != nil || theirs == nil || theirs.First != t.step.First || t.absent {
		return "", err
	}
	target, err := t.Target.Bucket(ctx, t.name)
	if err != nil {
		return "", err
	}
	if target.Versioning != client.VersioningOff {
		return "", t.hide(ctx)
	}
	if target.TrashKeep == 0 && !t.Purge {
		ours, err := t.readNewestAtTarget(ctx, 1)
		if err != nil || len(ours) == 0 {
			return "", err
		}
		return "the outdated object is still served here, because it may be the last readable copy and the bucket has no trash", nil
	}
	if err := t.hide(ctx); err != nil {
		return "", err
	}
	return t.describeTrashed(ctx)
}

// describeTrashed tells how to get the object's newest copy back from the target's trash. It returns "" if there is none.
func (t *turn) describeTrashed(ctx context.Context) (string, error) {
	if ours, err := t.readNewestAtTarget(ctx, 1); err != nil || len(ours) > 0 {
		return "", err
	}
	for d, err := range t.Target.ListDeleted(ctx, t.name, client.WithPrefix(t.step.name), client.WithPageSize(1)) {
		if err != nil || d.Name != t.step.name {
			return "", err
		}
		return fmt.Sprintf("an outdated copy, perhaps the last readable one, is in the trash here until %s; `%s` brings it back",
			d.Due.UTC().Format(time.RFC3339), advice.Join("ashlar", "undelete", t.name+"/"+d.Name)), nil
	}
	return "", nil
}

// uncover makes want current. What a client of the target has written or deleted last stays.
func (t *turn) uncover(ctx context.Context, want version) error {
	var above []version
	found := false
	err := t.walkTarget(ctx, func(v version) bool {
		found = v.Same(want)
		if !found {
			above = append(above, v)
		}
		return !found && len(above) < MaxVersionsOfName
	})
	switch {
	case err != nil:
		return err
	case !found && t.DryRun: // An earlier step may copy it.
		return nil
	case !found: // The target's lifecycle rules may have removed it while it was noncurrent.
		t.step.kind, t.step.version = stepBring, want
		return t.bringObject(ctx)
	case len(above) == 0 || !t.isReplicated(above[0]):
		return nil
	}
	err = t.removeAbove(ctx, above)
	if !errors.Is(err, errHidden) {
		return err
	}
	if failed := t.hide(ctx); failed != nil {
		return failed
	}
	return fmt.Errorf("%w, and run with --compare", err)
}

// removeAbove removes versions, which are ordered newest first. It fails with errHidden if one of them has to stay.
func (t *turn) removeAbove(ctx context.Context, versions []version) error {
	if at := slices.IndexFunc(versions, func(v version) bool { return !v.Marker && !t.isReplicated(v) }); at >= 0 {
		return fmt.Errorf("%w: version %s was written here; delete it", errHidden, versions[at].ID)
	}
	if !t.Purge && slices.ContainsFunc(versions, func(v version) bool { return !v.Marker }) {
		target, err := t.Target.Bucket(ctx, t.name)
		if err != nil {
			return err
		}
		if target.TrashKeep == 0 {
			return fmt.Errorf("%w: the bucket has no trash; give it one", errHidden)
		}
	}
	for _, v := range slices.Backward(versions) { // so no deleted version becomes current for a moment
		err := t.commitDelete(ctx, v, t.laneValue)
		if errors.Is(err, client.ErrLocked) {
			return fmt.Errorf("%w: version %s is locked; end its lock", errHidden, v.ID)
		}
		if err != nil {
			return err
		}
		if !v.IsHiding() {
			t.countDelete(v)
		}
	}
	return nil
}

// leavesOutdated reports whether a step that has failed with err may have left an outdated version current.
func (t *turn) leavesOutdated(err error) bool {
	return t.step.kind == stepBring && err != nil && protocol.KindOf(err) != protocol.Conflict
}
