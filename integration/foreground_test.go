//go:build scenarios

package integration_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/wait"
)

const (
	// foregroundPut is the size of the objects that a foreground puts.
	foregroundPut = 256 << 10
	// foregroundAtOnce limits how many operations run at the same time. If more are due,
	// they wait, and their latency includes this time.
	foregroundAtOnce = 32
)

// foreground puts new objects and gets old ones at a steady rate. The latency of an
// operation is counted from the moment when it was due. So a slow operation that delays
// others also raises their latencies.
type foreground struct {
	t     *testing.T
	ctx   context.Context
	sdk   *client.Client
	label string
	stop  context.CancelFunc
	group sync.WaitGroup
	set   objectSet
	base  []byte

	mu   sync.Mutex
	took latencies
}

// latencies are the latencies of puts and gets.
type latencies struct{ puts, gets []time.Duration }

// due is an operation and the time when it should start.
type due struct {
	at     time.Time
	number int
}

// objectSet describes objects whose names are a prefix and a number.
type objectSet struct {
	prefix      string
	count, size int
}

// startForeground starts a foreground that reads the objects of the bed.
func (b *bed) startForeground(label string) *foreground {
	return b.startLoad(label, foregroundPut, objectSet{"set/", len(b.contents), reportBlock})
}

// startLoad starts a foreground that puts objects of putSize, and reads those of set.
func (b *bed) startLoad(label string, putSize int, set objectSet) *foreground {
	random := rand.New(rand.NewPCG(b.seed, uint64(len(label))))
	f := &foreground{t: b.t, ctx: b.ctx, sdk: b.sdk, label: label, set: set, base: randomBytes(random, putSize)}
	running, stop := context.WithCancel(b.ctx)
	f.stop = stop
	puts, gets := make(chan due), make(chan due)
	for range foregroundAtOnce / 2 {
		f.group.Go(func() { f.runOperations(puts, f.put, &f.took.puts) })
		f.group.Go(func() { f.runOperations(gets, f.get, &f.took.gets) })
	}
	for _, operations := range []chan due{puts, gets} {
		f.group.Go(func() { scheduleOperations(running, operations) })
	}
	b.t.Cleanup(f.finish)
	return f
}

// scheduleOperations sends operations at a steady rate until running ends.
func scheduleOperations(running context.Context, operations chan<- due) {
	defer close(operations)
	interval := time.Second / time.Duration(*rebuildRate)
	begun := time.Now()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for n := 0; ; n++ {
		at := begun.Add(time.Duration(n) * interval)
		timer.Reset(time.Until(at))
		select {
		case <-running.Done():
			return
		case <-timer.C:
		}
		select {
		case <-running.Done():
			return
		case operations <- due{at, n}:
		}
	}
}

func (f *foreground) runOperations(operations <-chan due, do func(context.Context, int) error, took *[]time.Duration) {
	for op := range operations {
		if err := do(f.ctx, op.number); err != nil {
			f.t.Errorf("the foreground %s: %v", f.label, err)
		}
		d := time.Since(op.at)
		f.mu.Lock()
		*took = append(*took, d)
		f.mu.Unlock()
	}
}

// put stores a new object. Its number is part of its bytes, so no two objects are the
// same.
func (f *foreground) put(ctx context.Context, number int) error {
	name := fmt.Sprint(f.label, "/", number)
	content := slices.Clone(f.base)
	copy(content, name)
	_, err := f.sdk.Put(ctx, "report", name, bytes.NewReader(content))
	return err
}

// get reads one object of the bed. The order visits all of them.
func (f *foreground) get(ctx context.Context, number int) error {
	const stride = 7919 // a prime, so that every object is visited
	r, err := f.sdk.Get(ctx, "report", fmt.Sprint(f.set.prefix, number*stride%f.set.count))
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	n, err := io.Copy(io.Discard, r)
	if err == nil && n != int64(f.set.size) {
		err = fmt.Errorf("%d of %d bytes", n, f.set.size)
	}
	return err
}

// awaitMore waits until n more puts and gets have ended.
func (f *foreground) awaitMore(n int) {
	f.t.Helper()
	wait.Within(f.t, f.ctx, "the foreground to go on", func() bool { return f.hasDone(n) })
}

// hasDone reports whether n puts and n gets have ended.
func (f *foreground) hasDone(n int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.took.puts) >= n && len(f.took.gets) >= n
}

// finish stops the foreground. Operations that have begun still end.
func (f *foreground) finish() {
	f.stop()
	f.group.Wait()
}

// sortedLatencies returns the sorted latencies of a foreground that has ended.
func (f *foreground) sortedLatencies() latencies {
	slices.Sort(f.took.puts)
	slices.Sort(f.took.gets)
	return f.took
}

// quantile returns the q-quantile of sorted durations.
func quantile(sorted []time.Duration, q float64) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[min(len(sorted)-1, int(q*float64(len(sorted))))]
}
