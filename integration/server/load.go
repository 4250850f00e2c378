package server

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// loadBucket has the objects of a Load, and loadPause is the pause between two of them.
	loadBucket = "load"
	loadPause  = 50 * time.Millisecond
)

// Load writes objects through S3, and reads earlier ones. It is safe for concurrent use.
type Load struct {
	t    *testing.T
	seed uint64

	mu           sync.Mutex
	next         int
	acknowledged []int
	failures     []error
}

// NewLoad makes the bucket of the load.
func NewLoad(t *testing.T, c *s3test.Client) *Load {
	t.Helper()
	l := &Load{t: t, seed: rand.Uint64()}
	t.Logf("the seed of the objects is %d", l.seed)
	if _, err := send(t.Context(), c, s3test.Request{Method: http.MethodPut, Path: "/" + loadBucket}); err != nil {
		t.Fatal(err)
	}
	return l
}

func send(ctx context.Context, c *s3test.Client, q s3test.Request) ([]byte, error) {
	a, err := c.Do(ctx, q)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", q.Method, q.Path, err)
	}
	if a.Status != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %d %s", q.Method, q.Path, a.Status, a.Body)
	}
	return a.Body, nil
}

// object returns the name and the content of object n. Every fourth is small enough to be inline.
func (l *Load) object(n int) (path string, content []byte) {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], l.seed+uint64(n))
	content = make([]byte, 100+n%4*70_000)
	_, _ = rand.NewChaCha8(seed).Read(content)
	return fmt.Sprintf("/%s/%d", loadBucket, n), content
}

func (l *Load) put(ctx context.Context, c *s3test.Client) error {
	l.mu.Lock()
	l.next++
	n := l.next
	l.mu.Unlock()
	path, content := l.object(n)
	if _, err := send(ctx, c, s3test.Request{Method: http.MethodPut, Path: path, Body: content}); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged = append(l.acknowledged, n)
	return nil
}

func (l *Load) get(ctx context.Context, c *s3test.Client, n int) error {
	path, content := l.object(n)
	got, err := send(ctx, c, s3test.Request{Method: http.MethodGet, Path: path})
	if err == nil && !bytes.Equal(got, content) {
		l.t.Errorf("%s has other bytes than were written", path)
	}
	return err
}

func (l *Load) written() []int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.acknowledged)
}

// Write writes this many objects. Each write must succeed.
func (l *Load) Write(c *s3test.Client, objects int) {
	l.t.Helper()
	for range objects {
		if err := l.put(l.t.Context(), c); err != nil {
			l.t.Fatal(err)
		}
	}
}

// Start writes and reads through c until stop is called. Requests that fail are noted (Failures).
func (l *Load) Start(c *s3test.Client) (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for sleep.For(ctx, loadPause) {
			err := l.put(ctx, c)
			if written := l.written(); err == nil {
				err = l.get(ctx, c, written[rand.N(len(written))])
			}
			if err != nil && ctx.Err() == nil {
				l.mu.Lock()
				l.failures = append(l.failures, err)
				l.mu.Unlock()
			}
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	l.t.Cleanup(stop)
	return stop
}

// AwaitMore waits until so many more objects are acknowledged.
func (l *Load) AwaitMore(objects int) {
	l.t.Helper()
	goal := len(l.written()) + objects
	if !wait.For(func() bool { return len(l.written()) >= goal }) {
		l.t.Fatalf("too few writes were acknowledged; failures: %v", l.Failures())
	}
}

// Failures returns the errors of the requests that Start has sent.
func (l *Load) Failures() []error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.failures)
}

// Verify reads every acknowledged object through c.
func (l *Load) Verify(c *s3test.Client) {
	l.t.Helper()
	for _, n := range l.written() {
		if err := l.get(l.t.Context(), c, n); err != nil {
			l.t.Fatalf("an acknowledged object: %v", err)
		}
	}
}
