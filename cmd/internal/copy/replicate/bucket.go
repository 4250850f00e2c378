package replicate

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// reportEvery is the interval at which the bucket's replication checkpoint (head) is stored to publish its status,
	// even in the middle of a batch.
	reportEvery = 30 * time.Second
	// reportTimeout limits one attempt to store the status or an error in the bucket's replication checkpoint.
	reportTimeout = 10 * time.Second
)

// bucket replicates one bucket, in the phases planning, working and done. After an error it backs off and plans again
// from the stored replication cursors, not from its state in memory.
type bucket struct {
	*replicator
	name      string
	selection selection
	log       *slog.Logger

	// The fields below are owned by the goroutine that executes run. The tasks of a batch may use them while that batch
	// runs.

	// planned is false while the stored replication cursors must be read before work can continue: at the start, and
	// after an error.
	planned bool
	// succeeds means that the source created its bucket after the failover, so the target's settings belong to an
	// earlier bucket.
	succeeds bool
	origin   origin
	// rejoin is this cluster's metadata version up to which the other site had replicated before a failover
	// (Config.Rejoin). It is zero if that does not apply to this bucket.
	rejoin client.Version
	// sourceIsPartial is set if the source bucket is, or may be, a replica of this one that never received all the
	// selected objects.
	sourceIsPartial bool
	// restarted is set once the full resync that the options Compare, Overwrite or StartOver request has begun.
	restarted bool
	// goal is the source's metadata version when the run began, or its comparison ended. A one-shot run stops at that
	// version, so it ends even if clients write faster than it replicates.
	goal client.Version
	// hasReachedGoal is set when the feed has come to goal since the last plan, which ends a first copy.
	hasReachedGoal bool
	// versioned says whether the source has versioning. absent is set in a dry run without a target bucket.
	versioned, absent bool
	// sourceIsThorough is pb.Standby.Thorough of the source bucket.
	sourceIsThorough bool
	// settingsVersion is the version of the source bucket's settings that was last copied to the target.
	settingsVersion client.Version
	// slashRule was copied with them. It changes without their version.
	slashRule string
	// olderMissing counts the source's object versions that the target lacks although it has newer versions of the same
	// objects.
	olderMissing int
	// mended is when this run has last checked the objects for lost blocks.
	mended time.Time
	// held is the last known position of this replication's registered reader in the source's change feed.
	held client.Version
	// window limits how many replication tasks run concurrently.
	window int64
	// progress reports to the watchdog that the work continues.
	progress func()

	// storing guards the replication checkpoint (head), which the status reporting goroutine also stores. The per-queue
	// cursors (lanes) are owned by the running tasks instead.
	storing sync.Mutex
	*cursors
	// owned is false while this run must not store the replication checkpoint, for example because another run has
	// changed it.
	owned bool

	mu             sync.Mutex
	result         Result
	remarks        remarks
	plannedDeletes map[plannedDelete]bool
	// commits measures progress: it counts the advances of replication cursors and the finished batches.
	commits int64
}

func newBucket(r *replicator, name string) *bucket {
	return &bucket{
		replicator: r, name: name, selection: r.Filter.selectIn(name), log: r.Logger.With("bucket", name), window: maxWindow, result: Result{Bucket: name},
		plannedDeletes: map[plannedDelete]bool{},
	}
}

// run replicates the bucket until ctx is done or, in one-shot mode, until it has caught up or given up.
func (b *bucket) run(ctx context.Context) {
	var reporter sync.WaitGroup
	defer reporter.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reporter.Go(func() {
		for sleep.For(ctx, reportEvery) {
			b.report(ctx)
		}
	})
	b.setPhase(protocol.PhasePlanning, nil)
	var failingSince time.Time
	for failures := 0; ctx.Err() == nil; {
		before := b.countCommits()
		done, err := b.takeTurn(ctx)
		if done || b.countCommits() != before {
			failures = 0
		}
		if failures == 0 {
			failingSince = time.Now()
		}
		var pause time.Duration
		switch {
		case err == nil && done && !b.isService():
			b.previewQuota(ctx)
			return
		case err == nil && done:
			pause = b.Every
		case err == nil || ctx.Err() != nil:
		case errors.Is(err, client.ErrChanged) && !errors.As(err, new(sourceError)):
			// Another replicator has advanced this bucket's cursors. That is progress, so keep retrying, but leave the
			// stored status to that replicator.
			b.disown()
			b.setPhase(protocol.PhaseWaiting, errors.New("another run is replicating this bucket"))
			pause, failures = b.pauseAfter(failures), min(failures+1, MaxRetries-1)
		case isLasting(err) || b.givesUp(err, failures, failingSince):
			b.fail(ctx, protocol.PhaseFailed, b.nameAbsentSide(ctx, err))
			if !b.isService() {
				return
			}
			pause = b.pauseAfter(maxPauseDoublings)
		default:
			b.fail(ctx, protocol.PhaseWaiting, err)
			pause, failures = b.pauseAfter(failures), failures+1
		}
		b.planned = b.planned && err == nil
		sleep.For(ctx, pause)
	}
}

// takeTurn waits for a concurrency slot, and then either plans the bucket's replication or processes one batch. done
// means that the bucket has caught up.
func (b *bucket) takeTurn(ctx context.Context) (done bool, err error) {
	turns := b.turns
	if !b.planned { // Until then no report names a new bucket, so it must not wait for the batches of others.
		turns = b.plans
	}
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if err := b.checkEncryption(ctx); err != nil {
		return false, err
	}
	if b.mustMend() { // It has its own limits, and may wait for copies.
		return false, b.mend(ctx)
	}
	err = watchProgress(ctx, b.Stall, func(ctx context.Context, progress func()) (err error) {
		switch b.progress = progress; {
		case !b.planned:
			return b.plan(ctx)
		case b.head.GetComparing():
			return b.compareBatch(ctx)
		}
		if done, err = b.followBatch(ctx); done && err == nil && b.isService() {
			done, err = b.retryPurges(ctx)
		}
		return err
	})
	return done && err == nil, err
}

// fail logs a replication error, and records it in the bucket's stored replication status.
func (b *bucket) fail(ctx context.Context, phase string, err error) {
	if b.setPhase(phase, err) {
		b.log.Warn("replication "+phase, "err", err)
	}
	if b.report(ctx); b.isOwned() {
		return
	}
	if err := b.recordMissing(ctx, err); err != nil && ctx.Err() == nil {
		b.log.Warn("cannot record the failure in this cluster", "err", err)
	}
}

// setPhase records the replication phase and its error, which may be nil. It reports whether either has changed.
func (b *bucket) setPhase(phase string, err error) (changed bool) {
	var reason string
	if err != nil {
		reason = reasonOf(err)
	}
	b.count(func(r *Result) {
		changed = r.Phase != phase || r.Error != reason
		r.Phase, r.Error = phase, reason
	})
	return changed
}

// count applies change to the bucket's result, and calls Config.Progress if the result now differs.
func (b *bucket) count(change func(*Result)) {
	b.mu.Lock()
	before := b.result
	change(&b.result)
	after := b.result
	b.mu.Unlock()
	if b.Progress != nil && after != before {
		b.Progress(after)
	}
}

// remarks holds the status messages from which Result.Lacks and Result.Notes are built. Each may be empty; quota is set
// only in a dry run.
type remarks struct {
	settings, damage, snapshots, older, origin, quota string
	locked                                            lockedPurges
}

func (b *bucket) changeRemarks(change func(*remarks)) {
	b.count(func(r *Result) {
		change(&b.remarks)
		versions := strings.Join(joinLines(b.remarks.origin, b.remarks.locked.describe(), b.remarks.older).List(), "; ") // A report has space for one.
		r.Lacks, r.Notes = joinLines(b.remarks.settings, b.remarks.damage), joinLines(b.remarks.snapshots, versions, b.remarks.quota)
	})
}

func (b *bucket) noteCommit() {
	b.progress()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.commits++
}

func (b *bucket) countCommits() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.commits
}

func (b *bucket) disown() {
	b.storing.Lock()
	defer b.storing.Unlock()
	b.owned = false
}

// report stores the bucket's replication checkpoint in order to publish the status that it contains. If another run has
// taken over the bucket, the next call of checkpoint returns that error.
func (b *bucket) report(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	b.storing.Lock()
	defer b.storing.Unlock()
	if b.owned && b.storeLocked(ctx) != nil {
		b.owned = false
	}
}

// changeHead modifies the bucket's replication checkpoint in memory, without storing it.
func (b *bucket) changeHead(change func(*pb.Replica)) {
	b.storing.Lock()
	defer b.storing.Unlock()
	change(b.head)
}

// checkpoint stores the bucket's replication progress in the target cluster. No replication task may be running.
func (b *bucket) checkpoint(ctx context.Context) error {
	b.noteLeftOut()
	b.storing.Lock()
	defer b.storing.Unlock()
	err := b.storeLocked(ctx)
	b.owned = err == nil
	return err
}

func (b *bucket) noteLeftOut() {
	conflicts, failures := b.countLeftOut()
	b.count(func(r *Result) { r.Conflicts, r.Failures = conflicts, failures })
}

func (b *bucket) storeLocked(ctx context.Context) error {
	if b.DryRun {
		return nil
	}
	b.mu.Lock()
	r := b.head.Report
	// Keep the stored phase "failed" until replication really resumes. Otherwise an outage of the source would replace
	// it with "waiting", and a failover would not see the failure.
	if r.Phase != protocol.PhaseFailed || b.result.Phase != protocol.PhaseWaiting && b.result.Phase != protocol.PhasePlanning {
		r.Phase, r.Error = b.result.Phase, b.result.Error
	}
	r.Conflicts, r.Failures, r.EveryMs = b.result.Conflicts, b.result.Failures, uint64(b.Every.Milliseconds())
	found, own := b.surveyed.Load(), "bucket "+b.name+": "
	r.Lacks = slices.Concat(shortenAll(found.Lacks, "", maxLack), shortenAll(b.result.Lacks, own, maxLack))
	r.Notes = slices.Concat(shortenAll(found.Notes, "", maxNote), shortenAll(b.result.Notes, own, maxNote))
	b.mu.Unlock()
	return b.storeHead(ctx, b.Target)
}

func (b *bucket) storedHeadVersion() client.Version {
	b.storing.Lock()
	defer b.storing.Unlock()
	return b.headVersion
}

// isOwned reports whether this run still owns the bucket's replication checkpoint: its last attempt to store it
// succeeded.
func (b *bucket) isOwned() bool {
	b.storing.Lock()
	defer b.storing.Unlock()
	return b.owned
}
