package s3

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

// expiryRetry is the wait of a name that is due, and cannot be taken now.
const expiryRetry = time.Hour

// The leader's scan expires only the names that Ashlar owns. So the moving server takes each of MinIO's names when something of it
// is due, as a client's delete would, and the scan does the rest. Time comes from the log's count (pb.LifecycleClocks).

// unmovedAgesFrom returns the client.Object.AgesFrom that an object of this date would get if it moved now.
func (k knownRules) unmovedAgesFrom(modified, now time.Time) time.Time {
	source := k.clocks.GetSourceUnixMs()
	if source <= modified.UnixMilli() {
		return now.Truncate(oneDay)
	}
	return time.UnixMilli(k.clocks.GetNowUnixMs() - (source - modified.UnixMilli())).Truncate(oneDay)
}

// waitDays returns how long it takes until something that happened in MinIO is so many days ago, as the state machine counts.
func (k knownRules) waitDays(since time.Time, days int64) (waitMs int64) {
	if days == 0 {
		return 0
	}
	age := max(k.clocks.GetSourceUnixMs()-since.UnixMilli(), 0)
	return max(days*lifecycle.DayMs-age, lifecycle.DueDate(since.UnixMilli(), days)-k.clocks.GetNowUnixMs(), 0)
}

// waitForExpiry returns how long it takes until a rule expires a version of o, but at most a day.
func (k knownRules) waitForExpiry(ctx context.Context, o miniofolder.Object) time.Duration {
	waitMs := int64(lifecycle.DayMs)
	for _, r := range k.rules.Rules {
		if !r.Covers(o.Name) {
			continue
		}
		for i, v := range o.Versions {
			isLatest, newer := i == len(o.Versions)-1, int64(len(o.Versions)-2-i)
			switch {
			case isLatest && v.Marker && i > 0: // It hides a version.
			case isLatest && v.Marker && r.ExpiredMarkers:
				return 0
			case !selectsUnmoved(ctx, &r, v):
			case isLatest && r.Days > 0:
				waitMs = min(waitMs, k.waitDays(v.Modified, r.Days))
			case isLatest && !v.Marker && !r.Date.IsZero():
				waitMs = min(waitMs, max(r.Date.UnixMilli()-min(k.clocks.GetRulesUnixMs(), k.clocks.GetNowUnixMs()), 0))
			case !isLatest && r.ExpiresNoncurrent() && newer >= r.NewerVersions:
				waitMs = min(waitMs, k.waitDays(o.Versions[i+1].Modified, r.NoncurrentDays))
			}
		}
	}
	return time.Duration(waitMs) * time.Millisecond
}

func selectsUnmoved(ctx context.Context, r *lifecycle.Rule, v miniofolder.Version) bool {
	if len(r.Tags) == 0 {
		return r.Selects(v.Size, nil)
	}
	o, err := translateVersion(ctx, v)
	return err == nil && r.Selects(v.Size, o.Tags.ToWire().GetTags())
}

func (b movingBucket) TakeExpired(ctx context.Context, mayCopy func() bool) (next time.Duration, err error) {
	ctx, next = moving.Context(ctx), oneDay
	defer func() {
		if err != nil {
			next = min(next, expiryRetry)
		}
	}()
	known, err := readRules(ctx, b.client, b.name)
	if err != nil || known.clocks == nil {
		return next, err
	}
	var failure error
	visit := func(o miniofolder.Object) {
		isCovered := slices.ContainsFunc(known.rules.Rules, func(r lifecycle.Rule) bool { return r.Covers(o.Name) })
		if !isCovered || o.Err != nil {
			return
		}
		wait, err := b.takeIfExpired(ctx, known, b.move.Apply(b.name, o), mayCopy)
		if next = min(next, wait); failure == nil {
			failure = err
		}
	}
	for _, name := range b.move.Kept(b.name) {
		if o, err := b.move.Store().Object(ctx, b.name, name); err == nil {
			visit(o)
		}
	}
	view := b.move.View(b.name)
	after, isPassed := view.Passed()
	view.Close() // The walk takes long, and must not hold the freeing of files.
	if isPassed {
		return next, failure
	}
	for o, err := range b.move.Store().ObjectsAfter(ctx, b.name, sharedPrefix(known.rules), after) {
		if err != nil {
			return next, errors.Join(failure, err)
		}
		visit(o)
	}
	return next, failure
}

// sharedPrefix returns the longest prefix that all rules have.
func sharedPrefix(c lifecycle.Config) (prefix string) {
	for i, r := range c.Rules {
		if i == 0 {
			prefix = r.Prefix
		}
		for !strings.HasPrefix(r.Prefix, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	return prefix
}

// takeIfExpired returns when to look at the name again.
func (b movingBucket) takeIfExpired(ctx context.Context, known knownRules, o miniofolder.Object, mayCopy func() bool) (time.Duration, error) {
	isAshlars, err := b.move.IsAshlars(ctx, b.name, o.Name)
	switch {
	case err != nil:
		return expiryRetry, err
	case isAshlars: // The scan spares an overwritten name until its mark is final.
		return oneDay, b.move.Adopt(ctx, b.name, o.Name)
	}
	if wait := known.waitForExpiry(ctx, o); wait > 0 {
		return wait, nil
	}
	if known.clocks.GetPaused() || !b.move.HasSpareMarks() {
		return expiryRetry, nil
	}
	// The rules may have changed, or been paused, since the walk began.
	if known, err = readRules(ctx, b.client, b.name); err != nil || known.clocks.GetPaused() || known.waitForExpiry(ctx, o) > 0 {
		return expiryRetry, err
	}
	row, err := b.client.Bucket(ctx, b.name)
	switch {
	case err != nil:
		return expiryRetry, err
	case !hasVersioning(row) && row.TrashKeep == 0 && row.FeedKeep == 0:
		return oneDay, b.move.Adopt(ctx, b.name, o.Name)
	case !mayCopy():
		return expiryRetry, nil
	}
	return oneDay, b.move.Take(ctx, b.name, o.Name, nameCopier(b.move, b.name))
}
