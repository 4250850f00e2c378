package ratelimit

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const key, otherKey, owner = "key/a", "key/b", "owner/web"

// world is a limiter and the list that it polls. A nil list stands for an outage.
type world struct {
	*Limiter
	t    *testing.T
	list atomic.Pointer[pb.RateLimitsAnswer]
}

func newWorld(t *testing.T, limits ...*pb.RateLimit) *world {
	w := &world{t: t}
	w.set(limits...)
	w.Limiter = New(Config{
		MaxRequests: 400, MaxMemory: 1000, Logger: slog.New(slog.DiscardHandler),
		Fetch: func(context.Context, *pb.Version) (*pb.RateLimitsAnswer, error) {
			if list := w.list.Load(); list != nil {
				return list, nil
			}
			return nil, protocol.Errorf(protocol.Unavailable, "no metaserver responds")
		},
	})
	t.Cleanup(func() {
		if left := w.running.Used() + w.waiting.Used() + w.memory.Used(); left != 0 {
			t.Errorf("%d slots or units of memory are not released", left)
		}
	})
	return w
}

func (w *world) set(limits ...*pb.RateLimit) { w.list.Store(&pb.RateLimitsAnswer{Limits: limits}) }

func requests(subject string, n uint64) *pb.RateLimit {
	return &pb.RateLimit{Subject: subject, RequestsPerSecond: n}
}

func bandwidth(subject string, n uint64) *pb.RateLimit {
	return &pb.RateLimit{Subject: subject, BytesPerSecond: n}
}

func (w *world) begin(memory int64, subjects ...string) (r *Request, err error) {
	r = &Request{}
	w.t.Cleanup(r.End)
	if r.Begin(w.t.Context(), w.Limiter, func() []string { return subjects }, memory) {
		err = r.Admit()
	}
	return r, err
}

// flood sends requests without backoff for ten seconds.
func (w *world) flood(subjects ...string) (admitted, refused int64) {
	var yes, no atomic.Int64
	var clients sync.WaitGroup
	for range 50 {
		clients.Go(func() {
			for end := time.Now().Add(10 * time.Second); time.Now().Before(end) && yes.Load()+no.Load() < 5000; {
				begun := time.Now()
				r, err := w.begin(1, subjects...)
				switch r.End(); {
				case time.Since(begun) > maxWait:
					w.t.Errorf("a request has waited for %v", time.Since(begun))
				case err == nil:
					yes.Add(1)
				case errors.Is(err, ErrExceeded) && protocol.KindOf(err) == protocol.Busy:
					no.Add(1)
				}
			}
		})
	}
	clients.Wait()
	return yes.Load(), no.Load()
}

// download returns the bytes that r sends in d, or up to 1 GiB.
func (w *world) download(r *Request, d time.Duration) (sent int64) {
	for end := time.Now().Add(d); time.Now().Before(end) && sent < 1<<30; synctest.Wait() {
		n, _ := r.AwaitChunk(1 << 20)
		sent += int64(n)
	}
	return sent
}

func (w *world) expect(what string, got, least, most int64) {
	w.t.Helper()
	if got < least || got > most {
		w.t.Errorf("%s: %d, not %d to %d", what, got, least, most)
	}
}

func TestRefusalsTakeNoTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, requests(key, 10), requests(owner, 30))
		var others sync.WaitGroup
		others.Go(func() {
			admitted, refused := w.flood(key, owner)
			w.expect("admitted requests", admitted, 100, 120)
			w.expect("refusals", refused, 300, 500)
		})
		others.Go(func() {
			admitted, _ := w.flood(AnonymousSubject("web"))
			w.expect("anonymous requests", admitted, 300, 360)
		})
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			begun := time.Now()
			r, err := w.begin(1, otherKey, owner)
			if r.End(); err != nil || time.Since(begun) > 0 {
				t.Errorf("another key of the owner has waited for %v: %v", time.Since(begun), err)
			}
		}
		others.Wait()
	})
}

func TestTransfersShareBandwidthAndKeepMoving(t *testing.T) {
	for _, perSecond := range []int64{1 << 10, 100 << 10, 50 << 20} {
		synctest.Test(t, func(t *testing.T) {
			w, begun := newWorld(t, bandwidth(owner, uint64(perSecond)), bandwidth(key, math.MaxUint64)), time.Now()
			var transfers sync.WaitGroup
			for range minConcurrency {
				r, _ := w.begin(1, key, owner, owner)
				transfers.Go(func() {
					for left := int(perSecond); left > 0; {
						last := time.Now()
						n, err := r.AwaitChunk(left)
						if left -= n; err != nil || time.Since(last) > 3*maxTurnSeconds*time.Second {
							t.Errorf("at %d B/s, a transfer was silent for %v: %v", perSecond, time.Since(last), err)
						}
					}
				})
			}
			transfers.Wait()
			w.expect("seconds", int64(time.Since(begun).Seconds()), minConcurrency-2, minConcurrency)
			if _, err := w.begin(1, owner); (err != nil) != (perSecond == 1<<10) {
				t.Errorf("one more transfer at %d B/s: %v", perSecond, err)
			}
		})
	}
}

func TestChangesReachRunningTransfers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		r, _ := w.begin(1, key)
		for _, perSecond := range []int64{1000, 50_000, 100} {
			w.set(bandwidth(key, uint64(perSecond)))
			time.Sleep(refreshInterval)
			w.download(r, time.Second)
			w.expect("bytes", w.download(r, 10*time.Second), 9*perSecond, 11*perSecond)
		}
		w.list.Store(nil)
		w.expect("bytes during an outage", w.download(r, time.Minute), 5900, 6100)
		w.set()
		w.expect("bytes without a limit", w.download(r, 3*time.Second), 1<<30, 2<<30)
	})
}

func TestLimitedSendersLeaveCapacity(t *testing.T) {
	for memory, most := range map[int64]int64{1: 150, 100: 8, 5000: 3} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, bandwidth(key, 1<<20), bandwidth(owner, 1<<20))
			for range 200 {
				_, _ = w.begin(memory, owner, key)
			}
			w.expect("requests in progress", w.running.Used(), 1, most)
			if _, err := w.begin(1, owner, otherKey); err != nil {
				t.Errorf("another limited key: %v", err)
			}
			if r, err := w.begin(1000, otherKey); err != nil || r.Grow(2000) != nil || r.Borrow(2000) == nil {
				t.Errorf("a sender without a limit lacks memory: %v", err)
			}
		})
	}
}

func TestLaterMemoryCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, bandwidth(key, 1<<20))
		var err error
		for i := 0; i < 10 && err == nil; i++ {
			r, _ := w.begin(1, key)
			if err = r.Grow(240); r.Borrow(400) != nil {
				t.Error("optional memory has taken more than half")
			}
		}
		if !errors.Is(err, ErrExceeded) || !strings.Contains(err.Error(), `the key "a"`) {
			t.Error(err)
		}
	})
}

func TestUploadEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, bandwidth(key, 1000))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		var r Request
		defer r.End()
		if !r.Begin(ctx, w.Limiter, func() []string { return []string{key} }, 1) || r.Admit() != nil {
			t.Fatal("the request is not limited, or refused")
		}
		n, err := io.Copy(io.Discard, r.Reader(bytes.NewReader(make([]byte, 1<<20))))
		if w.expect("bytes", n, 5500, 6500); protocol.KindOf(err) != protocol.Canceled {
			t.Error(err)
		}
	})
}

func TestOneRequestCountsAsMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, begun := newWorld(t, requests(key, 10)), time.Now()
		r, err := w.begin(1, key)
		for i := 0; i < 100 && err == nil; i++ {
			err = r.AwaitRequest()
		}
		w.expect("seconds", int64(time.Since(begun).Seconds()), 9, 9)
	})
}

func TestNoAllocationsWithoutLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, r := newWorld(t), &Request{}
		w.expect("allocations", int64(testing.AllocsPerRun(100, func() {
			*r = Request{}
			r.Begin(t.Context(), w.Limiter, nil, 1)
			_, _ = r.AwaitChunk(1 << 20)
			r.End()
		})), 0, 0)
	})
}

func TestCanceledTransfersLeaveNoDebt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, bandwidth(owner, 1<<20))
		patient, _ := w.begin(1, owner)
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		for range 1000 {
			r, _ := w.begin(1, owner)
			r.ctx = gone
			_, _ = r.AwaitChunk(1 << 20)
			r.End()
		}
		w.expect("bytes in ten seconds", w.download(patient, 10*time.Second), 9<<20, 11<<20)
	})
}

func TestSlowKeyLeavesCapacityToItsOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, bandwidth(key, 1<<20), bandwidth(owner, 1<<30))
		for range 100 {
			_, _ = w.begin(10, owner, key) // in the order of the metaservers
		}
		if _, err := w.begin(10, owner, otherKey); err != nil {
			t.Error(err)
		}
	})
}
