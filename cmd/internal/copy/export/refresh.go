package export

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"reflect"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// Readers take no lock, so a concurrent run can replace catalog files, move content and delete expired runs. A reader
// therefore reads the manifest again before it reports damage.

// ErrExpired means that a concurrent export has deleted an older run. The reader's latest run is still kept.
var ErrExpired = errors.New("the run has expired")

// newest returns a reader of the newest manifest that r has seen.
func (r *Reader) newest() *Reader { return cmp.Or(r.refreshed.Load(), r) }

// refresh reads the manifest again, and returns newest. It ignores failures, because its caller has an error to report.
func (r *Reader) refresh(ctx context.Context) *Reader {
	r.refreshing.Lock()
	defer r.refreshing.Unlock()
	now, known := &Reader{files: r.files, encrypted: r.encrypted}, r.newest().manifest
	if now.loadManifest(ctx) == nil && now.manifest.ID == known.ID && !reflect.DeepEqual(now.manifest, known) {
		r.refreshed.Store(now)
	}
	return r.newest()
}

func (r *Reader) hasRun(run Run) bool {
	return slices.ContainsFunc(r.manifest.Runs, func(kept Run) bool { return kept.Number == run.Number })
}

func (r *Reader) expiredError() error {
	err := &protocol.Error{Kind: protocol.Changed, Detail: "an export to " + r.files.Name() +
		" has deleted the run that this command was reading, because it had expired under --keep; repeat the command with a kept run"}
	if r.newest().hasRun(r.manifest.Runs.last()) {
		err.Err = ErrExpired
	}
	return err
}

func (r *Reader) readRunFile(ctx context.Context, run Run, ref Ref) ([]byte, error) {
	data, err := r.readEitherCopy(ctx, ref)
	if isDamage(err) && !r.refresh(ctx).hasRun(run) {
		return nil, r.expiredError()
	}
	return data, err
}

// bucketsOfCheckpoint reconstructs the list of an unfinished run that has ended since, and has pruned that list.
func (r *Reader) bucketsOfCheckpoint(ctx context.Context, run Run, damage error) ([]Bucket, error) {
	now := r.newest().manifest.Runs
	i := slices.IndexFunc(now, func(kept Run) bool { return kept.Number == run.Number })
	if i < 0 || now[i].Buckets == run.Buckets {
		return nil, damage
	}
	reached, err := r.Buckets(ctx, now[i])
	reached = slices.DeleteFunc(reached, func(b Bucket) bool { return b.Name >= run.Unreached })
	if err != nil || run.Number == 1 {
		return reached, err
	}
	if i == 0 || now[i-1].Number != run.Number-1 || now[i-1].Expired {
		return nil, r.expiredError()
	}
	previous, err := r.Buckets(ctx, now[i-1])
	return append(reached, slices.DeleteFunc(previous, func(b Bucket) bool { return b.Name < run.Unreached })...), err
}

// followEntries is entries for a reader of these runs. If the catalog is replaced, it continues in the new one, which
// has all entries of the kept runs in the same order. It also reports the catalog's gaps.
func (r *Reader) followEntries(ctx context.Context, runs runList, bucket, prefix string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		var last Entry
		for replaced := true; replaced; {
			view, resume := r.newest(), last
			if replaced = false; view != r && !view.hasRun(runs.last()) {
				yield(Entry{}, r.expiredError())
				return
			}
			for _, g := range (&manifest{Runs: runs}).runsOf(bucket).gaps(view.manifest.Catalogs[bucket]) {
				if g.overlaps(prefix) && !yield(Entry{}, g.asError(bucket)) {
					return
				}
			}
			for e, err := range view.entries(ctx, bucket, max(prefix, resume.Name), prefix) {
				if replaced = isDamage(err) && r.refresh(ctx) != view; replaced {
					break
				}
				if err == nil {
					if e.Name == resume.Name && cmp.Or(cmp.Compare(e.key(), resume.key()), cmp.Compare(e.From, resume.From)) <= 0 {
						continue
					}
					last = e
				}
				if !yield(e, err) {
					return
				}
			}
		}
	}
}

// refreshEntry returns the entry that the current manifest has for the content of e, or the error that it has expired.
func (r *Reader) refreshEntry(ctx context.Context, e Entry) (Entry, error) {
	view := r.refresh(ctx)
	if view == r {
		return e, nil
	}
	for now, err := range view.entries(ctx, e.Bucket, e.Name, e.Name) {
		if err != nil || now.key() == e.key() && view.manifest.runsOf(e.Bucket).need(now) {
			return now, err
		}
		if now.Name != e.Name {
			break
		}
	}
	return e, r.expiredError()
}
