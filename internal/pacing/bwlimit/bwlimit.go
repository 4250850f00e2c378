// Package bwlimit enforces the --bwlimit of a command. All transfers of the command share one [Limiter], which makes
// each of them pause until its bytes are due.
package bwlimit

import (
	"cmp"
	"context"
	"io"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// maxCredit bounds the burst: how much idle time a limiter credits to later bytes.
const maxCredit = 100 * time.Millisecond

// Limiter bounds the average throughput of all files of a transfer together. nil sets no limit.
type Limiter struct {
	bytesPerSecond int64

	mu sync.Mutex
	// due is the time by which the rate limit allows all bytes requested so far.
	due time.Time
}

// New returns a bandwidth limiter, or nil (no limit) if bytesPerSecond is 0.
func New(bytesPerSecond int64) *Limiter {
	if bytesPerSecond <= 0 {
		return nil
	}
	return &Limiter{bytesPerSecond: bytesPerSecond, due: time.Now()}
}

// Wait returns when n more bytes may pass.
func (l *Limiter) Wait(ctx context.Context, n int) error {
	if l == nil || n == 0 {
		return nil
	}
	l.mu.Lock()
	if earliest := time.Now().Add(-maxCredit); l.due.Before(earliest) {
		l.due = earliest
	}
	l.due = l.due.Add(time.Duration(n) * time.Second / time.Duration(l.bytesPerSecond))
	pause := time.Until(l.due)
	l.mu.Unlock()
	if pause > 0 && !sleep.For(ctx, pause) {
		return context.Cause(ctx)
	}
	return nil
}

// Writer returns a writer that waits before it writes to w.
func (l *Limiter) Writer(ctx context.Context, w io.Writer) io.Writer {
	if l == nil {
		return w
	}
	return writerFunc(func(p []byte) (int, error) {
		if err := l.Wait(ctx, len(p)); err != nil {
			return 0, err
		}
		return w.Write(p)
	})
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// Reader returns a reader that waits after it has read from r.
func (l *Limiter) Reader(ctx context.Context, r io.Reader) io.Reader {
	if l == nil {
		return r
	}
	return readerFunc(func(p []byte) (int, error) {
		// Short pauses keep a slow stream within the sender's idle timeout.
		n, err := r.Read(p[:min(int64(len(p)), l.bytesPerSecond)])
		return n, cmp.Or(l.Wait(ctx, n), err)
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
