package transfer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/filter"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/internal/pacing/bwlimit"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// DefaultParallel is how many files are copied at the same time.
	DefaultParallel = 32
	// MaxParallel bounds --parallel.
	MaxParallel = 1024
)

// Config describes a transfer.
type Config struct {
	Client *client.Client
	// Parallel is how many files are copied at the same time, 1 to MaxParallel.
	Parallel int
	// Progress is the progress bar to update, or nil.
	Progress *terminal.Progress
	// Checksum: compare the bytes of a file to decide whether it exists already. The
	// default is to compare size and time.
	Checksum bool
	// Filter chooses the names. Others are neither copied nor deleted.
	Filter filter.Filter
	// Sync: interoperate with other sync tools. Uploads also store the mtime as rclone does, and skip other programs'
	// objects that have the same content. Downloads use the upload time if no mtime is known.
	Sync bool
	// Delete: after the copies, delete what only the target has.
	Delete bool
	// Force: delete even if the source has no file that the filter includes.
	Force bool
	// BytesPerSecond limits the throughput of uploads and downloads; 0 sets no limit.
	BytesPerSecond int64
	// DryRun: change nothing, and call Planned, which may be nil, for each step.
	DryRun  bool
	Planned func(Step)
	// At is the version of the log at which a download or a copy reads its source; zero is the current state.
	At client.Version
	// Metadata is added to the metadata of each uploaded file.
	Metadata map[string]string
	// ContentType is that of each uploaded file. If it is empty, the name of the file decides.
	ContentType string
	// Options apply to each uploaded file, after the options that the file itself needs.
	Options []client.Option
	// Failed is called for each item that failed, one call at a time; it may be nil.
	Failed func(name string, err error)
	// Note is called for each property of an item that could not be kept, one call at a
	// time; it may be nil.
	Note func(name, what string)
}

// Summary is the result of a transfer. Its JSON is printed with -o json.
type Summary struct {
	Files   int64   `json:"files"`
	Links   int64   `json:"links"`
	Folders int64   `json:"folders"`
	Bytes   int64   `json:"bytes"`
	Failed  int64   `json:"failed"`
	Seconds float64 `json:"seconds"`
	// Skipped counts the files, links and folders that existed already.
	Skipped int64 `json:"skipped"`
	// Kept counts the objects that a copy or move within the cluster has skipped, because their source or target was
	// written after it began.
	Kept int64 `json:"kept,omitempty"`
	// Direction is "upload" or "download", or within the cluster "copy" or "move".
	Direction string `json:"direction"`
	// Deleted counts the objects, or files, links and folders, that were deleted.
	Deleted int64 `json:"deleted,omitempty"`
	// TrashUntil is approximately when the deleted objects expire from the bucket's trash. It is zero if the bucket has
	// no trash.
	TrashUntil time.Time `json:"trash_until,omitzero"`
	// LeftOut counts the objects with properties that the copy did not preserve.
	LeftOut client.LeftOut `json:"left_out,omitzero"`
	// DryRun: nothing was changed, and the counts say what would be.
	DryRun bool `json:"dry_run,omitempty"`
}

// mover runs one transfer.
type mover struct {
	Config
	// leftOut is protected by mu while workers run.
	leftOut   client.LeftOut
	direction string
	start     time.Time
	// root is the local folder of an upload, as it was at the start.
	root struct {
		path string
		info fs.FileInfo
	}

	files, links, folders, bytes, failed, skipped, deleted atomic.Int64
	limit                                                  *bwlimit.Limiter

	// Only the listing goroutine accesses these fields. special counts the items that failed because they are devices,
	// pipes or sockets. hasExtra means that the target has an object to delete.
	special  int64
	hasExtra bool
	trashDue time.Time

	// unavailable is the first failure of that kind.
	unavailable atomic.Pointer[error]

	mu sync.Mutex
}

func newMover(cfg Config, direction string) (*mover, error) {
	if cfg.Parallel < 1 || cfg.Parallel > MaxParallel {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--parallel must be 1 to %d, not %d", MaxParallel, cfg.Parallel)
	}
	if cfg.Progress == nil {
		cfg.Progress = &terminal.Progress{}
	}
	if cfg.DryRun {
		cfg.Parallel = 1 // The steps come in the order of their names.
	}
	return &mover{Config: cfg, direction: direction, start: time.Now(), limit: bwlimit.New(cfg.BytesPerSecond)}, nil
}

// runWorkers calls produce and passes each item that it emits to one of the workers.
func runWorkers[T any](ctx context.Context, m *mover, produce func(emit func(T) error) error, work func(context.Context, T) (name string, err error)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	queue := make(chan T, m.Parallel)
	var group sync.WaitGroup
	for range m.Parallel {
		group.Go(func() {
			for item := range queue {
				if ctx.Err() != nil {
					continue
				}
				// Ignore errors after the transfer was stopped, because the stop itself
				// causes them.
				if name, err := work(ctx, item); err != nil && ctx.Err() == nil {
					m.noteFailure(name, err)
					if isSharedFailure(err) {
						cancel(err)
					}
				}
			}
		})
	}
	err := produce(func(item T) error {
		select {
		case queue <- item:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	})
	close(queue)
	group.Wait()
	if cause := context.Cause(ctx); cause != nil {
		return asCanceled(cause)
	}
	return err
}

// summarize returns the counts. If single items failed, the error is app.Partial. If one of them was unavailable, the
// error has that kind instead, because scripts repeat the command after its exit code.
func (m *mover) summarize(err error) (Summary, error) {
	s := Summary{
		Files: m.files.Load(), Links: m.links.Load(), Folders: m.folders.Load(), Bytes: m.bytes.Load(),
		Failed: m.failed.Load(), Seconds: time.Since(m.start).Seconds(), Skipped: m.skipped.Load(), Direction: m.direction,
		Deleted: m.deleted.Load(), TrashUntil: m.trashDue, DryRun: m.DryRun, LeftOut: m.leftOut,
	}
	if err == nil && s.Failed > 0 {
		err = &app.Partial{Failed: int(s.Failed), All: int(s.Failed + s.Files + s.Links + s.Folders + s.Skipped + s.Deleted)}
		if cause := m.unavailable.Load(); cause != nil {
			err = fmt.Errorf("%v: %w", err, *cause)
		}
	}
	return s, err
}

// comparedStep is how many files are compared between two updates of their number on the screen.
const comparedStep = 1000

// prescan is the result of a preliminary scan of the source. It is needed only for a progress bar.
type prescan struct {
	mover *mover
	// bytes is the total size to copy or compare. seen counts all items, and same those already up to date.
	bytes, seen, same int64
}

func (s *prescan) add(isSame bool, size int64) {
	if s.seen++; s.seen%comparedStep == 0 {
		s.mover.Progress.ShowCompared(s.seen)
	}
	if isSame {
		s.same++
		return
	}
	s.bytes += size
}

// countDone adds one to n if err is nil, and returns err.
func countDone(n *atomic.Int64, err error) error {
	if err == nil {
		n.Add(1)
	}
	return err
}

func (m *mover) noteFailure(name string, err error) {
	m.failed.Add(1)
	if protocol.KindOf(err) == protocol.Unavailable {
		m.unavailable.CompareAndSwap(nil, &err)
	}
	if m.Failed != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.Failed(name, err)
	}
}

func (m *mover) noteLoss(name, what string) {
	if m.Note != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.Note(name, what)
	}
}

// isSharedFailure reports whether every other item would fail with this error too.
func isSharedFailure(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.Unavailable: // Otherwise it is one object on a dead node.
		return errors.Is(err, outage.ErrGaveUp) || errors.As(err, new(*protocol.Obstacle))
	case protocol.NotLeader, protocol.LayoutUnready, protocol.WrongCluster, protocol.Unauthorized,
		protocol.Removed, protocol.Canceled, protocol.Full:
		return true
	}
	return errors.Is(err, context.Canceled) || errors.Is(err, outage.ErrGaveUp) || errors.Is(err, localfs.ErrTargetRefuses)
}

func asCanceled(err error) error {
	if errors.Is(err, context.Canceled) && protocol.KindOf(err) == protocol.Internal {
		return protocol.Errorf(protocol.Canceled, "stopped: %w", err)
	}
	return err
}

// AmountText counts the objects and bytes of a copy within the cluster.
func (s Summary) AmountText() string {
	return text.Count(uint64(s.Files), "object") + ", " + text.Size(uint64(s.Bytes))
}

// SkippedText returns the suffix that counts the files skipped as unchanged, or "".
func (s Summary) SkippedText() string {
	if s.Skipped == 0 {
		return ""
	}
	return fmt.Sprintf("; %d skipped, the same already", s.Skipped)
}
