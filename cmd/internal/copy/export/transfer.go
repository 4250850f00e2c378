package export

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
)

// maxUnavailable is how many reads may fail, other than for lost blocks and while the cluster responds, before a bucket
// is given up. Each may have waited for several timeouts.
const maxUnavailable = 100

// readError is a failure of the cluster to return content.
type readError struct{ error }

// inParallel calls work for each item that produce submits, n at a time. The first error cancels the rest.
func inParallel[T any](ctx context.Context, n int, produce func(submit func(T) error) error, work func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	items := make(chan T)
	for range n { // A new goroutine for each item would have to grow its stack again.
		group.Go(func() error {
			for item := range items {
				if ctx.Err() != nil {
					return context.Cause(ctx)
				}
				if err := work(ctx, item); err != nil {
					return err
				}
			}
			return nil
		})
	}
	group.Go(func() error {
		defer close(items)
		err := produce(func(item T) error {
			select {
			case items <- item:
			case <-ctx.Done():
			}
			return context.Cause(ctx)
		})
		return cmp.Or(err, context.Cause(ctx)) // An item may have been dropped.
	})
	return group.Wait()
}

func (b *bucketRun) runTransfers(ctx context.Context) error {
	if err := inParallel(ctx, b.Parallel, b.transfers.scan, b.runTransfer); err != nil {
		return err
	}
	return b.journal.flush(ctx)
}

func (b *bucketRun) runTransfer(ctx context.Context, t transfer) (err error) {
	e := t.Entry
	defer b.count(func(p *Progress) { p.Pending-- })
	if e.SHA256, err = b.send(ctx, e, t.Exists); errors.Is(err, target.ErrBadName) && e.Path != "" {
		b.warnf(b.name, "%s is kept as %s: %v", e.describe(), e.File, err)
		if e.Path, e.SHA256, err = "", b.checksumAtFile(e), nil; e.SHA256 == "" {
			e.SHA256, err = b.send(ctx, e, b.hasVersionFile(e.File, e.Size))
		}
	}
	if err == nil {
		b.outcomes.put(e.contentKey(), outcome{Stored: e.Stored})
		return b.journal.add(ctx, recordOf(e))
	}
	read, unreadable := errors.AsType[readError](err)
	isFailedRepair := isUnavailable(err) && b.contents.has(e.contentKey())
	if ctx.Err() != nil || !unreadable && !isFailedRepair && !errors.Is(err, target.ErrFileTooLarge) {
		return err
	}
	if t.Exists && e.Path != "" { // No catalog will name this file.
		if err := b.files.Remove(ctx, e.Path); err != nil {
			return err
		}
	}
	if unreadable {
		switch _, purged, failed := b.source.stat(ctx, e); {
		case failed != nil:
			return bucketError{failed}
		case purged:
			b.notePurged(ctx, e)
			b.outcomes.put(e.contentKey(), outcome{Purged: true})
			return nil
		case protocol.KindOf(read.error) != protocol.DataLost && b.unavailable.Add(1) > maxUnavailable:
			return bucketError{fmt.Errorf("more than %d reads have failed; run `ashlar doctor`: %w", maxUnavailable, read.error)}
		}
	}
	b.problemf(b.name, "cannot copy %s: %v", e.describe(), err)
	b.outcomes.put(e.contentKey(), outcome{Stored: Stored{Unreadable: err.Error()}})
	return nil
}

// send stores the content at e.Location, unless a file exists there that proves to have it. It returns the checksum.
func (b *bucketRun) send(ctx context.Context, e Entry, exists bool) (string, error) {
	if exists {
		stored, err := b.hashFile(ctx, e.Location())
		if err != nil {
			return "", err
		}
		sum, err := b.hashSource(ctx, e)
		if err != nil || sum == stored {
			b.count(func(p *Progress) { p.PendingBytes -= e.Size })
			return sum, err
		}
	}
	if sum, err := b.copyInTarget(ctx, e); sum != "" || err != nil {
		return sum, err
	}
	sum, err := b.readContent(ctx, e, func(r *contentReader) error {
		r.progress = func(n int64) { b.count(func(p *Progress) { p.PendingBytes -= n }) }
		return b.files.Put(ctx, target.File{Name: e.Location(), Size: e.Size, Modified: e.Modified, Durable: b.held.has(e.contentKey())}, r)
	})
	if err == nil {
		b.count(func(p *Progress) { p.Sent++; p.SentBytes += e.Size })
	}
	return sum, err
}

func (b *bucketRun) hashSource(ctx context.Context, e Entry) (string, error) {
	return b.readContent(ctx, e, func(r *contentReader) error {
		_, err := io.Copy(io.Discard, r)
		return err
	})
}

// readContent calls consume again, with the content from its start, if the cluster fails in between.
func (b *bucketRun) readContent(ctx context.Context, e Entry, consume func(*contentReader) error) (sum string, err error) {
	var consumeErr error
	err = outage.ForCluster(b.Client).Do(ctx, func() error {
		content, err := b.source.open(ctx, e)
		if err != nil {
			return err
		}
		defer content.Close()
		r := &contentReader{content: content, hash: sha256.New()}
		consumeErr = consume(r)
		if read, failed := errors.AsType[readError](consumeErr); failed {
			r.count(-r.done)
			return read.error
		}
		sum = hex.EncodeToString(r.hash.Sum(nil))
		return nil
	})
	switch {
	case errors.Is(err, outage.ErrGaveUp):
		return "", err // The journal resumes the run.
	case err != nil:
		return "", readError{err}
	case consumeErr != nil:
		return "", consumeErr
	}
	return sum, nil
}

type contentReader struct {
	content  io.Reader
	hash     hash.Hash
	done     int64
	progress func(n int64)
}

func (r *contentReader) count(n int64) {
	r.done += n
	if r.progress != nil {
		r.progress(n)
	}
}

// Read marks its errors, so that they can be told from those of the target.
func (r *contentReader) Read(p []byte) (int, error) {
	n, err := r.content.Read(p)
	_, _ = r.hash.Write(p[:n])
	r.count(int64(n))
	if err != nil && err != io.EOF {
		err = readError{err}
	}
	return n, err
}
