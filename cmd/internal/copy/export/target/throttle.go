package target

import (
	"context"
	"io"

	"github.com/ashlar/ashlar/internal/pacing/bwlimit"
)

// Throttle limits the throughput of all puts and reads of t together. With 0 it returns t.
func Throttle(t Target, bytesPerSecond int64) Target {
	if bytesPerSecond == 0 {
		return t
	}
	return throttled{t, bwlimit.New(bytesPerSecond)}
}

type throttled struct {
	Target
	limit *bwlimit.Limiter
}

func (t throttled) Put(ctx context.Context, f File, r io.Reader) error {
	return t.Target.Put(ctx, f, t.limit.Reader(ctx, r))
}

func (t throttled) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	file, err := t.Target.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{t.limit.Reader(ctx, file), file}, nil
}
