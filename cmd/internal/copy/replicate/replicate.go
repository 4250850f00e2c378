package replicate

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Defaults and limits.
const (
	// DefaultTrash is how long new target buckets keep what the source deletes or overwrites.
	DefaultTrash = 7 * 24 * time.Hour
	// DefaultStall is how long work may make no progress before it is begun again.
	DefaultStall = 2 * time.Minute
	// MaxRetries bounds the consecutive retries without progress in a one-off run. Continuous replication never gives
	// up.
	MaxRetries = 8

	defaultPause = time.Second
	// maxPauseDoublings bounds the backoff. Continuous replication retries a permanent error at the maximum backoff.
	maxPauseDoublings = 6
	// maxBatches bounds how many buckets replicate a batch of changes concurrently. A bucket gives up its slot after
	// each batch.
	maxBatches = 8
	// listPauses is the interval between searches for new buckets, in multiples of Config.Pause.
	listPauses = 30
)

// Config describes a run. Target needs an operator's rights, and Source the rights to list and read.
type Config struct {
	Source, Target *client.Client
	Filter         Filter
	// Every makes the run a service, which looks for changes at this interval until its context is done.
	Every time.Duration
	// DryRun changes nothing on either side, and counts what a run would do.
	DryRun bool
	// Keys also replicates access keys and IAM identities, for which Source needs the "secrets" permission.
	Keys bool
	// AcceptWiderAccess accepts keys and identities that a promotion would give access to the target's own buckets.
	AcceptWiderAccess bool
	// VisibleOnly accepts that the source has buckets which its key does not see.
	VisibleOnly bool
	// AllowUnencrypted accepts that the source requires encryption at rest, and the target does not.
	AllowUnencrypted bool
	// Purge also replicates deletes by version id, including those that earlier runs skipped.
	Purge bool
	// Overwrite resolves conflicts in favor of the source, including those of earlier runs.
	Overwrite bool
	// Compare forces a full comparison of source and target. Like a new Rejoin value, it also reads all objects at the
	// target, and repairs damaged ones from the source.
	Compare bool
	// StartOver accepts a source that differs from the previous one, or was restored from a backup. It also turns a
	// promoted bucket back into a replica.
	StartOver bool
	// Rejoin is for failback: it is the log version reported when the present source was promoted. Objects that the
	// target wrote up to this version are not conflicts. A new value also turns a promoted bucket back into a replica.
	Rejoin client.Version
	// Trash is the trash retention that a bucket without a trash gets when its replication begins.
	Trash time.Duration
	// Hold is the name under which to register as a reader of the source's change feeds. The source's lifecycle rules
	// then wait for this replication.
	Hold string
	// BytesPerSecond limits the content that all buckets together take from the source, before compression; 0 means no limit.
	BytesPerSecond int64
	// Stall is DefaultStall if zero. Pause is the first pause after an error; 0 means a second.
	Stall, Pause time.Duration
	// RetryFor is how long a one-off run waits for a cluster that is away. With 0, MaxRetries applies to that too.
	RetryFor time.Duration
	// Logger gets errors, and each change that is left out. nil means none.
	Logger *slog.Logger
	// Started is called once, when both clusters have listed their buckets. nil means no call.
	Started func()
	// Progress is called, from any goroutine, after each commit and each change of a phase. nil means no call.
	Progress func(Result)

	// compared replaces comparedPerBatch in tests.
	compared int
	// ignoresCurrent leaves out stepFollow, for the mutant that the tests must notice.
	ignoresCurrent bool
}

// Result is what one run has done to a bucket, or a dry run would do.
type Result struct {
	Bucket string `json:"bucket"`
	Phase  string `json:"phase"`
	// Versions and Bytes count the replicated object versions. Sent is the compressed size of the blocks and inline
	// content that had to be transferred; it is unknown in a dry run.
	Versions int64 `json:"versions"`
	Bytes    int64 `json:"bytes"`
	Sent     int64 `json:"sent_bytes"`
	// Deletes include delete markers. Updates are changes of tags, ACLs, owners and locks.
	Deletes int64 `json:"deletes"`
	Updates int64 `json:"updates"`
	// Conflicts and Failures count the skipped changes, including those of earlier runs in the same replication pass.
	Conflicts uint64 `json:"conflicts"`
	Failures  uint64 `json:"failures"`
	// MendedBlocks counts the blocks lost at the target and fetched again from the source. DamagedObjects counts the
	// objects that are still unreadable at the target.
	MendedBlocks   uint64 `json:"mended_blocks,omitempty"`
	DamagedObjects uint64 `json:"damaged_objects,omitempty"`
	// Lacks lists what should have been replicated but was not. Notes lists what is skipped by design.
	Lacks Lines  `json:"lacks,omitempty"`
	Notes Lines  `json:"notes,omitempty"`
	Error string `json:"error,omitempty"`
}

// IsComplete reports whether the bucket has caught up, with nothing left out.
func (r Result) IsComplete() bool {
	return r.Phase == protocol.PhaseDone && r.Conflicts+r.Failures == 0 && r.Lacks == ""
}

// Outcome is what a run has done. Its buckets are sorted by name.
type Outcome struct {
	Buckets []Result `json:"buckets"`
	Survey
}

// replicator is what the buckets of a run share.
type replicator struct {
	Config
	turns, plans chan struct{}
	throttle     throttle
	surveyed     atomic.Pointer[Survey]
	// checkedSecrets has, by id, the version of each of the source's keys whose secret was compared with the target's own.
	checkedSecrets map[string]client.Version
	// These are set once a cluster is known to require encryption at rest.
	sourceEncrypts, targetEncrypts atomic.Bool
}

func newReplicator(cfg Config) *replicator {
	r := &replicator{Config: cfg, turns: make(chan struct{}, maxBatches), plans: make(chan struct{}, maxBatches), throttle: newThrottle(cfg.BytesPerSecond)}
	r.surveyed.Store(&Survey{})
	r.checkedSecrets = map[string]client.Version{}
	return r
}

// Run replicates the chosen buckets. Errors of individual buckets are in the Outcome, not in the returned error.
func Run(ctx context.Context, cfg Config) (Outcome, error) {
	if cfg.Source.Cluster() == cfg.Target.Cluster() {
		return Outcome{}, protocol.Errorf(protocol.InvalidArgument, "the source and the target are the same cluster; --from names the other one")
	}
	cfg.Stall, cfg.Pause = cmp.Or(cfg.Stall, DefaultStall), cmp.Or(cfg.Pause, defaultPause)
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	r := newReplicator(cfg)
	var running sync.WaitGroup
	buckets := map[string]*bucket{}
	err := r.watchBuckets(ctx, func(name string) {
		if buckets[name] == nil {
			b := newBucket(r, name)
			buckets[name] = b
			running.Go(func() { b.run(ctx) })
		}
	})
	running.Wait()
	done := Outcome{Buckets: []Result{}, Survey: *r.surveyed.Load()}
	for _, name := range slices.Sorted(maps.Keys(buckets)) {
		done.Buckets = append(done.Buckets, buckets[name].result)
	}
	if !r.isService() {
		err = cmp.Or(err, ctx.Err())
	}
	return done, err
}

func (r *replicator) isService() bool { return r.Every > 0 }

// watchBuckets calls start for each selected bucket: once in a one-off run, periodically in continuous replication.
func (r *replicator) watchBuckets(ctx context.Context, start func(name string)) error {
	begun := time.Now()
	for failures, started := 0, false; ctx.Err() == nil; {
		names, err := r.survey(ctx)
		pause := listPauses * r.Pause
		switch {
		case err == nil:
			if !started && r.Started != nil {
				r.Started()
			}
			for _, name := range names {
				start(name)
			}
			if failures, started = 0, true; !r.isService() {
				return nil
			}
		case ctx.Err() != nil:
		case !started && isLasting(err), r.givesUp(err, failures, begun):
			return r.nameAbsentSide(ctx, err)
		default:
			pause, failures = r.pauseAfter(failures), failures+1
			r.Logger.Warn("cannot list the buckets", "err", err, "retry_in", pause)
		}
		sleep.For(ctx, pause)
	}
	return nil
}

func (r *replicator) isSourceOf(head *pb.Replica) bool {
	id := r.Source.Cluster()
	return slices.Equal(head.GetSource(), id[:])
}
