package oidc

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// freshFor is how long a response is cached. A key that the provider has withdrawn can work for this long.
	freshFor = 10 * time.Minute
	// usableFor is how long a response is used while the provider is down.
	usableFor = time.Hour
	// downFor is how long after a failed fetch the stale response is served without waiting for the next fetch.
	downFor = 30 * time.Second
	// retryEvery is the least time from a failed fetch to the next.
	retryEvery = 5 * time.Second
	// doubtEvery is the minimum interval between refreshes that callers force.
	doubtEvery = time.Minute
)

// errPending means that the caller stopped waiting while the request to the OIDC provider is still in flight.
var errPending = errors.New("no response yet")

// cached is a response of a provider. One fetch runs at a time.
type cached[T any] struct {
	now   func() time.Time
	fetch func(context.Context) (T, error)

	mu    sync.Mutex
	value T
	// err is that of the last fetch.
	err                      error
	fetched, failed, doubted time.Time
	running                  chan struct{}
}

// get returns the provider's cached response, refreshing it if it is stale. isNew is true if get waited for a fetch.
func (c *cached[T]) get(ctx context.Context) (value T, isNew bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.startIfStale() {
		if isNew = !c.isWithin(c.failed, downFor) || !c.isWithin(c.fetched, usableFor); isNew {
			err = c.wait(ctx)
		}
	}
	if c.isWithin(c.fetched, usableFor) && !errors.Is(err, errPending) {
		return c.value, isNew, nil
	}
	return value, false, err
}

// prefetch warms the cache for a caller that will soon need the response.
func (c *cached[T]) prefetch() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startIfStale()
}

func (c *cached[T]) startIfStale() (isStale bool) {
	if isStale = !c.isWithin(c.fetched, freshFor); isStale && !c.isWithin(c.failed, retryEvery) {
		c.start()
	}
	return isStale
}

// doubt refreshes a cached response that lacks something the caller needs, unless it was refreshed recently.
func (c *cached[T]) doubt(ctx context.Context) (T, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isWithin(c.doubted, doubtEvery) {
		c.doubted = c.now()
		c.start()
	}
	err := c.wait(ctx)
	return c.value, err
}

func (c *cached[T]) isWithin(since time.Time, limit time.Duration) bool {
	return !since.IsZero() && c.now().Sub(since).Abs() < limit
}

// start begins a fetch, unless one is running. The fetch ignores the caller's context, because other callers wait for
// it too.
func (c *cached[T]) start() {
	if c.running != nil {
		return
	}
	c.running = make(chan struct{})
	go func() {
		value, err := c.fetch(context.Background())
		c.mu.Lock()
		defer c.mu.Unlock()
		switch c.err = err; {
		case err == nil:
			c.value, c.fetched, c.failed = value, c.now(), time.Time{}
		case isPermanent(err): // the provider has withdrawn its former response
			c.value, c.fetched, c.failed = *new(T), time.Time{}, c.now()
		default:
			c.failed = c.now()
		}
		close(c.running)
		c.running = nil
	}()
}

// wait returns the error of the fetch that runs, or else of the last one. It releases mu meanwhile.
func (c *cached[T]) wait(ctx context.Context) error {
	if running := c.running; running != nil {
		c.mu.Unlock()
		select {
		case <-running:
			c.mu.Lock()
		case <-ctx.Done():
			c.mu.Lock()
			return errPending
		}
	}
	return c.err
}
