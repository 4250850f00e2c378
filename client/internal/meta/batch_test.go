package meta

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// leader responds to lookups with their own name, alone and in batches.
type leader struct {
	mu             sync.Mutex
	alone, batches int
	// fails, if set, is the error of every batch. If arrived is set, a batch calls it and gets no
	// response; left is closed when the exchange has ended.
	fails   error
	arrived func()
	left    chan struct{}
}

func (l *leader) Call(ctx context.Context, _, path string, req, ans rpc.Message) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if path != protocol.PathBatch {
		l.alone++
		ans.(*pb.LookupAnswer).Inline = []byte(req.(*pb.LookupRequest).GetName())
		return nil
	}
	l.batches++
	if l.arrived != nil {
		l.arrived()
		<-ctx.Done()
		close(l.left)
		return protocol.Errorf(protocol.UnknownOutcome, "%w", ctx.Err())
	}
	if l.fails != nil {
		return l.fails
	}
	for _, body := range req.(*pb.BatchRequest).GetRequests() {
		var q pb.LookupRequest
		if err := q.UnmarshalVT(body); err != nil {
			return err
		}
		response, err := (&pb.LookupAnswer{Inline: []byte(q.GetName())}).MarshalVT()
		if err != nil {
			return err
		}
		o := &pb.BatchOutcome{Answer: response}
		if q.GetName() == "1" {
			o = &pb.BatchOutcome{Kind: uint32(protocol.NotFound), Detail: "no object"}
		}
		ans.(*pb.BatchAnswer).Outcomes = append(ans.(*pb.BatchAnswer).Outcomes, o)
	}
	return nil
}

var lookups = target{addr: "a:1", path: protocol.PathLookup, timeout: time.Hour}

// lookUpTogether makes n lookups at the same moment and returns their errors.
func lookUpTogether(t *testing.T, ctx context.Context, to target, b *batcher, n int, bucket string) []error {
	t.Helper()
	// With an earlier caller that sends nothing, all others gather.
	b.calls.Add(1)
	defer b.calls.Add(-1)
	b.mu.Lock()
	b.lanes[to] = &lane{waiting: []*batched{nil}}
	b.mu.Unlock()
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			var ans pb.LookupAnswer
			name := fmt.Sprint(i)
			errs[i] = b.call(ctx, to, &pb.LookupRequest{Bucket: bucket, Name: name}, &ans)
			if errs[i] == nil && string(ans.GetInline()) != name {
				t.Errorf("lookup %s got the answer of %s", name, ans.GetInline())
			}
		})
	}
	b.sendBatches(to, waitForRequests(b, to, n))
	all.Wait()
	return errs
}

// waitForRequests waits until n requests have gathered, and takes them.
func waitForRequests(b *batcher, to target, n int) []*batched {
	for {
		b.mu.Lock()
		if l := b.lanes[to]; len(l.waiting) == n+1 {
			defer b.mu.Unlock()
			return l.take()[1:]
		}
		b.mu.Unlock()
		time.Sleep(time.Millisecond)
	}
}

func TestBatching(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &leader{}
		b := newBatcher(l)
		for i, err := range lookUpTogether(t, t.Context(), lookups, b, 3, "") {
			if i == 1 && protocol.KindOf(err) != protocol.NotFound || i != 1 && err != nil {
				t.Errorf("lookup %d: %v", i, err)
			}
		}
		l.wantSent(t, "3 lookups", 1, 0)
		lookUpTogether(t, t.Context(), lookups, b, protocol.MaxBatchRequests+2, "")
		l.wantSent(t, "2 more than fit", 2, 0)
		lookUpTogether(t, t.Context(), lookups, b, 3, string(make([]byte, maxBatchBytes/2)))
		l.wantSent(t, "3 large requests", 0, 3)
		if err := b.call(t.Context(), lookups, &pb.LookupRequest{}, &pb.LookupAnswer{}); err != nil {
			t.Error(err)
		}
		l.wantSent(t, "a single lookup", 0, 1)
	})
}

// wantSent checks what was sent since the last call of wantSent.
func (l *leader) wantSent(t *testing.T, what string, batches, alone int) {
	t.Helper()
	if l.batches != batches || l.alone != alone {
		t.Errorf("%s: %d batches, and %d went alone; want %d and %d", what, l.batches, l.alone, batches, alone)
	}
	l.batches, l.alone = 0, 0
}

// TestBatchingIsPrompt: whoever stops waiting returns at once, and the exchange ends with
// the last of them.
func TestBatchingIsPrompt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		l := &leader{arrived: cancel, left: make(chan struct{})}
		for _, err := range lookUpTogether(t, ctx, lookups, newBatcher(l), 3, "") {
			if protocol.KindOf(err) != protocol.UnknownOutcome {
				t.Errorf("after its end: %v", err)
			}
		}
		<-l.left
	})
}

// TestBatchTimesOut: a server that hangs keeps no caller for longer than the timeout.
func TestBatchTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := lookups
		to.timeout = time.Millisecond
		l := &leader{arrived: func() {}, left: make(chan struct{})}
		for _, err := range lookUpTogether(t, t.Context(), to, newBatcher(l), 3, "") {
			if protocol.KindOf(err) != protocol.UnknownOutcome || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("after the timeout: %v", err)
			}
		}
	})
}

// TestLookupsWaitForAnExchange: while enough exchanges are on their way, further lookups gather for the
// next one, but not for long.
func TestLookupsWaitForAnExchange(t *testing.T) {
	to := lookups
	for name, test := range map[string]struct {
		longestWait time.Duration
		ends        bool
	}{"one ends": {time.Hour, true}, "none ends": {time.Millisecond, false}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &leader{}
				b := newBatcher(l)
				b.longestWait = test.longestWait
				b.calls.Add(1)
				b.lanes[to] = &lane{exchanges: maxExchanges}
				var all sync.WaitGroup
				const callers = 5
				for i := range callers {
					all.Go(func() {
						var ans pb.LookupAnswer
						if err := b.call(t.Context(), to, &pb.LookupRequest{Name: fmt.Sprint("n", i)}, &ans); err != nil || string(ans.GetInline()) != fmt.Sprint("n", i) {
							t.Errorf("lookup %d got %q, %v", i, ans.GetInline(), err)
						}
					})
				}
				if test.ends {
					waitForHeld(b, to, callers)
					l.wantSent(t, "before the end of an exchange", 0, 0)
					b.endExchange(to)
				}
				all.Wait()
				if test.ends {
					l.wantSent(t, "after the end of an exchange", 1, 0)
				}
			})
		})
	}
}

// waitForHeld waits until n requests wait for the end of an exchange.
func waitForHeld(b *batcher, to target, n int) {
	for {
		b.mu.Lock()
		l := b.lanes[to]
		held := l.held != nil && len(l.waiting) == n
		b.mu.Unlock()
		if held {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// TestDecodeOwn: a response of a batch means the same as one that came alone, though its content stays where it is.
func TestDecodeOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		content := []byte(strings.Repeat("0123456789", 400))
		for _, want := range []*pb.LookupAnswer{
			{Object: &pb.ObjectInfo{Bucket: "docs", Name: "a", Size: 4000}, Inline: content, FirstOffset: 7, More: true, Version: &pb.Version{Generation: 1, Counter: 9}, Passes: [][]byte{[]byte("pass")}},
			{Inline: content[:1], Version: &pb.Version{Counter: 9}},
			{Object: &pb.ObjectInfo{Name: "no content"}, More: true},
			{},
		} {
			data, err := want.MarshalVT()
			if err != nil {
				t.Fatal(err)
			}
			var got pb.LookupAnswer
			if err := decodeOwn(data, &got); err != nil || !proto.Equal(&got, want) || (got.Inline == nil) != (want.Inline == nil) {
				t.Errorf("got %v, %v; want %v", &got, err, want)
			}
		}
	})
}
