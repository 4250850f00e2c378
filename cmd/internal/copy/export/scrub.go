package export

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"sync"
	"sync/atomic"
)

// DefaultVerifyPercent reads each file of a nightly export about once a month.
const DefaultVerifyPercent = 3

const (
	// fileWeight is the number of bytes that cost about as much to read as a file costs to open.
	fileWeight = 64 << 10
	// Each run verifies at least minVerifiedWeight, and so all of a small export.
	minVerifiedWeight = 32 << 20
)

func weightOf(files, bytes int64) int64 { return files*fileWeight + bytes }

// scrubResult is the outcome of verifyShare for one bucket.
type scrubResult struct {
	// cursor is the next catalog.Verified.
	cursor         string
	suspects       int64
	hasDamagedPage bool
}

func (w *writer) verifyPercent() float64 {
	if w.VerifyPercent == nil {
		return DefaultVerifyPercent
	}
	return *w.VerifyPercent
}

// measure returns the versions and the weight of a bucket that the run has not updated yet.
func (w *writer) measure(bucket string) summary {
	if c := w.manifest.Catalogs[bucket]; c.isTree() {
		return c.total()
	}
	b := w.buckets[bucket]
	return summary{Versions: b.Versions, Weight: weightOf(b.Versions, b.Bytes)}
}

func (w *writer) measureExport() summary {
	if w.size == nil {
		w.size = &summary{}
		for bucket := range w.manifest.Catalogs {
			w.size.add(w.measure(bucket))
		}
	}
	return *w.size
}

// suspectsOf has the names of the entries whose files are not as the catalog says, by Entry.contentKey.
func (w *writer) suspectsOf(bucket string) table[string] {
	return table[string]{w.work, "s" + bucket + "\x00"}
}

// verifyShare reads the next share of a bucket's files, and sets w.verified. It repairs catalog files, and leaves content
// to exportBucket. It may take hours, so it comes before the snapshot.
func (w *writer) verifyShare(ctx context.Context, bucket string) error {
	w.verified = scrubResult{cursor: w.manifest.Catalogs[bucket].Verified}
	total := w.measureExport()
	if w.verifyPercent() == 0 {
		return nil
	}
	share := max(w.verifyPercent()/100, minVerifiedWeight/float64(total.Weight+1))
	budget := int64(math.MaxInt64)
	if share < 1 {
		budget = int64(share*float64(w.measure(bucket).Weight)) + 1
	}
	var suspects atomic.Int64
	var refusal sync.Once
	var search twinSearch
	produce := func(submit func(Entry) error) error { return w.chooseShare(ctx, bucket, budget, submit) }
	err := inParallel(ctx, w.Parallel, produce, func(ctx context.Context, e Entry) error {
		switch agrees, err := w.verifyContent(ctx, e); {
		case isUnreadable(err):
			w.countDamage()
			refusal.Do(func() {
				w.problemf(bucket, "the target refuses to read files such as that of %s: %v. Make them readable, "+
					"or add --verify 0 if the target archives its files", e.describe(), err)
			})
		case err != nil:
			return err
		case !agrees:
			suspects.Add(1)
			w.suspectsOf(bucket).put(e.contentKey(), e.Name)
			search.add(e)
		}
		return nil
	})
	w.verified.suspects = suspects.Load()
	w.hasSuspects = w.hasSuspects || w.verified.suspects > 0
	if err != nil {
		return err
	}
	return w.repairFromTwins(ctx, &search)
}

// chooseShare submits the entries after the cursor, and then those up to it, until their weight reaches budget.
func (w *writer) chooseShare(ctx context.Context, bucket string, budget int64, submit func(Entry) error) error {
	start, runs := w.verified.cursor, w.manifest.runsOf(bucket)
	var files distinctFiles
	for _, wrapped := range []bool{false, true} {
		if wrapped && (start == "" || budget <= 0) {
			break
		}
		err := w.walk(ctx, bucket, walker{
			read:   w.repairPage,
			enters: func(p page) bool { return wrapped && p.Summary.First <= start || !wrapped && p.Last > start },
			entry: func(e Entry) error {
				switch {
				case !wrapped && e.Name <= start:
					return nil
				case wrapped && e.Name > start, budget <= 0 && e.Name != w.verified.cursor:
					return errStopWalk
				}
				w.verified.cursor = e.Name
				budget -= weightOf(1, e.Size)
				if e.SHA256 == "" || !runs.need(e) || !files.add(e) {
					return nil
				}
				return submit(e)
			},
			damaged: func(error) error {
				w.verified.hasDamagedPage = true
				return nil
			},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// verifyContent reports whether the target agrees with e. It also disagrees if a lost file is back.
func (w *writer) verifyContent(ctx context.Context, e Entry) (agrees bool, err error) {
	file := e.File
	sum, err := w.hashFile(ctx, file)
	if errors.Is(err, fs.ErrNotExist) && e.Path != "" {
		file = e.Path
		sum, err = w.hashFile(ctx, file)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	w.count(func(p *Progress) { p.Verified++; p.VerifiedBytes += e.Size })
	isIntact := sum == e.SHA256 && file == e.Location()
	return isIntact != e.Lost, nil
}
