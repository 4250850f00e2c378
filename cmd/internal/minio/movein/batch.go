package movein

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
)

const (
	// maxBatchNames bounds the names that a restart compares again.
	maxBatchNames = 2000
	// maxFreedBytes bounds the content that a restart verifies again, unless one name has more.
	maxFreedBytes = 2 << 30
	// ampleSpace stands for the free space of a drive that reports none.
	ampleSpace = 1 << 50
	// afterAllBuckets sorts after every valid bucket name.
	afterAllBuckets = "~"
)

// objectName is a name in MinIO's folders. Name need not be valid UTF-8.
type objectName struct {
	Bucket string `json:"bucket"`
	Name   []byte `json:"name"`
}

func (n objectName) String() string { return nameItem(n.Bucket, string(n.Name), "") }

// follows reports whether the move reaches n after other.
func (n objectName) follows(other objectName) bool {
	return cmp.Or(strings.Compare(n.Bucket, other.Bucket), bytes.Compare(n.Name, other.Name)) > 0
}

func (n objectName) position() moving.Position {
	return moving.Position{Bucket: n.Bucket, Name: string(n.Name)}
}

// listPlaces returns what follows a name in these sorted buckets.
func listPlaces(buckets []string, last objectName) (places []s3.ImportPlace) {
	for _, bucket := range buckets {
		if bucket == last.Bucket {
			places = append(places, s3.ImportPlace{Bucket: bucket, After: string(last.Name)})
		} else if bucket > last.Bucket {
			places = append(places, s3.ImportPlace{Bucket: bucket})
		}
	}
	return places
}

// batcher divides one pass over MinIO's objects into batches. After each, it moves the cursor, and frees the originals if that
// was chosen.
type batcher struct {
	*run
	progress *progress

	// Only the goroutine that lists the names uses these. cost estimates the bytes of one copy of the batch.
	names       []objectName
	cost, limit int64
	// counted is what had arrived when the batch began.
	counted size
	// hasStalled means that waiting for the background coding was in vain.
	hasStalled  bool
	neverYields bool

	mu sync.Mutex
	// troubled has the names of the batch with a problem, and failed those among them that lack a version.
	troubled, failed map[string]bool
	// unlisted has the folders and buckets of the batch whose names are unknown.
	unlisted losses
	// planned is the size of the files in the batch's plan.
	planned int64
}

// importAll copies the names that the cursor has not passed.
func (b *batcher) importAll(ctx context.Context) error {
	places := listPlaces(b.move.Buckets(), b.record.Passed.Last)
	if len(places) == 0 {
		return nil
	}
	b.progress = &progress{present: b.record.Passed.Size}
	b.shown.follow(b.progress)
	defer b.shown.follow(nil)
	if err := b.begin(ctx); err != nil {
		return err
	}
	b.noteBrokenLinks(ctx, b.record.Passed.Last.listParents())
	importing, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	m := minioimport.Move{Places: places}
	m.Progress = b.progress.add
	m.Problem = b.noteProblem
	m.BeforeName = func(bucket, name string, bytes int64, await func() bool) {
		if err := b.admit(importing, objectName{bucket, []byte(name)}, bytes, await); err != nil {
			stop(err)
		}
	}
	if err := b.runImport(importing, m, &outcome{}); err != nil {
		return cmp.Or(context.Cause(importing), err)
	}
	if err := b.end(ctx); err != nil || b.unlisted.count == 0 {
		return err
	}
	b.record.Passed.Last = objectName{Bucket: afterAllBuckets} // The accepted folder may be the rest of the last bucket.
	return b.commit(ctx)
}

func (b *batcher) noteProblem(p s3.ImportProblem) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch item := nameItem(p.Bucket, p.Name, ""); {
	case p.Warning:
	case p.LacksData && p.VersionID == "" && mayBeFolder(p.Name):
		b.unlisted.add(item, p.What)
	case p.LacksData:
		b.troubled[item] = true
		b.failed[item] = true
	case p.Name != "":
		b.troubled[item] = true
	}
}

// begin sizes a batch so that it takes at most half of the usable space, even if none of its blocks is coded.
func (b *batcher) begin(ctx context.Context) error {
	if err := b.codeWaitingBlocks(ctx); err != nil {
		return err
	}
	if b.isShortOfSpace() {
		return errShortOfSpace
	}
	settings, err := admin.New(b.client).WorkSettings(ctx)
	if err != nil {
		return err
	}
	b.neverYields = settings.GetNeverYields()
	limit := b.measureUsable() / int64(2*b.redundancy.Copies)
	if b.record.FreesOnTheWay {
		limit = min(limit, b.limitFreeing())
	}
	b.reset(limit)
	b.counted = b.progress.countArrived()
	return nil
}

func (b *batcher) reset(limit int64) {
	b.names = nil
	b.cost = 0
	b.limit = limit
	b.mu.Lock()
	defer b.mu.Unlock()
	b.troubled = map[string]bool{}
	b.failed = map[string]bool{}
	b.unlisted = losses{}
	b.planned = 0
}

func (r *run) measureFree() int64 {
	return r.measureVolume(noCredit).findRoom(r.redundancy.width())
}

// measureUsable leaves space for clients, and for the metadata's logs, which grow in steps. A metaserver that reaches its reserve
// refuses the record, and so the freeing that would make space. A share remains usable, so that batches do not shrink to one name.
func (r *run) measureUsable() int64 {
	free := r.measureFree()
	return max(free-int64(min(r.redundancy.width(), r.drives()))*spacePerDrive/2, free/3)
}

func (b *batcher) mustYield() bool { return !b.neverYields && b.load.isHigh() }

// isFull is false for the first name, even if that seems too large: it may be copied already, and only the cluster knows
// whether it fits.
func (b *batcher) isFull(cost int64) bool {
	return len(b.names) >= maxBatchNames || len(b.names) > 0 && b.cost+cost > b.limit
}

// admit adds a name to the batch, or to the next one. While clients keep the gateway busy, one name is copied at a time.
func (b *batcher) admit(ctx context.Context, name objectName, bytes int64, await func() bool) error {
	if b.shown.hasMinIORun.Load() {
		return errMinIOHasRun
	}
	cost := bytes + spacePerVersion
	pauses := b.until != nil && name.follows(*b.until)
	isLast := pauses || b.isFull(cost)
	followsFolder := len(b.names) > 0 && mayBeFolder(string(b.names[len(b.names)-1].Name))
	if (isLast || followsFolder || b.mustYield()) && !await() {
		return nil // The import reports why.
	}
	b.mu.Lock()
	hasUnlisted := b.unlisted.count > 0
	b.mu.Unlock()
	if hasUnlisted && !await() {
		return nil
	}
	if isLast || hasUnlisted {
		if err := b.end(ctx); err != nil {
			return err
		}
		if pauses {
			return errPaused
		}
		if err := b.begin(ctx); err != nil {
			return err
		}
	}
	b.names = append(b.names, name)
	b.cost += cost
	return nil
}

// end must be called when no name is being imported.
func (b *batcher) end(ctx context.Context) (err error) {
	if err := b.checkUnlisted(ctx); err != nil {
		return err
	}
	rec := b.record
	rec.HasGaps = rec.HasGaps || len(b.troubled) > 0 || b.unlisted.count > 0
	rec.HasUncountedGaps = rec.HasUncountedGaps || b.unlisted.count > 0
	rec.Problems += b.unlisted.count
	if len(b.names) == 0 {
		return b.commit(ctx)
	}
	last := rec.Passed.Last
	for _, name := range b.names { // A folder that cannot be listed sorts before the names that are known of it.
		if name.follows(last) {
			last = name
		}
	}
	if rec.FreesOnTheWay {
		err = b.planPassed(ctx, last)
	} else if rec.DoubtsCopies {
		err = b.checkCopies(ctx)
	}
	if err != nil {
		return err
	}
	if err := b.keepFailed(ctx); err != nil {
		return err
	}
	rec.Troubled += b.countTroubled(ctx)
	if err := b.store.CheckStopped(); err != nil { // The listing may have missed names.
		return err
	}
	rec.Passed = passed{last, rec.Passed.Size.plus(b.progress.countArrived().minus(b.counted))}
	rec.Emptied = slices.DeleteFunc(rec.Emptied, func(bucket string) bool { return bucket < last.Bucket })
	b.census = nil
	if err := b.commit(ctx); err != nil {
		return err
	}
	return b.finishBuckets(ctx, func(bucket string) bool { return bucket < last.Bucket })
}

// keepFailed leaves the failed names with MinIO, so that the cursor can go on.
func (b *batcher) keepFailed(ctx context.Context) error {
	for _, name := range b.names {
		switch item := name.String(); {
		case b.failed[item]:
			b.record.HasGaps = true
			if err := b.move.Keep(ctx, name.Bucket, string(name.Name)); err != nil {
				return err
			}
		case b.troubled[item]:
			b.record.Problems++
		}
	}
	return nil
}

// countTroubled returns the versions of the batch's names that have had a problem.
func (b *batcher) countTroubled(ctx context.Context) (versions int64) {
	for _, name := range b.names {
		if b.troubled[name.String()] {
			o, _ := b.store.Object(ctx, name.Bucket, string(name.Name)) // An unreadable name counts as one version.
			versions += max(sizeOf(o).Versions, 1)
		}
	}
	return versions
}

// commit is the commit point of the cursor, and of the deletion.
func (b *batcher) commit(ctx context.Context) error {
	if err := b.record.save(ctx, b.client); err != nil {
		return err
	}
	if err := b.move.Pass(ctx, b.record.Passed.Last.position()); err != nil {
		return err
	}
	b.show(movestatus.Copying)
	if b.record.Batch == "" {
		return nil
	}
	return b.deleteAndMeasure(ctx, b.planned)
}
