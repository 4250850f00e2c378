package replicate

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// comparedPerBatch is the number of object versions after which a batch of the source-to-target comparison ends, at
	// the next object name.
	comparedPerBatch = 5000
	// maxOlderLogged is how many older object versions that are missing at the target a run logs for each bucket.
	maxOlderLogged = 1000
	// MaxVersionsOfName bounds the versions of one name, which are compared in memory.
	MaxVersionsOfName = 1 << 20
)

type version = carry.Version

// listing reads the versions of a bucket name by name.
type listing struct {
	next func() (client.VersionEntry, error, bool)
	stop func()
	// ahead is the next entry; its name is empty at the end.
	ahead client.VersionEntry
}

// list starts a listing of the object versions under the included prefixes, for names that sort after the name in
// after. The caller must call stop.
func (b *bucket) list(ctx context.Context, c *client.Client, after string, opts ...client.Option) (*listing, error) {
	l := &listing{}
	l.next, l.stop = iter.Pull2(func(yield func(client.VersionEntry, error) bool) {
		for _, root := range b.selection.roots() {
			if root < after && !strings.HasPrefix(after, root) || c == b.Target && b.absent {
				continue
			}
			for e, err := range c.ListVersions(ctx, b.name, append(opts, client.WithPrefix(root), client.StartAfter(after))...) {
				if b.progress(); !yield(e, err) {
					return
				}
			}
		}
	})
	return l, l.advance()
}

func (l *listing) advance() (err error) {
	l.ahead, err, _ = l.next()
	return err
}

// take consumes and returns the versions of name, newest first. It returns nil if name is not next in the listing.
func (l *listing) take(name string) (versions []version, err error) {
	for l.ahead.Name == name && err == nil {
		if len(versions) == MaxVersionsOfName {
			return nil, protocol.Errorf(protocol.TooLarge, "%s has more than %d versions; delete some, or exclude it", protocol.Quote(name), MaxVersionsOfName)
		}
		versions = append(versions, carry.VersionOf(l.ahead.Object, l.ahead.DeleteMarker))
		err = l.advance()
	}
	return versions, err
}

// compareBatch compares the next batch of objects in the source and the target, and updates the target to match.
func (b *bucket) compareBatch(ctx context.Context) error {
	batch, err := b.planComparison(ctx)
	if err != nil {
		return err
	}
	if !b.DryRun {
		// Check that the source was not restored from a backup before it was listed, which would invalidate the
		// comparison.
		if _, err := b.readPresent(ctx); err != nil {
			return err
		}
	}
	if err := b.runSteps(ctx, batch.steps); err != nil {
		return err
	}
	if batch.last == "" && !b.DryRun {
		// Objects that were replaced during the comparison are missing or hidden until the feed has come this far.
		present, err := b.readPresent(ctx)
		if err != nil {
			return err
		}
		b.goal = b.goal.Max(present)
	}
	b.changeHead(func(head *pb.Replica) {
		head.Comparing, head.After = batch.last != "", batch.last
		r := head.Report
		r.PendingChanges, r.PendingBytes = r.PendingChanges-min(r.PendingChanges, batch.versions), r.PendingBytes-min(r.PendingBytes, batch.bytes)
	})
	err = b.checkpoint(ctx)
	if err == nil {
		b.noteCommit()
	}
	return err
}

// readPresent returns the source's current metadata version. It fails if the source's history has diverged from what
// was replicated so far, as after a restore.
func (b *bucket) readPresent(ctx context.Context) (client.Version, error) {
	feed, err := b.Source.Feed(ctx, b.name)
	if err != nil {
		return client.Version{}, atSource(err)
	}
	return feed.Cursor, b.checkHistory(feed.Cursor)
}

// comparison is the result of comparing one batch of objects in the source and the target.
type comparison struct {
	steps []step
	// last is the last object name in the batch, or empty if this is the final batch.
	last string
	// versions and bytes count the source's object versions in this batch, and their size.
	versions, bytes uint64
}

func (b *bucket) planComparison(ctx context.Context) (batch comparison, err error) {
	source, err := b.list(ctx, b.Source, b.head.GetAfter())
	defer source.stop()
	if err != nil {
		return batch, atSource(err)
	}
	target, err := b.list(ctx, b.Target, b.head.GetAfter(), client.AcceptIncomplete())
	defer target.stop()
	if err != nil {
		return batch, err
	}
	for compared := 0; compared < cmp.Or(b.compared, comparedPerBatch); {
		name := min(cmp.Or(source.ahead.Name, target.ahead.Name), cmp.Or(target.ahead.Name, source.ahead.Name))
		if batch.last = name; name == "" {
			break
		}
		theirs, err := source.take(name)
		if err != nil {
			return batch, atSource(err)
		}
		ours, err := target.take(name)
		if err != nil {
			return batch, err
		}
		compared += max(len(theirs), len(ours))
		for _, v := range theirs {
			batch.versions, batch.bytes = batch.versions+1, batch.bytes+uint64(v.Size)
		}
		if !b.selection.includes(name) || name <= b.lanes[laneOf(name)].value.GetAfter() {
			continue
		}
		if steps := b.compareName(name, theirs, ours); len(steps) > 0 {
			steps[len(steps)-1].endsName = true
			batch.steps = append(batch.steps, steps...)
		}
	}
	return batch, nil
}

// compareName returns the actions that make ours, the target's versions of an object, match theirs, the source's. Both
// lists are ordered newest first.
//
// A replicated version always becomes the newest one at the target. So only versions newer than every version that both
// sides share are copied. If an older one is missing, the target has deleted it or the source has restored it.
func (b *bucket) compareName(name string, theirs, ours []version) (steps []step) {
	oldestFirst := slices.Clone(theirs)
	slices.Reverse(oldestFirst)
	theirIDs := make(map[string]bool, len(theirs))
	fed := b.fedUpTo(&b.lanes[laneOf(name)])
	servesObject := len(ours) > 0 && !ours[0].Marker
	var missing []version
	hidesLast := false
	for i, need := range slices.Backward(carry.PlanName(oldestFirst, ours)) {
		v := oldestFirst[i]
		theirIDs[v.ID] = true
		switch {
		case need == carry.Present && !v.Marker:
			steps = append(steps, step{kind: stepUpdate, name: name, version: v})
		case need == carry.Late:
			b.noteOlderMissing(name, v)
		case need != carry.Missing:
		case fed.Less(v.First):
			// The feed will bring v. The version before it may have been outdated long ago, if one between them was purged. That
			// is mere lag only if the target serves a still older one. Before an imported version, it may never have been current.
			hidesLast = v.Imported || !servesObject
		default:
			missing = append(missing, v)
		}
	}
	deletes := false
	for _, v := range slices.Backward(ours) { // so no deleted version becomes current for a moment
		stillHides := v.IsHiding() && v.ID == ours[0].ID
		if !theirIDs[v.ID] && b.mayDelete(v) && !stillHides {
			steps = append(steps, step{kind: stepDelete, name: name, version: v})
			deletes = true
		}
	}
	for i, v := range slices.Backward(missing) {
		isNoncurrent := i > 0 || hidesLast
		steps = append(steps, step{kind: stepBring, name: name, version: v, isNoncurrent: isNoncurrent && !b.ignoresCurrent})
	}
	// A lock may refuse a delete, and so leave another version current than the listings suggest.
	if b.versioned && len(missing) == 0 && (deletes || b.hasOtherCurrent(theirs, ours)) {
		steps = append(steps, step{kind: stepFollow, name: name, version: ours[0]})
	}
	return steps
}

// hasOtherCurrent reports whether the target's newest version of an object differs from the source's in a way that
// stepFollow may mend.
func (b *bucket) hasOtherCurrent(theirs, ours []version) bool {
	switch {
	case len(ours) == 0 || len(theirs) > 0 && theirs[0].Same(ours[0]):
		return false
	case ours[0].Marker:
		sourceHasObject := len(theirs) > 0 && !theirs[0].Marker
		return sourceHasObject || b.Purge && ours[0].IsHiding()
	}
	return b.wasAtSource(ours[0]) || slices.ContainsFunc(theirs, ours[0].Same)
}

// noteOlderMissing notes that an older version is missing. This is not a failure, because the target's own lifecycle
// rules may expire versions earlier.
func (b *bucket) noteOlderMissing(name string, v version) {
	if b.olderMissing++; b.olderMissing > maxOlderLogged {
		return
	}
	b.log.Info("an older version of the source is missing here", "name", name, "version_id", v.ID)
	b.changeRemarks(func(r *remarks) {
		r.older = "older versions are missing here and cannot be inserted below newer ones: they have expired or were deleted here, " +
			"or the source has undeleted them; the log names the first ones"
	})
}

// wasAtSource reports whether the source has had a version of the target. One that was written before the replication
// began, or before `ashlar import` finished, may never have existed there.
func (b *bucket) wasAtSource(v version) bool {
	return b.isRejoined(v) || v.Imported && !b.isImporting && pbversion.From(b.head.GetBegan()).Max(b.lastImport).Less(v.First)
}

// mayDelete reports whether an object version at the target may be deleted because the source lacks it.
func (b *bucket) mayDelete(v version) bool {
	wasThere := b.wasAtSource(v)
	if b.Purge {
		return wasThere || v.Imported && !b.sourceIsPartial && b.lastImport.IsZero()
	}
	return !b.versioned && v.ID == protocol.NullVersionID && wasThere
}
