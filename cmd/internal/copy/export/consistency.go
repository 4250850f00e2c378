package export

import (
	"context"
	"errors"
	"fmt"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// A snapshot does not preserve settings, tags, ACLs, locks, noncurrent versions or delete markers. If these have changed
// before the run has read them, it starts over with a new snapshot, or fails.
const (
	maxSnapshotAttempts = 3
	// maxRetriedVersions excludes buckets that take so long to read that they would only change again.
	maxRetriedVersions = 100_000
)

var errSourceChanged = errors.New("the bucket has changed since its snapshot")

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

// reportInexact fails the command. It leaves Run.Problems alone, because the run has every current object.
func (b *bucketRun) reportInexact(reason string) {
	b.result.Inexact = true
	b.problemf(b.name, "the copy is not of a single point in time: %s; export again, at a time with fewer such changes", reason)
}

// findChanges describes the changes that may have affected list and describe. unchecked means that the cluster cannot
// tell whether tags, ACLs or locks have changed.
func (s *source) findChanges(ctx context.Context) (changes []string, unchecked bool, err error) {
	now, err := s.client.Usage(ctx, s.bucket)
	if err != nil || now.Version == s.snapshot.At {
		return nil, false, err
	}
	if s.settingsChanged {
		changes = append(changes, "the bucket's settings are newer than its objects")
	}
	switch missing := s.before.Current.Objects + s.before.Noncurrent.Objects + s.before.DeleteMarkers - s.listedBefore; {
	case !s.versioned || s.before.Counting:
	case missing > 0:
		changes = append(changes, describePurged(missing))
	case missing < 0:
		changes = append(changes, fmt.Sprintf("it has %s that a client has undeleted meanwhile", text.Count(-missing, "version")))
	}
	if s.replacedMarkers > 0 {
		changes = append(changes, fmt.Sprintf("it has new ids for %s that a client has removed meanwhile",
			text.Count(s.replacedMarkers, "delete marker")))
	}
	count, example, err := s.countFeedChanges(ctx, now.Version)
	if count > 0 {
		changes = append(changes, fmt.Sprintf("it may include %s to the tags, ACLs, locks or version history of objects such as %s",
			text.Count(count, "later change"), protocol.Quote(example)))
	}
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

func describePurged(count int64) string {
	return fmt.Sprintf("it lacks %s that a client or a lifecycle rule has permanently deleted meanwhile", text.Count(count, "noncurrent version"))
}

// countFeedChanges counts the events between the snapshot and end that concern versions from before the snapshot.
func (s *source) countFeedChanges(ctx context.Context, end protocol.Version) (count int64, example string, err error) {
	for page := (client.FeedPage{Cursor: s.snapshot.At, More: true}); page.More && page.Cursor.Less(end); {
		if page, err = s.client.ReadFeed(ctx, s.bucket, client.FeedQuery{After: page.Cursor}); err != nil {
			break
		}
		for _, e := range page.Events {
			altersHistory := s.versioned && (e.Kind == client.EventDeleteVersion || e.Kind == client.EventRestore)
			if (altersHistory || e.Kind == client.EventUpdate) && !s.snapshot.At.Less(e.First) && !end.Less(e.Version) {
				count, example = count+1, e.Name
			}
		}
	}
	return count, example, err
}
