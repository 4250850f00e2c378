package scrub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

// job verifies the files of one disk.
type job struct {
	cfg  *Config
	disk int
	// changed receives a value when an operator has changed the scrub's settings.
	changed chan struct{}
	// buf is the buffer into which run reads files.
	buf []byte
	// failures counts how many times run has failed since it last finished a folder.
	failures int
	// pacer throttles the scrub pass whose number is pacedPass. Only the run goroutine uses these fields.
	pacer     pacer
	pacedPass uint64
	// acks is the disk's count of write acknowledgements, unchanged since storedAt.
	acks     uint64
	storedAt time.Time

	// saving is held while the checkpoint is written to the disk.
	saving sync.Mutex

	mu    sync.Mutex
	notes notes
	// badBefore is the checkpoint's count of corrupt copies (notes.Bad) at the time the store was opened.
	badBefore uint64
	saved     time.Time
	// problem says why the job waits. failure is the last error, until the scrub gets past the
	// folder that caused it.
	problem, failure string
}

func newJob(cfg *Config, disk int) *job {
	j := &job{cfg: cfg, disk: disk, changed: make(chan struct{}, 1), notes: newNotes(), storedAt: time.Now()}
	content, err := cfg.Store.LoadScrubNotes(disk)
	if read, good := parseNotes(content); good {
		j.notes = read
	} else {
		if err != nil || content != nil {
			cfg.Logger.Warn("the saved progress of the scrub cannot be read; the disk is verified from the beginning", "path", j.diskState().Path, "err", err)
		}
		j.notes.beginPass(cfg.Now())
		j.notes.Begun, j.notes.Bad = j.notes.PassBegun, j.diskState().Quarantined
	}
	j.badBefore = j.notes.Bad
	return j
}

func (j *job) diskState() store.DiskState { return j.cfg.Store.Disk(j.disk) }

// errStopped ends a scrub pass because an operator has paused it or begun another.
var errStopped = errors.New("stopped")

// run scrubs the disk, one section (1/256 of the hash space) after another, until ctx is done.
func (j *job) run(ctx context.Context) {
	for ctx.Err() == nil {
		wait := j.waitBeforeNext()
		if wait == 0 {
			err := j.verifySection(ctx)
			if err == nil || ctx.Err() != nil || errors.Is(err, errStopped) {
				continue
			}
			j.cfg.Logger.Warn("the scrub failed and will try again", "path", j.diskState().Path, "err", err)
			j.setFailure(err.Error())
			j.failures++
			wait = lookEvery
		}
		sleep.OrWake(ctx, wait, j.changed)
	}
	// If the checkpoint cannot be saved, the files of the last minute are verified again after the next start.
	_ = j.saveNotes()
}

// waitBeforeNext returns how long to wait before the next check; 0 means to continue now.
func (j *job) waitBeforeNext() time.Duration {
	disk, now := j.diskState(), j.cfg.Now()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.problem = ""
	switch {
	case disk.Failure != nil:
		j.problem = "the disk has failed"
	case disk.Quarantined >= maxAside || disk.QuarantinedBytes >= maxAsideBytes:
		j.problem = fmt.Sprintf("%d bad copies (%d bytes) are quarantined, which is the limit; the scrub waits until some of them are replaced",
			disk.Quarantined, disk.QuarantinedBytes)
	case j.notes.Paused:
	case j.notes.Next < store.Folders:
		return 0
	default:
		due := time.Unix(j.notes.PassBegun, 0).Add(j.passTime())
		// If the clock was set back to before the start of the last scrub pass, begin the next pass now instead of
		// waiting for the clock to catch up.
		if now.Before(due) && now.Unix() >= j.notes.PassBegun {
			return min(due.Sub(now), lookEvery)
		}
		j.notes.beginPass(now)
		return 0
	}
	return lookEvery
}

func (j *job) setFailure(why string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.failure = why
}

// passPeriod returns the time within which every file must be verified. The caller holds
// mu.
func (j *job) passPeriod() time.Duration {
	if j.notes.WithinSeconds > 0 {
		return time.Duration(j.notes.WithinSeconds) * time.Second
	}
	return j.cfg.Within
}

// passTime returns how long one pass should take. The caller holds mu.
func (j *job) passTime() time.Duration { return j.passPeriod() / 4 * 3 }

// verifySection verifies the rest of the current section.
func (j *job) verifySection(ctx context.Context) error {
	j.mu.Lock()
	next, pass := j.notes.Next, j.notes.pass
	j.mu.Unlock()
	j.planPace()
	section := next / foldersPerSection
	folders, err := j.cfg.Store.ListFolders(j.disk, byte(section))
	if err != nil {
		return err
	}
	for _, folder := range folders {
		if folder < next {
			continue
		}
		if err := j.verifyFolder(ctx, pass, folder); err != nil {
			return err
		}
		if err := j.noteProgress(pass, folder+1); err != nil {
			return err
		}
		if j.waitBeforeNext() > 0 {
			return errStopped
		}
	}
	return j.noteProgress(pass, (section+1)*foldersPerSection)
}

// noteProgress records how far the pass has come, and writes the checkpoint to the disk periodically. It returns
// errStopped if another pass has begun.
func (j *job) noteProgress(pass uint64, next int) error {
	now := j.cfg.Now()
	j.mu.Lock()
	if j.notes.pass != pass {
		j.mu.Unlock()
		return errStopped
	}
	done := next == store.Folders && j.notes.Next < next
	j.notes.markVerified(next, now)
	j.failure, j.failures = "", 0
	if done {
		j.notes.Hurried = false
		message := "scrub has verified every block file of a disk"
		if len(j.notes.Skipped) > 0 {
			message = "scrub has finished a pass, and could not verify some block files"
		}
		j.cfg.Logger.Info(message, "path", j.diskState().Path, "took", now.Sub(time.Unix(j.notes.PassBegun, 0)), "bad_so_far", j.countBad())
	}
	old := done || now.Sub(j.saved).Abs() >= saveEvery
	j.mu.Unlock()
	if old {
		// On a full disk the checkpoint cannot be saved. The scrub continues anyway. After a restart it verifies some
		// files again.
		if err := j.saveNotes(); protocol.KindOf(err) != protocol.Full {
			return err
		}
	}
	return nil
}

// verifyFolder verifies the files of one folder, with pauses.
func (j *job) verifyFolder(ctx context.Context, pass uint64, folder int) error {
	hashes, err := j.cfg.Store.ListFolderHashes(j.disk, folder)
	if err != nil {
		return err
	}
	for _, h := range hashes {
		begun := time.Now()
		size, err := j.cfg.Store.Scrub(ctx, j.disk, h, &j.buf)
		took := time.Since(begun)
		switch kind := protocol.KindOf(err); {
		case err == nil:
			j.countFile(size)
		case kind == protocol.Quarantined:
			j.countFile(size)
			j.cfg.Report(ctx, h)
		case kind == protocol.NotFound: // deleted meanwhile
		case j.givesUp(err):
			j.skipFile(pass, h, err)
		default:
			return err
		}
		j.rest(ctx, size, took)
		if ctx.Err() != nil || !j.canContinue(pass) {
			return errStopped
		}
	}
	return nil
}

// givesUp reports whether the scrub skips the file that caused err: the file was written by a later release, is not a
// regular file, or has failed too many times. So one file does not keep the rest of the disk from being verified.
func (j *job) givesUp(err error) bool {
	if protocol.KindOf(err) == protocol.Unsupported || errors.Is(err, fs.ErrInvalid) {
		return true
	}
	isOfProcess := durable.IsExhausted(err) || durable.IsNoMemory(err)
	return j.failures >= maxRetries && protocol.KindOf(err) == protocol.Disk && !isOfProcess
}

func (j *job) skipFile(pass uint64, h protocol.Hash, err error) {
	j.cfg.Logger.Warn("the scrub cannot verify a file and skips it", "path", j.diskState().Path, "hash", h.String(), "err", err)
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.notes.pass == pass {
		j.notes.markSkipped(h)
	}
}

// planPace computes the read rate for the rest of the pass. It starts afresh with each pass, and when an operator has
// changed the period.
func (j *job) planPace() {
	disk := j.diskState()
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.pacedPass != j.notes.pass || j.pacer.period != j.passPeriod() {
		j.pacer, j.pacedPass = pacer{}, j.notes.pass
	}
	j.pacer.plan(time.Now(), j.cfg.Now(), &j.notes, j.passPeriod(), int64(disk.Used)+int64(disk.Blocks)*fileCost)
}

// rest throttles the scrub by pausing after a file. The pause ends early if an operator changes the settings.
func (j *job) rest(ctx context.Context, size int64, took time.Duration) {
	if acks := j.diskState().Acks; acks != j.acks {
		j.acks, j.storedAt = acks, time.Now()
	}
	users := light
	if since := time.Now().Add(-idleAfter); j.cfg.Users.IsBusy() {
		users = busy
	} else if j.storedAt.Before(since) && !j.cfg.Users.HasRequestSince(since) {
		users = idle
	}
	j.mu.Lock()
	hurried, period := j.notes.Hurried, j.passPeriod()
	j.mu.Unlock()
	if period != j.pacer.period {
		j.planPace()
	}
	sleep.OrWake(ctx, j.pacer.restAfter(time.Now(), size, took, users, hurried), j.changed)
}

func (j *job) countFile(size int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.notes.Files++
	j.notes.Bytes += uint64(size)
}

// canContinue reports whether the pass was neither paused nor replaced by another one.
func (j *job) canContinue(pass uint64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return !j.notes.Paused && j.notes.pass == pass
}

// saveNotes writes the checkpoint to the disk.
func (j *job) saveNotes() error {
	j.saving.Lock()
	defer j.saving.Unlock()
	j.mu.Lock()
	j.notes.Bad = j.countBad()
	j.saved = j.cfg.Now()
	content, err := j.notes.encode()
	j.mu.Unlock()
	if err != nil {
		return err
	}
	return j.cfg.Store.SaveScrubNotes(j.disk, content)
}

// countBad returns how many copies on the disk were ever found bad.
func (j *job) countBad() uint64 { return j.badBefore + j.diskState().FoundBad }

func (j *job) status() Status {
	disk := j.diskState()
	j.mu.Lock()
	defer j.mu.Unlock()
	return Status{
		Oldest: j.notes.oldestVerified(), Unverified: j.notes.unverified(), Within: j.passPeriod(), Paused: j.notes.Paused,
		Permille: uint32(j.notes.Next * 1000 / store.Folders),
		Files:    j.notes.Files, Bytes: j.notes.Bytes, Bad: j.countBad(), Waiting: disk.Quarantined,
		Problem: cmp.Or(j.problem, j.failure, j.notes.describeSkipped()),
	}
}
