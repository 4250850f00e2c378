package s3

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
)

// firstCopy is the import of all places of a run that go into one bucket.
type firstCopy struct {
	carry.FirstCopy
	// placesLeft counts those that the run has not been through.
	placesLeft int
	// lacksObjects is set when an object of the source has failed.
	lacksObjects atomic.Bool
}

func planFirstCopies(places []ImportPlace) map[string]*firstCopy {
	sources, prefixes := map[string][]string{}, map[string][]string{}
	for _, p := range places {
		into := cmp.Or(p.Into, p.Bucket)
		sources[into] = append(sources[into], p.Bucket)
		prefixes[into] = append(prefixes[into], p.Prefix)
	}
	copies := map[string]*firstCopy{}
	for into, buckets := range sources {
		distinct := slices.Compact(slices.Sorted(slices.Values(buckets)))
		copies[into] = &firstCopy{FirstCopy: carry.FirstImport(strings.Join(distinct, " "), prefixes[into]), placesLeft: len(buckets)}
	}
	return copies
}

// fillsBucket is false for a move, whose bucket is never incomplete: clients read what has not arrived from MinIO's files.
func (b *bucketImport) fillsBucket() bool { return b.writes() && b.Move == nil && !b.OnlySettings }

// beginFirstCopy is for an empty bucket that exists. A new one has begun with its creation. It comes just before the objects, so
// that an import that is refused leaves the bucket's clients alone.
func (b *bucketImport) beginFirstCopy(ctx context.Context) error {
	if !b.mayBeFirst || !b.fillsBucket() || b.before.State == client.BucketAbsent {
		return nil
	}
	for _, err := range b.Client.ListVersions(ctx, b.place.Into, client.WithPageSize(1), client.AcceptIncomplete()) {
		return err
	}
	return b.firstCopy.BeginIn(ctx, b.Client, b.place.Into)
}

// noteMissingObject keeps a first copy unfinished. The imports of single names during a move have none.
func (b *bucketImport) noteMissingObject() {
	if b.firstCopy != nil && !b.SkipFailed {
		b.firstCopy.lacksObjects.Store(true)
	}
}

// endFirstCopy follows a run that has been through all names of its place.
func (b *bucketImport) endFirstCopy(ctx context.Context) error {
	b.firstCopy.placesLeft--
	if b.firstCopy.placesLeft > 0 || !b.fillsBucket() {
		return nil
	}
	isUnfinished, err := b.firstCopy.EndUnless(ctx, b.Client, b.place.Into, b.firstCopy.lacksObjects.Load())
	b.count(func(p *ImportProgress) { p.Unfinished = isUnfinished })
	return err
}
