package inflight

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
)

// line starts transfers one after the other, and records which have begun.
type line struct {
	*Gate
	t     *testing.T
	mu    sync.Mutex
	begun []int64
}

func (l *line) start(ctx context.Context, sizes ...int64) {
	for _, size := range sizes {
		go func() {
			if l.Acquire(ctx, size) {
				l.mu.Lock()
				defer l.mu.Unlock()
				l.begun = append(l.begun, size)
			}
		}()
		synctest.Wait()
	}
}

func (l *line) expect(when string, sizes ...int64) {
	l.t.Helper()
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	slices.Sort(l.begun)
	if !slices.Equal(l.begun, sizes) {
		l.t.Fatalf("%s: %v have begun, want %v", when, l.begun, sizes)
	}
	l.begun = nil
}

func TestNobodyStarves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &line{Gate: New(Config{Limit: 80, Small: 5}), t: t}
		l.start(t.Context(), 79, 80, 5, 4, 3)
		l.expect("small transfers pass within their allowance", 4, 5, 79)
		l.Release(4)
		l.expect("the allowance has space again", 3)
		l.start(t.Context(), 5, 30)
		l.Release(79)
		l.expect("the allowance takes nothing from a large transfer", 80)
		l.Release(80)
		l.expect("a small transfer beyond the allowance has its turn", 5, 30)
	})
}

func TestLimitChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &line{Gate: New(Config{Limit: 10}), t: t}
		ctx, cancel := context.WithCancel(t.Context())
		l.start(t.Context(), 20)
		l.start(ctx, 50)
		l.start(t.Context(), 6, 7)
		l.expect("a transfer above the limit runs alone", 20)
		l.SetLimit(30)
		l.expect("the oldest transfer does not fit")
		cancel()
		l.expect("the oldest transfer was canceled", 6)
		l.Shrink(20, 17)
		l.expect("a transfer has shrunk", 7)
		if l.Held() != 30 {
			t.Errorf("%d bytes are in flight, want 30", l.Held())
		}
	})
}

func TestSoftLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &line{Gate: New(Config{Limit: 10, Soft: true}), t: t}
		l.start(t.Context(), 9, 8, 1)
		l.expect("the last transfer may exceed the limit", 8, 9)
	})
}
