// Package hung bounds the wait for a disk that does not respond. A system call on such a disk cannot be interrupted, so
// it runs on another goroutine, which the caller may leave behind.
//
// Invariants, by name:
//   - One call at a time. A [Guard] starts no call before the previous one has returned. So a hung disk holds one thread
//     for each Guard, and a late write never overwrites a newer one.
//   - A timeout is no result. After [ErrNoResponse], nothing is known about the disk, and the call may still take effect.
package hung

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// ErrNoResponse means that a call, or an earlier call of the same Guard, has not returned in time.
var ErrNoResponse = errors.New("the disk does not respond")

// Guard runs the calls to one disk. Its zero value is ready, and it is safe for concurrent use.
type Guard struct{ running atomic.Pointer[call] }

// Guards has one Guard for each name, such as a folder. Its zero value is ready, and it is safe for concurrent use.
type Guards struct {
	mu     sync.Mutex
	byName map[string]*Guard
}

// Of returns the Guard of name.
func (g *Guards) Of(name string) *Guard {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.byName == nil {
		g.byName = map[string]*Guard{}
	}
	if g.byName[name] == nil {
		g.byName[name] = new(Guard)
	}
	return g.byName[name]
}

type call struct {
	began time.Time
	done  chan struct{}
}

// Busy returns how long the current call has run; 0 if there is none.
func (g *Guard) Busy() time.Duration {
	if c := g.running.Load(); c != nil {
		return max(time.Since(c.began), 1)
	}
	return 0
}

// Do is Call for a function without a result.
func (g *Guard) Do(limit time.Duration, fn func() error) error {
	_, err := Call(g, limit, func() (struct{}, error) { return struct{}{}, fn() })
	return err
}

// Call returns the result of fn, or ErrNoResponse if fn runs for longer than limit. It fails at once if an earlier call
// has run for that long already. fn must not share variables with its caller.
func Call[T any](g *Guard, limit time.Duration, fn func() (T, error)) (T, error) {
	r := run(g, limit, nil, fn)
	return r.Value, r.Err
}

// Result is what one call has returned.
type Result[T any] struct {
	Value T
	Err   error
}

// Each calls fn with the index of each guard, in parallel. The limit applies only once a call has succeeded: a slow
// disk is waited for while no other one can take its place.
func Each[T any](guards []*Guard, limit time.Duration, fn func(int) (T, error)) []Result[T] {
	results := make([]Result[T], len(guards))
	succeeded := make(chan struct{})
	succeed := sync.OnceFunc(func() { close(succeeded) })
	var all sync.WaitGroup
	for i, g := range guards {
		all.Go(func() {
			results[i] = run(g, limit, succeeded, func() (T, error) { return fn(i) })
			if results[i].Err == nil {
				succeed()
			}
		})
	}
	all.Wait()
	return results
}

func run[T any](g *Guard, limit time.Duration, mayGiveUp <-chan struct{}, fn func() (T, error)) Result[T] {
	own := &call{began: time.Now(), done: make(chan struct{})}
	for !g.running.CompareAndSwap(nil, own) {
		if earlier := g.running.Load(); earlier != nil && !earlier.wait(limit, mayGiveUp) {
			return Result[T]{Err: ErrNoResponse}
		}
		own.began = time.Now()
	}
	var r Result[T]
	go func() {
		r.Value, r.Err = fn()
		g.running.Store(nil)
		close(own.done)
	}()
	if !own.wait(limit, mayGiveUp) {
		return Result[T]{Err: ErrNoResponse}
	}
	return r
}

// wait reports whether the call has returned. Unless mayGiveUp is nil, it waits beyond the limit until that is closed.
func (c *call) wait(limit time.Duration, mayGiveUp <-chan struct{}) bool {
	if mayGiveUp != nil {
		select {
		case <-c.done:
		case <-mayGiveUp:
		}
	}
	timer := time.NewTimer(limit - time.Since(c.began))
	defer timer.Stop()
	select {
	case <-c.done:
	case <-timer.C:
	}
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}
