package resolve

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// world is a resolver and a network, in fake time.
type world struct {
	*cache
	t       *testing.T
	answer  atomic.Pointer[answer]
	lookups atomic.Int32
}

type answer struct {
	takes time.Duration
	hosts []string
}

type connection struct {
	net.Conn
	to string
}

const dialTimeout = 3 * time.Second

func newWorld(t *testing.T) *world {
	w := &world{t: t}
	w.cache = newCache(w.respond, connect)
	t.Cleanup(func() { time.Sleep(lookupTimeout) })
	return w
}

func (w *world) setAnswer(takes time.Duration, hosts ...string) {
	w.answer.Store(&answer{takes, hosts})
}

func (w *world) respond(ctx context.Context, host string) ([]string, error) {
	w.lookups.Add(1)
	a := w.answer.Load()
	select {
	case <-ctx.Done():
		return nil, &net.DNSError{Name: host, IsTimeout: true}
	case <-time.After(a.takes):
	}
	if a.hosts == nil {
		return nil, &net.DNSError{Name: host, IsNotFound: true}
	}
	return a.hosts, nil
}

func connect(ctx context.Context, _, address string) (net.Conn, error) {
	switch address {
	case "drops:1":
		<-ctx.Done()
		return nil, ctx.Err()
	case "refuses:1":
		return nil, syscall.ECONNREFUSED
	}
	return connection{to: address}, nil
}

func (w *world) dialName() (net.Conn, error) {
	ctx, cancel := context.WithTimeout(w.t.Context(), dialTimeout)
	defer cancel()
	return w.dial(ctx, "name:1")
}

func (w *world) expect(host string, takes time.Duration) {
	w.t.Helper()
	began := time.Now()
	if c, err := w.dialName(); err != nil || c.(connection).to != host+":1" || time.Since(began) != takes {
		w.t.Fatalf("got %v, %v after %v; want %s after %v", c, err, time.Since(began), host, takes)
	}
}

func TestLastAnswerServesWhileDNSIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.setAnswer(0, "old")
		w.expect("old", 0)
		w.setAnswer(0)
		w.expect("old", 0)
		w.setAnswer(time.Hour)
		for range 3 {
			w.expect("old", answerWait)
			w.expect("old", 0)
			time.Sleep(24 * time.Hour)
		}
		w.setAnswer(time.Millisecond, "new")
		w.expect("new", time.Millisecond)
	})
}

// If the first of two resolvers is away, each answer takes longer than a dial may.
func TestSlowAnswersAreFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		const takes = 5 * time.Second
		w.setAnswer(takes, "old")
		if _, err := w.dialName(); !errors.As(err, new(*net.DNSError)) {
			t.Fatalf("without any answer: %v", err)
		}
		w.expect("old", takes-dialTimeout)
		w.setAnswer(takes, "new")
		w.expect("old", answerWait)
		time.Sleep(takes)
		w.expect("new", answerWait)
	})
}

func TestEveryAddressIsTried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.setAnswer(0, "refuses", "drops", "works")
		w.expect("works", nextAddressAfter)
		w.setAnswer(0, "refuses", "drops")
		if _, err := w.dialName(); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatal(err)
		}
	})
}

func TestRemember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.setAnswer(0, "old")
		for _, address := range []string{"name:2", "name:3", "127.0.0.1:1", "[::1]:1", "localhost:1", ""} {
			w.remember(t.Context(), address)
		}
		if n := w.lookups.Load(); n != 1 {
			t.Errorf("%d lookups for one name", n)
		}
		w.setAnswer(time.Millisecond)
		w.expect("old", time.Millisecond)
		for i := range maxNames {
			w.remember(t.Context(), fmt.Sprint("name", i, ":1"))
		}
		if len(w.latest) != maxNames || w.latest["name"] != nil {
			t.Errorf("%d names are kept, and the oldest is %v", len(w.latest), w.latest["name"])
		}
	})
}
