package restore

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// DefaultParallel is the number of names that are imported at once. Their commits share the syncs of the Raft log.
const DefaultParallel = 32

// maxQueuedVersions bounds the versions of one name that wait for their commit.
const maxQueuedVersions = 256

// bucket is the import of one bucket.
type bucket struct {
	Config
	exported export.Bucket
	prefixes []string
	// name is the bucket's name in the cluster.
	name string
	// source has the exported settings, and here those in the cluster.
	source, here client.Bucket
	// isClosed means that only operators have access. wasEmpty means that the bucket had no versions at the start.
	isClosed, wasEmpty bool
	record             record
	// lacksObjects is set by lose.
	lacksObjects atomic.Bool

	mu           sync.Mutex
	progress     s3.ImportProgress
	firstProblem string
}

func (b *bucket) run(ctx context.Context) error {
	for _, step := range []func(context.Context) error{b.readSource, b.prepare, b.beginFirstCopy, b.beginRecord, b.copyVersions} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	switch {
	case b.DryRun:
		return nil
	case b.isClosed && b.progress.Problems > 0 && !b.SkipFailed:
		return protocol.Errorf(protocol.Conflict, "the bucket is incomplete, so only operators have access; "+
			"repeat the command with intact files, or with --ignore-failed to go on without these versions")
	}
	isUnfinished, err := b.firstCopy().EndUnless(ctx, b.Client, b.name, b.lacksObjects.Load() && !b.SkipFailed)
	if err != nil {
		return err
	}
	b.count(func(p *s3.ImportProgress) { p.Unfinished = isUnfinished })
	if b.isClosed && b.isRenamed() && !b.AcceptWiderAccess {
		b.warn(export.Entry{}, "only operators have access, because policies about bucket %s do not protect this name; "+
			"repeat the command with --accept-wider-access to give the bucket its owner and settings", b.exported.Name)
		return nil
	}
	if err := b.applyLastSettings(ctx); err != nil || !b.isClosed {
		return err
	}
	return b.open(ctx)
}

func (b *bucket) firstCopy() carry.FirstCopy { return carry.FirstImport(b.exported.Name, b.prefixes) }

// beginFirstCopy is for a bucket that exists, and that the import has to itself. A new one has begun with its creation.
func (b *bucket) beginFirstCopy(ctx context.Context) error {
	isFirst := b.isClosed || b.wasEmpty && b.exported.Versions > 0
	if !isFirst || b.DryRun || b.here.State == client.BucketAbsent {
		return nil
	}
	return b.firstCopy().BeginIn(ctx, b.Client, b.name)
}

func (b *bucket) isRenamed() bool { return b.name != b.exported.Name }

func (b *bucket) readSource(ctx context.Context) error {
	info, err := b.exported.Info()
	if err != nil {
		return err
	}
	if b.source = client.BucketFromWire(info); b.exported.Run < b.Run.Number {
		b.warn(export.Entry{}, "run %d has not copied this bucket, so it is restored as of run %d, %s",
			b.Run.Number, b.exported.Run, text.Time(b.exported.Time.Local()))
	}
	for _, prefix := range b.prefixes {
		if prefix != "" && isEmpty(b.versions(ctx, prefix)) {
			if b.Match == MatchExact || placeOf(prefix).IsPlace {
				return protocol.Errorf(protocol.NotFound, "run %d has no object or folder %s; `ashlar export ls` shows its names, and --at chooses another run. "+
					"For all names that begin so, add a *",
					b.Run.Number, protocol.Quote(prefix))
			}
			return protocol.Errorf(protocol.NotFound, "run %d has no name that begins with %s; check the prefix, or choose another run with --at",
				b.Run.Number, protocol.Quote(prefix))
		}
	}
	return nil
}

func isEmpty(entries iter.Seq2[export.Entry, error]) bool {
	for range entries {
		return false
	}
	return true
}

// copyVersions imports several names at once, and the versions of each name in their order.
func (b *bucket) copyVersions(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var workers sync.WaitGroup
	histories := make(chan *history)
	for range b.Parallel { // A new goroutine for each name would have to grow its stack again.
		workers.Go(func() {
			for h := range histories {
				if err := h.restore(ctx); err != nil {
					cancel(err)
				}
			}
		})
	}
	name, queue := "", make(chan *export.Entry)
	listed, isWhole := int64(0), b.prefixes[0] == ""
	for _, prefix := range b.prefixes {
		for e, err := range b.versions(ctx, prefix) {
			if err != nil && isDamage(err) {
				isWhole = false
				b.lose(export.Entry{}, "a part of the catalog is unreadable: %v", err)
				if b.SkipFailed {
					continue
				}
			} else if err != nil {
				cancel(err)
			}
			if err != nil || ctx.Err() != nil {
				break
			}
			if listed++; e.Name != name {
				close(queue)
				name, queue = e.Name, make(chan *export.Entry, maxQueuedVersions)
				histories <- &history{bucket: b, object: name, queue: queue}
			}
			select {
			case queue <- &e:
			case <-ctx.Done():
			}
		}
	}
	close(queue)
	close(histories)
	workers.Wait()
	if err := context.Cause(ctx); err != nil || !isWhole {
		return err
	}
	if err := checkCount(b.exported, listed); err != nil {
		b.lose(export.Entry{}, "%v", err)
	}
	return nil
}

// checkCount detects a catalog that has lost lines although its checksums match.
func checkCount(b export.Bucket, listed int64) error {
	if listed == b.Versions {
		return nil
	}
	return protocol.Errorf(protocol.Corrupt, "the catalog lists %s, but run %d has exported %d; use another copy of the export",
		text.Count(listed, "version"), b.Run, b.Versions)
}

func (b *bucket) count(change func(*s3.ImportProgress)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change(&b.progress)
	b.Progress(b.progress)
}

// fail reports a problem with a version, or with the bucket if e is zero.
func (b *bucket) fail(e export.Entry, format string, args ...any) {
	b.report(e, false, fmt.Sprintf(format, args...))
}

// lose is fail for versions that the export cannot deliver, or that the cluster refuses.
func (b *bucket) lose(e export.Entry, format string, args ...any) {
	b.lacksObjects.Store(true)
	b.fail(e, format, args...)
}

// warn reports a difference that loses no data.
func (b *bucket) warn(e export.Entry, format string, args ...any) {
	b.report(e, true, fmt.Sprintf(format, args...))
}

func (b *bucket) report(e export.Entry, isWarning bool, what string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !isWarning {
		b.progress.Problems++
		b.firstProblem = cmp.Or(b.firstProblem, strings.TrimPrefix(e.Name+": "+what, ": "))
	}
	b.Problem(s3.ImportProblem{Bucket: b.name, Name: e.Name, VersionID: e.VersionID, What: what, Warning: isWarning})
}
