package dispatch

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The leader scans a bucket when it first sees the bucket's lifecycle rules. It rescans only after a pause, and only if
// the metadata has changed or an object seen by the last scan has expired, so an idle cluster stays idle. A long scan
// saves its cursor in the Raft log. After a change of leader or rules it resumes from that cursor, and a full scan
// follows. If it restarted instead, frequent changes could keep it from ever reaching the last objects.
const (
	// expiryRows is how many metadata rows one batch of a lifecycle scan examines.
	expiryRows = 1000
	// expiryPausePerRow scales the pause between lifecycle scans with the number of rows that the last scans examined.
	// This keeps their CPU share constant as buckets grow, until the pause reaches longestExpiryRest.
	expiryPausePerRow = 200 * time.Microsecond
	longestExpiryRest = 24 * time.Hour
	// expirySaveEvery is how often a scan saves its cursor, which bounds the work lost in a leader change.
	expirySaveEvery = 30 * time.Second
	// minExpiryPace is the minimum pause after a batch of a lifecycle scan, in percent of the batch's duration. A
	// read-only batch waits for no disk or follower, so it would otherwise occupy a whole CPU.
	minExpiryPace = 100
)

// expiry is the leader's state of lifecycle scans. Only the lifecycle loop changes it, under mu.
type expiry struct {
	mu sync.Mutex
	// walks has one scan for each bucket with lifecycle rules, sorted by bucket name. listed is the metadata version
	// that this list reflects.
	walks  []*bucketWalk
	listed protocol.Version
	// queue has the running scans, which are served round-robin.
	queue []*bucketWalk
	// chosen is when the loop last looked for scans to begin.
	chosen time.Time
	// rows is the total number of rows that the most recent lifecycle scans of all buckets examined.
	rows int64
}

// bucketWalk is the running or the last scan of one bucket.
type bucketWalk struct {
	bucket string
	// stored is the metadata version at which the bucket's lifecycle rules were last written.
	stored protocol.Version
	// restUntil is the earliest start of the next scan, by the monotonic clock.
	restUntil time.Time
	lastRows  int64
	walkProgress
}

type walkProgress struct {
	running bool
	rules   *state.Lifecycle
	cursor  *pb.LifecycleCursor
	// partial means that the rows before the cursor were not checked against the current rules.
	partial bool
	// isSaved is set if the scan's cursor has been checkpointed in the Raft log. saveAt is the time of the next
	// checkpoint, by the monotonic clock.
	isSaved bool
	saveAt  time.Time
	// begun is the metadata version at which the lifecycle scan began.
	begun protocol.Version
	// dueMs is when the next of the scanned objects expires, on the elapsed-time clock of the Raft log.
	dueMs int64

	started, ended            time.Time
	examined, expired, locked int64
}

// expireObjects carries out the lifecycle rules of all buckets.
func (l *leading) expireObjects(ctx context.Context) {
	l.runSteps(ctx, "lifecycle", l.relieved, l.cfg.Timing.TrashTick, func() (bool, int, error) { return l.expiryStep(ctx) })
}

// expiryStep examines the next rows of one scan, and proposes what has expired.
func (l *leading) expiryStep(ctx context.Context) (more bool, pace int, err error) {
	var w *bucketWalk
	var page *state.ExpiryPage
	var now state.Instant
	err = l.readUnlessRolledBack(ctx, func(r state.Reader) error {
		cluster, err := state.ClusterRow(r)
		if err != nil || cluster.LifecycleChanged == nil {
			return err
		}
		now = state.Instant{ElapsedMs: l.elapsed(cluster), UnixMs: l.cfg.Now().UnixMilli()}
		pace = l.yieldingPace(max(int(cluster.GetSettings().GetTranquilityPercent()), minExpiryPace))
		if w, err = l.chooseWalk(r, cluster, now.ElapsedMs); w == nil {
			return err
		}
		page, err = w.rules.FindExpired(r, now, w.cursor, state.ExpiryLimits{Examined: expiryRows, Due: state.MaxExpireItems})
		if err != nil {
			return err
		}
		return spareUnmoved(r, w.bucket, page)
	})
	if err != nil || w == nil {
		return false, pace, err
	}
	q := w.addCursor(page.Command(w.bucket), page.Next)
	expired, err := l.proposeExpiry(ctx, q)
	if err == nil {
		l.metrics.examined.Add(float64(page.Examined))
		l.advanceWalk(w, page, now, expired, q.GetCursor() != nil)
	}
	return true, pace, err
}

// addCursor extends the step's command q, which may be nil, to save the cursor if a save is due, or to clear the saved
// cursor at the end of the scan.
func (w *bucketWalk) addCursor(q *record.Expire, next *pb.LifecycleCursor) *record.Expire {
	if next == nil && !w.isSaved || next != nil && time.Now().Before(w.saveAt) {
		return q
	}
	return &record.Expire{Bucket: w.bucket, Items: q.GetItems(), Cursor: cmp.Or(next, &pb.LifecycleCursor{})}
}

// chooseWalk returns the next lifecycle scan in round-robin order, with its bucket's current rules, or nil if none can
// proceed.
func (l *leading) chooseWalk(r state.Reader, cluster *record.Cluster, elapsed int64) (*bucketWalk, error) {
	e := &l.expiry
	e.mu.Lock()
	defer e.mu.Unlock()
	if changed := state.VersionFromPB(cluster.LifecycleChanged); changed != e.listed {
		if err := e.listBuckets(r); err != nil {
			return nil, err
		}
		e.listed, e.chosen = changed, time.Time{}
	}
	if time.Since(e.chosen) >= l.cfg.Timing.TrashTick {
		e.beginWalks(state.PresentVersion(cluster), elapsed, l.cfg.Now())
	}
	for len(e.queue) > 0 {
		w := e.queue[0]
		e.queue = append(e.queue[1:], w)
		row, err := state.BucketRow(r, w.bucket)
		switch {
		case err != nil:
			return nil, err
		case row.Lifecycle == nil:
			e.queue, e.rows = e.queue[:len(e.queue)-1], e.rows-w.lastRows
			e.walks = slices.DeleteFunc(e.walks, func(other *bucketWalk) bool { return other == w })
			continue
		case state.IsExpiryPaused(cluster) || isBacklogFull(cluster.GetCounters()):
			return nil, nil
		}
		if w.isSaved = row.Lifecycle.Cursor != nil; w.isSaved && w.cursor == nil {
			w.cursor, w.partial = row.Lifecycle.Cursor, true
		}
		if w.rules == nil {
			if w.rules, err = state.ReadLifecycle(r, w.bucket); err != nil {
				return nil, err
			}
		}
		return w, nil
	}
	return nil, nil
}

// listBuckets updates the list of scans after lifecycle rules have changed.
func (e *expiry) listBuckets(r state.Reader) error {
	var walks []*bucketWalk
	err := state.WalkLifecycles(r, func(bucket string, stored protocol.Version) {
		w := &bucketWalk{bucket: bucket, stored: stored}
		at, known := slices.BinarySearchFunc(e.walks, bucket, func(w *bucketWalk, name string) int { return cmp.Compare(w.bucket, name) })
		if known {
			w = e.walks[at]
		}
		if w.stored != stored {
			w.stored, w.rules, w.restUntil, w.partial = stored, nil, time.Time{}, w.cursor != nil
		}
		walks = append(walks, w)
	})
	if err != nil {
		return err
	}
	e.walks, e.queue, e.rows = walks, nil, 0
	for _, w := range walks {
		if e.rows += w.lastRows; w.running {
			e.queue = append(e.queue, w)
		}
	}
	return nil
}

func (e *expiry) beginWalks(present protocol.Version, elapsed int64, date time.Time) {
	e.chosen = time.Now()
	for _, w := range e.walks {
		if !w.running && !e.chosen.Before(w.restUntil) && (w.begun != present || w.dueMs <= elapsed) {
			w.walkProgress = walkProgress{running: true, begun: present, dueMs: math.MaxInt64, started: date, saveAt: e.chosen.Add(expirySaveEvery)}
			e.queue = append(e.queue, w)
		}
	}
}

func (l *leading) proposeExpiry(ctx context.Context, q *record.Expire) (expired int64, err error) {
	if q == nil {
		return 0, nil
	}
	res, err := l.propose(ctx, &record.Command{Body: &record.Command_Expire{Expire: q}})
	if err != nil {
		return 0, err
	}
	for _, action := range res.GetExpire().GetActions() {
		if action != pb.ExpiryAction_EXPIRY_ACTION_NONE {
			expired++
			l.metrics.expiries.WithLabelValues(strings.ToLower(strings.TrimPrefix(action.String(), "EXPIRY_ACTION_"))).Inc()
		}
	}
	signal(l.wake)
	return expired, nil
}

// advanceWalk records that the lifecycle scan w has processed one batch. w is the last entry of the queue.
func (l *leading) advanceWalk(w *bucketWalk, page *state.ExpiryPage, now state.Instant, expired int64, saved bool) {
	e := &l.expiry
	e.mu.Lock()
	defer e.mu.Unlock()
	var locked int64
	for _, due := range page.Due {
		if due.Locked {
			locked++
		}
	}
	switch {
	case expired+locked < int64(len(page.Due)):
		w.dueMs = 0 // perhaps only because the clock was set back
	case page.WaitMs != math.MaxInt64:
		// Rescan within a day at most: an expiry that seems years away may be due to a wrong clock that is later
		// corrected.
		w.dueMs = min(w.dueMs, now.ElapsedMs+min(page.WaitMs, lifecycle.DayMs))
	}
	w.examined, w.expired, w.locked = w.examined+int64(page.Examined), w.expired+expired, w.locked+locked
	if saved {
		w.saveAt = time.Now().Add(expirySaveEvery)
	}
	if w.cursor = page.Next; w.cursor != nil {
		return
	}
	e.queue, w.running, w.rules, w.ended = e.queue[:len(e.queue)-1], false, nil, l.cfg.Now()
	if w.partial {
		w.dueMs = 0
		return
	}
	e.rows, w.lastRows = e.rows+w.examined-w.lastRows, w.examined
	w.restUntil = time.Now().Add(max(min(time.Duration(e.rows)*expiryPausePerRow, longestExpiryRest), l.cfg.Timing.ExpiryRest))
}

// timeToNextDue returns the milliseconds until the next scanned object expires under a lifecycle rule. waits is false
// if there is no such object.
func (e *expiry) timeToNextDue(elapsed int64) (wait int64, waits bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	wait = math.MaxInt64
	for _, w := range e.walks {
		if w.dueMs != math.MaxInt64 && w.dueMs > elapsed {
			wait, waits = min(wait, w.dueMs-elapsed), true
		}
	}
	return wait, waits
}

// listJobs describes the running scans, and on request the last scan of the other buckets.
func (e *expiry) listJobs(c *record.Cluster, ended bool) (jobs []*pb.JobInfo) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, w := range e.walks {
		job := &pb.JobInfo{
			Id: protocol.JobLifecycle + "-" + w.bucket, Kind: protocol.JobLifecycle, State: "running", StartedUnixMs: w.started.UnixMilli(),
			About: fmt.Sprintf("%s: %d examined, %d expired, %d locked", w.bucket, w.examined, w.expired, w.locked),
		}
		switch {
		case !w.running && !ended:
			continue
		case !w.running:
			job.State, job.EndedUnixMs = "done", w.ended.UnixMilli()
		case state.IsPaused(c, state.PausedNames):
			job.WaitsFor = "`ashlar gc resume`, because the metadata was restored; check its rules first"
		case state.IsPaused(c, state.PausedLifecycle):
			job.WaitsFor = "`ashlar lifecycle resume`"
		case isBacklogFull(c.GetCounters()):
			job.WaitsFor = "the block references of deleted objects to be released"
		}
		jobs = append(jobs, job)
	}
	return jobs
}
