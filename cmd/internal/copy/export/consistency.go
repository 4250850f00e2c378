package export

import (
	"context"
	"errors"
	"fmt"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// A snapshot preserves the current objects with their tags and ACLs, but no settings, locks, noncurrent versions or delete markers.
// If these have changed before the run has read them, it starts over with a new snapshot, or reports the change.
//
// Most such changes are routine: lifecycle rules purge versions, and backup programs extend locks. The run then has what a
// slightly later one would have, and only warns. It fails if a restore might protect an object less than the bucket did.
const (
	maxSnapshotAttempts = 3
	// maxRetriedVersions excludes buckets that take so long to read that they would only change again.
	maxRetriedVersions = 100_000
)

var errSourceChanged = errors.New("the bucket has changed since its snapshot")

// laterChange is something in the copy that is newer than its snapshot.
type laterChange struct {
	what string
	// mayWeakenProtection makes the run fail.
	mayWeakenProtection bool
}

// checkConsistency must run before the first change of the target.
func (b *bucketRun) checkConsistency(ctx context.Context) error {
	if b.source == nil {
		return nil
	}
	changes, unchecked, err := b.source.findChanges(ctx)
	switch {
	case err != nil:
		return bucketError{err}
	case (len(changes) > 0 || b.purged.Load() > 0) && b.source.mayRetry && b.progress.Versions <= maxRetriedVersions:
		return errSourceChanged
	}
	for _, change := range changes {
		b.reportInexact(change)
	}
	b.count(func(p *Progress) { p.AttributesUnchecked = unchecked })
	return nil
}

// reportInexact leaves Run.Problems alone, because the run has every current object.
func (b *bucketRun) reportInexact(change laterChange) {
	b.result.Inexact = true
	if change.mayWeakenProtection {
		b.problemf(b.name, "the copy may be less protected than the bucket was at the time of the run: %s; export again", change.what)
		return
	}
	b.warnf(b.name, "the copy is not of a single point in time: %s", change.what)
}

// findChanges describes the changes that may have affected list and describe. unchecked means that the cluster cannot
// tell whether tags, ACLs or locks have changed.
func (s *source) findChanges(ctx context.Context) (changes []laterChange, unchecked bool, err error) {
	now, err := s.client.Usage(ctx, s.bucket)
	if err != nil || now.Version == s.snapshot.At {
		return nil, false, err
	}
	if s.settingsChanged {
		changes = append(changes, laterChange{what: "the bucket's settings are newer than its objects", mayWeakenProtection: true})
	}
	switch missing := s.before.Current.Objects + s.before.Noncurrent.Objects + s.before.DeleteMarkers - s.listedBefore; {
	case !s.versioned || s.before.Counting:
	case missing > 0:
		changes = append(changes, describePurged(missing))
	case missing < 0:
		changes = append(changes, laterChange{what: fmt.Sprintf("it has %s that a client has undeleted meanwhile", text.Count(-missing, "version"))})
	}
	if s.replacedMarkers > 0 {
		markers := text.Count(s.replacedMarkers, "delete marker")
		changes = append(changes, laterChange{what: fmt.Sprintf("it has new ids for %s that a client has removed meanwhile", markers)})
	}
	fromFeed, err := s.findFeedChanges(ctx, now.Version)
	changes = append(changes, fromFeed...)
	if errors.Is(err, client.ErrNoFeed) || errors.Is(err, client.ErrCursorExpired) {
		return changes, true, nil
	}
	return changes, false, err
}

// notePurged counts a version that has been permanently deleted since it was listed.
func (b *bucketRun) notePurged(ctx context.Context, e Entry) {
	b.purged.Add(1)
	if !e.Latest {
		return
	}
	if _, err := b.Client.Stat(ctx, b.name, e.Name); !errors.Is(err, client.ErrNotFound) {
		b.replaced.put(e.Name, e)
	}
}

// reportReplaced makes the run incomplete, because it lacks objects that have existed all the time.
func (b *bucketRun) reportReplaced() error {
	return b.replaced.scan(func(e Entry) error {
		b.run.Problems++
		b.problemf(b.name, "the run lacks %s, which was overwritten while it was read without a snapshot; export again", e.describe())
		return nil
	})
}

func describePurged(count int64) laterChange {
	versions := text.Count(count, "noncurrent version")
	return laterChange{what: fmt.Sprintf("it lacks %s that a client or a lifecycle rule has permanently deleted meanwhile", versions)}
}

// findFeedChanges describes the events between the snapshot and end that may show in the copy.
func (s *source) findFeedChanges(ctx context.Context, end protocol.Version) (changes []laterChange, err error) {
	var count int64
	var example, weakened string
	for page := (client.FeedPage{Cursor: s.snapshot.At, More: true}); page.More && page.Cursor.Less(end); {
		if page, err = s.client.ReadFeed(ctx, s.bucket, client.FeedQuery{After: page.Cursor}); err != nil {
			break
		}
		for _, e := range page.Events {
			if end.Less(e.Version) || !s.mayShow(e) {
				continue
			}
			count, example = count+1, e.Name
			if weakened == "" && s.mayWeakenProtection(ctx, e) {
				weakened = e.Name
			}
		}
	}
	if count > 0 {
		changes = append(changes, laterChange{what: fmt.Sprintf("it may include %s to the tags, ACLs, locks or version history of objects such as %s",
			text.Count(count, "later change"), protocol.Quote(example))})
	}
	if weakened != "" {
		what := fmt.Sprintf("a client has meanwhile changed the ACL or lifted the legal hold of %s", protocol.Quote(weakened))
		changes = append(changes, laterChange{what: what, mayWeakenProtection: true})
	}
	return changes, err
}

// mayShow reports whether an event after the snapshot changes something that is read from the live bucket.
func (s *source) mayShow(e client.Event) bool {
	switch {
	case s.snapshot.At.Less(e.First):
		return false
	case e.Kind == client.EventUpdate:
		return e.Changed.Retention || e.Changed.LegalHold || e.Noncurrent || !s.freezesAttributes
	}
	return s.versioned && (e.Kind == client.EventDeleteVersion || e.Kind == client.EventRestore)
}

// mayWeakenProtection judges an event that may show. It ignores retentions, which only a client that bypasses governance can shorten.
func (s *source) mayWeakenProtection(ctx context.Context, e client.Event) bool {
	if !e.Changed.LegalHold {
		return e.Changed.ACL
	}
	o, err := s.client.Stat(ctx, s.bucket, e.Name, client.WithVersionID(protocol.PositionOf(e.First)))
	return err != nil || !o.Lock.LegalHold
}
