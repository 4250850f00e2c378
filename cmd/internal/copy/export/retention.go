package export

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

func (run Run) keeps(bucket string) bool { return !run.Expired || slices.Contains(run.Retains, bucket) }

// runsOf returns the runs in which a bucket has not expired. Callers must not change the list.
func (m *manifest) runsOf(bucket string) runList {
	if len(m.Runs) == 0 || !m.Runs[0].Expired {
		return m.Runs
	}
	return slices.DeleteFunc(slices.Clone(m.Runs), func(run Run) bool { return !run.keeps(bucket) })
}

// countExpired returns how many of the oldest runs have expired. A run expires when a later run is older than keep,
// because only that run has noticed what was deleted. The cluster's counted time never runs fast, so a wrong wall clock
// cannot shorten the period. A date in the future is ignored, or it would keep runs for ever.
func (runs runList) countExpired(keep time.Duration, now time.Time, elapsedMs int64) int {
	for i, run := range slices.Backward(runs) {
		age := now.Sub(run.Finished)
		if !run.Expired && elapsedMs-run.ElapsedMs >= keep.Milliseconds() && (age >= keep || age < 0) {
			return i
		}
	}
	return 0
}

// unexpired returns the runs of m to keep. A bucket that a run could not copy needs no exception, because that run has
// its last copy. But an expired run stays for a bucket if it has the last readable content of one of its objects.
func (w *writer) unexpired(ctx context.Context, m manifest, status *pb.ClusterStatus) (runList, error) {
	n := m.Runs.countExpired(w.keep, time.Now(), int64(status.GetElapsedMs()))
	if n == 0 || m.Runs[n].Problems == 0 {
		return m.Runs[n:], nil
	}
	r := &Reader{files: w.files, encrypted: w.encrypted, manifest: m}
	retains, err := r.findRetained(ctx, m.Runs[n])
	if isDamage(err) { // The next run to reach that age has its own list of buckets.
		return m.Runs, nil
	} else if err != nil {
		return nil, err
	}
	var lastWithKeys int64
	for _, run := range m.Runs {
		if run.Identities != nil {
			lastWithKeys = run.Number
		}
	}
	var kept runList
	for _, run := range m.Runs[:n] {
		if len(retains[run.Number]) == 0 && run.Number != lastWithKeys {
			continue
		}
		run.Expired, run.Retains = true, retains[run.Number]
		kept = append(kept, run)
	}
	return append(kept, m.Runs[n:]...), nil
}

// findRetained returns the buckets for which each run before oldest must stay.
func (r *Reader) findRetained(ctx context.Context, oldest Run) (map[int64][]string, error) {
	buckets, err := r.Buckets(ctx, oldest)
	if err != nil {
		return nil, err
	}
	retains := map[int64][]string{}
	for _, b := range buckets {
		if b.Incomplete == 0 {
			continue
		}
		earlier := slices.DeleteFunc(slices.Clone(r.manifest.runsOf(b.Name)), func(run Run) bool { return run.Number >= oldest.Number })
		needed, err := r.findLastReadable(ctx, b.Name, earlier, oldest.Number)
		if err != nil && !isDamage(err) {
			return nil, err
		}
		for _, run := range earlier {
			if err != nil || needed[run.Number] {
				retains[run.Number] = append(retains[run.Number], b.Name)
			}
		}
	}
	return retains, nil
}

// findLastReadable returns, for the objects whose current version is unreadable in the run oldest, the last of the
// earlier runs in which they are readable. A lost file may come back, so a later run with one stays too.
func (r *Reader) findLastReadable(ctx context.Context, bucket string, earlier runList, oldest int64) (map[int64]bool, error) {
	needed := map[int64]bool{}
	var readable []Entry
	name, isUnreadable := "", false
	endName := func() {
		for i := len(earlier) - 1; isUnreadable && i >= 0; i-- {
			if j := slices.IndexFunc(readable, func(e Entry) bool { return e.isValidIn(earlier[i].Number) }); j >= 0 {
				needed[earlier[i].Number] = true
				isUnreadable = readable[j].Lost
				readable = slices.Delete(readable, j, j+1)
			}
		}
		readable, isUnreadable = readable[:0], false
	}
	for e, err := range r.entriesOfIncompleteNames(ctx, bucket) {
		if err != nil {
			return nil, err
		}
		if e.Name != name {
			endName()
			name = e.Name
		}
		switch {
		case !e.Latest || e.DeleteMarker:
		case e.lacksContent() && e.isValidIn(oldest):
			isUnreadable = true
		case e.Unreadable == "":
			readable = append(readable, e)
		}
	}
	endName()
	return needed, nil
}
