package scrub

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// DefaultWithin is the time in which every file is verified once. MinWithin and
	// MaxWithin bound the setting.
	DefaultWithin = 14 * 24 * time.Hour
	MinWithin     = time.Hour
	MaxWithin     = 10 * 365 * 24 * time.Hour

	// minRate and maxRate bound how many bytes a job reads per second. Each file counts as fileCost bytes more than it
	// has, to account for the seek.
	minRate  = 1 << 20
	maxRate  = 64 << 20
	fileCost = 256 << 10

	// maxAside and maxAsideBytes bound the number and total size of the quarantined files on a disk. Beyond either
	// limit, the scrub of that disk pauses.
	maxAside      = 4096
	maxAsideBytes = 4 << 30

	// maxRetries is how many times a folder is retried before its failing files are skipped.
	maxRetries = 3

	// saveEvery is how often a running job writes its checkpoint to the disk.
	saveEvery = time.Minute
	// lookEvery is how often a waiting job checks whether it can continue.
	lookEvery = 10 * time.Second
)

// Config is what a Scrub needs.
type Config struct {
	Store *store.Store
	// Within is the time in which every file is verified once, unless an operator has set
	// another; 0 means DefaultWithin.
	Within time.Duration
	// Report tells the metaservers that a bad copy of h was moved to quarantine. Its errors
	// are ignored, because the leader will also find the copy missing in the next
	// inventory.
	Report func(ctx context.Context, h protocol.Hash)
	// Users reports whether client requests keep the node busy. It may be nil.
	Users  *yield.Gate
	Logger *slog.Logger
	// Now is the wall clock; nil means the machine's.
	Now func() time.Time
}

// CheckWithin returns InvalidArgument if d is outside the allowed range for the scrub period.
func CheckWithin(d time.Duration) error {
	if d < MinWithin || d > MaxWithin {
		return protocol.Errorf(protocol.InvalidArgument, "the scrub period must be between %s and %s, not %s", MinWithin, MaxWithin, d)
	}
	return nil
}

// Scrub has a job for each disk. All methods are safe for concurrent use.
type Scrub struct {
	jobs []*job
}

// New reads the checkpoint of every disk. A disk whose checkpoint is unreadable starts from scratch.
func New(cfg Config) *Scrub {
	if cfg.Within == 0 {
		cfg.Within = DefaultWithin
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	s := &Scrub{}
	for i := range cfg.Store.Disks() {
		s.jobs = append(s.jobs, newJob(&cfg, i))
	}
	return s
}

// Run verifies files until ctx is done.
func (s *Scrub) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, j := range s.jobs {
		running.Go(func() { j.run(ctx) })
	}
	running.Wait()
}

// Start begins a new pass on every disk now, at the speed maxRate. It also ends a pause.
func (s *Scrub) Start() error {
	return s.changeNotes(func(j *job) {
		j.notes.beginPass(j.cfg.Now())
		j.notes.Hurried, j.notes.Paused = true, false
	})
}

// Pause stops the verification until Resume or Start, even after a restart of the node.
func (s *Scrub) Pause() error { return s.changeNotes(func(j *job) { j.notes.Paused = true }) }

// Resume continues where Pause has stopped.
func (s *Scrub) Resume() error { return s.changeNotes(func(j *job) { j.notes.Paused = false }) }

// SetPace sets the time in which every file is verified once; 0 means Config.Within.
func (s *Scrub) SetPace(within time.Duration) error {
	if within != 0 {
		if err := CheckWithin(within); err != nil {
			return err
		}
	}
	return s.changeNotes(func(j *job) { j.notes.WithinSeconds = int64(within / time.Second) })
}

// changeNotes changes the checkpoint and settings of every disk that works, durably. It returns the last error, and one
// of kind Disk if no disk works.
func (s *Scrub) changeNotes(fn func(*job)) (err error) {
	changed := false
	for _, j := range s.jobs {
		if j.diskState().Failure != nil {
			continue
		}
		changed = true
		j.mu.Lock()
		fn(j)
		j.mu.Unlock()
		if failed := j.saveNotes(); failed != nil {
			err = failed
		}
		select {
		case j.changed <- struct{}{}:
		default:
		}
	}
	if !changed {
		return protocol.Errorf(protocol.Disk, "no disk of this node works; `ashlar disk list` says why")
	}
	return err
}

// Status says how far one disk is verified.
type Status struct {
	// Oldest is the earliest of the times at which the sections of the disk were last
	// verified. It is zero if a section was never verified.
	Oldest time.Time
	// Unverified is the time since which some part has not been verified: Oldest, or the
	// beginning of the first pass.
	Unverified time.Time
	// Within is the time in which every file is verified once.
	Within time.Duration
	Paused bool
	// Permille is how much of the current pass is done; 1000 between two passes.
	Permille uint32
	// Files and Bytes count what was verified since the disk was formatted. Bad counts the
	// copies that were found bad, and Waiting those of them that have no good copy yet.
	Files, Bytes, Bad, Waiting uint64
	// Problem says why the job cannot continue, or that it has skipped files; otherwise it is empty.
	Problem string
}

// Status returns the status of each disk, in the order of store.Disks.
func (s *Scrub) Status() []Status {
	out := make([]Status, len(s.jobs))
	for i, j := range s.jobs {
		out[i] = j.status()
	}
	return out
}
