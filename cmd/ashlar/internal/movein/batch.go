package movein

import (
	"cmp"
	"context"
	"sync"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/minioimport"
	"github.com/ashlar/ashlar/internal/miniofolder"
)

const (
	// maxBatchNames bounds the names that a restart compares again.
	maxBatchNames = 2000
	// maxFreedBytes bounds the content that a restart verifies again, unless one name has more.
	maxFreedBytes = 2 << 30
	// ampleSpace stands for the free space of a drive that reports none.
	ampleSpace = 1 << 50
)

// objectName is a name in MinIO's folders. Name need not be valid UTF-8.
type objectName struct {
	Bucket string `json:"bucket"`
	Name   []byte `json:"name"`
}

func (n objectName) String() string { return nameItem(n.Bucket, string(n.Name), "") }

// batcher divides one pass over MinIO's objects into batches. After each, it records how far the move is, and frees the
// originals if that was chosen.
type batcher struct {
	*run
	out      *outcome
	progress *progress

	// Only the goroutine that lists the names uses these. cost estimates the bytes of one copy of the batch.
	names       []objectName
	cost, limit int64
	// planned is the size of the files in the batch's plan.
	planned int64
	// counted is what had arrived when the batch began.
	counted size
	// hasStalled means that waiting for the background coding was in vain.
	hasStalled bool

	mu sync.Mutex
	// troubled has the names of the batch with a problem.
	troubled map[string]bool
}

// listRemaining returns the places after the recorded one, or nil for all.
func (r *run) listRemaining(ctx context.Context, store *miniofolder.Store) (places []s3.ImportPlace, err error) {
	last := r.record.Passed.Last
	if last.Bucket == "" {
		return nil, nil
	}
	buckets, err := store.Buckets(ctx)
	if err != nil {
		return nil, r.refuseUnreadable(ctx, err)
	}
	for _, bucket := range buckets {
		if bucket == last.Bucket {
			places = append(places, s3.ImportPlace{Bucket: bucket, After: string(last.Name)})
		} else if bucket > last.Bucket {
			places = append(places, s3.ImportPlace{Bucket: bucket})
		}
	}
	return places, nil
}

// importAll runs m in batches.
func (b *batcher) importAll(ctx context.Context, m minioimport.Move) error {
	if err := b.restoreCodeDelay(ctx); err != nil {
		return err
	}
	if err := b.begin(ctx); err != nil {
		return err
	}
	importing, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	m.Progress = b.progress.add
	m.Problem = b.noteProblem
	m.BeforeName = func(bucket, name string, bytes int64, await func() bool) {
		if err := b.admit(importing, objectName{bucket, []byte(name)}, bytes, await); err != nil {
			stop(err)
		}
	}
	if err := b.runImport(importing, m, b.out); err != nil {
		return cmp.Or(context.Cause(importing), err)
	}
	return b.end(ctx)
}

func (b *batcher) noteProblem(p s3.ImportProblem) {
	if p.Warning || p.Name == "" {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.troubled[nameItem(p.Bucket, p.Name, "")] = true
}

// begin sizes a batch so that it takes at most half of the free space, even if none of its blocks is coded.
func (b *batcher) begin(ctx context.Context) error {
	if err := b.codeWaitingBlocks(ctx); err != nil {
		return err
	}
	b.limit = b.measureFree() / int64(2*b.redundancy.Copies)
	if b.record.FreesOnTheWay {
		b.limit = min(b.limit, maxFreedBytes)
	}
	if b.record.FreesOnTheWay && !b.gain.isProven {
		b.limit = min(b.limit, trialBytes)
	}
	b.planned = 0
	b.names = nil
	b.cost = 0
	b.counted = b.progress.countArrived()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.troubled = map[string]bool{}
	return nil
}

func (r *run) measureFree() int64 {
	return r.measureVolume(0).findRoom(r.redundancy.width())
}

// admit adds a name to the batch, or to the next one if it is full. A name that seems too large is admitted too: it may
// be copied already, and only the cluster knows whether it fits.
func (b *batcher) admit(ctx context.Context, name objectName, bytes int64, await func() bool) error {
	cost := bytes + spacePerVersion
	isFull := len(b.names) >= maxBatchNames || b.cost+cost > b.limit
	if isFull && len(b.names) > 0 {
		if !await() {
			return nil // The import reports why.
		}
		if err := b.end(ctx); err != nil {
			return err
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
func (b *batcher) end(ctx context.Context) error {
	if len(b.names) == 0 {
		return nil
	}
	var freed size
	var err error
	if b.record.FreesOnTheWay {
		freed, err = b.planDeletion(ctx)
	} else if b.record.DoubtsCopies {
		err = b.checkCopies(ctx)
	}
	if err != nil {
		return err
	}
	// A restart must find the same losses and left-out attributes, so it begins before the first one.
	if passed := &b.record.Passed; b.out.hasLosses() || b.out.lacksObjects {
		passed.Size = passed.Size.plus(freed)
	} else {
		passed.Size = passed.Size.plus(b.progress.countArrived().minus(b.counted))
		passed.Last = b.names[len(b.names)-1]
	}
	if err := b.record.save(ctx, b.client); err != nil { // This is the commit point of the deletion.
		return err
	}
	if b.record.Batch == "" {
		return nil
	}
	return b.deleteAndMeasure(ctx, b.planned)
}
