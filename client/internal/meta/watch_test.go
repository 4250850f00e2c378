package meta

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestSlowLeaderGetsOneAttempt: a second attempt would make the outcome of a refused change unknown.
func TestSlowLeaderGetsOneAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		takes time.Duration
		// stalls says whose status takes as long.
		stalls func(toLeader bool) bool
		before func(*servers, *Group)
	}{
		"its disk is slow":      {takes: 14 * time.Second},
		"its process stalls":    {takes: 4 * time.Second, stalls: func(toLeader bool) bool { return toLeader }},
		"all processes stall":   {takes: 4 * time.Second, stalls: func(bool) bool { return true }},
		"it was silent earlier": {takes: 14 * time.Second, before: func(_ *servers, g *Group) { g.markSilent("a") }},
		"it has an alias": {takes: 4 * time.Second, stalls: func(toLeader bool) bool { return toLeader }, before: func(s *servers, _ *Group) {
			s.hint, s.silent = "alias", []string{"alias"}
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, g := newServers(t, 0)
			s.travel = func(ctx context.Context, toLeader, asksStatus bool) {
				if toLeader && !asksStatus || asksStatus && c.stalls != nil && c.stalls(toLeader) {
					sleep.For(ctx, c.takes)
				}
			}
			if c.before != nil {
				c.before(s, g)
			}
			err := g.testDelete(t.Context())
			if asked := s.takeAsked(); err != nil || slices.Index(asked, "a") != len(asked)-1 {
				t.Errorf("%s: the attempts went to %v: %v", name, asked, err)
			}
		})
	}
}

func TestWhenAnAttemptIsGivenUp(t *testing.T) {
	for name, c := range map[string]struct {
		silent        []string
		hint          string
		wasSilent     bool
		timeout, want time.Duration
	}{
		"another server leads":        {silent: []string{"a"}, hint: "b", want: 2 * time.Second},
		"it lives, but another leads": {hint: "b", want: 2 * time.Second},
		"the others elect":            {silent: []string{"a"}, want: 2 * time.Second},
		"it was silent earlier":       {silent: []string{"a"}, wasSilent: true, want: checkSilentAfter + checkTime},
		"only this client is cut":     {silent: []string{"a"}, hint: "a", want: DefaultAttemptTimeout},
		"nobody responds":             {silent: []string{"a", "b", "c"}, want: DefaultAttemptTimeout},
		"only this request hangs":     {hint: "a", want: defaultLongestAttempt},
		"the caller has set a time":   {hint: "a", timeout: 3 * time.Second, want: 3 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, g := newServers(t, c.timeout)
			s.silent, s.hint = c.silent, c.hint
			s.travel = func(ctx context.Context, _, asksStatus bool) {
				if !asksStatus {
					<-ctx.Done()
				}
			}
			if c.wasSilent {
				g.markSilent("a")
			}
			begun := time.Now()
			err := g.attempt(t.Context(), "a", protocol.PathDelete, &pb.DeleteRequest{}, &pb.DeleteAnswer{})
			if took := time.Since(begun); took != c.want || !g.isSilent("a") {
				t.Errorf("%s: given up after %v, want %v; silent: %v", name, took, c.want, g.isSilent("a"))
			}
			if protocol.KindOf(err) != protocol.UnknownOutcome || !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestFailoverPastFrozenLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newServers(t, 0)
		s.silent = []string{"a"}
		const election = 2900 * time.Millisecond
		time.AfterFunc(election, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.leader, s.hint = "c", "c"
		})
		begun := time.Now()
		var callers sync.WaitGroup
		for range 20 {
			callers.Go(func() {
				if err := g.testDelete(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
		took := time.Since(begun)
		if took > election+2*checkTime {
			t.Errorf("the failover took %v", took)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if most := 3 * int(took/checkTime); s.statuses > most {
			t.Errorf("%d requests for the status, want at most %d", s.statuses, most)
		}
	})
}
