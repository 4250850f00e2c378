package meta

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// servers is a Caller with fake metaservers: silent ones let every attempt time out, the
// leader responds, and the others name the leader that they know.
type servers struct {
	mu     sync.Mutex
	leader string
	silent []string
	hint   string
	asked  []string
	calls  []*pb.Call
	// each, if set, is called with the number of each attempt.
	each func(n int)
	// travel, if set, takes the time of a request and its response.
	travel func(ctx context.Context, toLeader bool)
}

func (s *servers) Call(ctx context.Context, addr, path string, req, ans rpc.Message) error {
	s.mu.Lock()
	if path == protocol.PathDelete {
		s.asked = append(s.asked, addr)
		s.calls = append(s.calls, req.(*pb.DeleteRequest).GetCall())
		if s.each != nil {
			s.each(len(s.asked))
		}
	}
	silent, leads, hint := slices.Contains(s.silent, addr), addr == s.leader, s.hint
	s.mu.Unlock()
	if s.travel != nil {
		s.travel(ctx, leads)
		silent = silent || ctx.Err() != nil
	}
	switch {
	case silent:
		<-ctx.Done()
		return protocol.Errorf(protocol.UnknownOutcome, "%w", ctx.Err())
	case !leads:
		return &protocol.Error{Kind: protocol.NotLeader, Detail: "a follower", Leader: hint}
	}
	if open, is := ans.(*pb.SessionOpenAnswer); is {
		open.Session = req.(*pb.SessionOpenRequest).GetSession()
	}
	return nil
}

func (s *servers) takeAsked() (asked []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	asked, s.asked, s.calls = s.asked, nil, nil
	return asked
}

func newServers(t *testing.T) (*servers, *Group) {
	t.Helper()
	s := &servers{leader: "a", hint: "a"}
	g, err := NewGroup(Config{
		Caller: s, Endpoints: []string{"a", "b", "c"}, AttemptTimeout: time.Millisecond, Pause: func(context.Context, time.Duration) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close(context.Background()) })
	if err := g.testDelete(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.takeAsked()
	return s, g
}

// TestSilentLeader: a leader that lets an attempt time out is tried again only after the
// servers that respond, even if they name it. The next request does not start with it.
func TestSilentLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newServers(t)
		s.silent = []string{"a"}
		s.each = func(n int) {
			if n == 5 {
				s.leader, s.hint = "c", "c"
			}
		}
		if err := g.testDelete(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, c := range s.calls {
			if !slices.Equal(c.GetSession(), s.calls[0].GetSession()) || c.GetSequence() != s.calls[0].GetSequence() {
				t.Errorf("one change was sent as %v and %v", s.calls[0], c)
			}
		}
		if got, want := s.takeAsked(), []string{"a", "b", "c", "b", "c"}; !slices.Equal(got, want) {
			t.Errorf("asked %v, want %v", got, want)
		}
		s.each, s.leader, s.hint = nil, "b", "b"
		g.setPreferred("a")
		if err := g.testDelete(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := s.takeAsked(); got[0] != "b" || len(got) != 1 {
			t.Errorf("with a silent one preferred, asked %v", got)
		}
	})
}

// TestSilentLeaderSpeaksAgain: a leader that was only slow is tried again when no other
// server can help, and is the first choice after it has responded.
func TestSilentLeaderSpeaksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newServers(t)
		g.markSilent("a")
		for _, want := range [][]string{{"b", "c", "a"}, {"a"}} {
			if err := g.testDelete(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := s.takeAsked(); !slices.Equal(got, want) {
				t.Errorf("asked %v, want %v", got, want)
			}
		}
	})
}

// TestCancelIsNotSilence: a canceled attempt says nothing about the server.
func TestCancelIsNotSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newServers(t)
		g.cfg.AttemptTimeout = time.Hour
		ctx, cancel := context.WithCancel(t.Context())
		s.silent = []string{"a"}
		s.each = func(int) { cancel() }
		if err := g.testDelete(ctx); protocol.KindOf(err) != protocol.UnknownOutcome {
			t.Errorf("canceled under way: %v", err)
		}
		if g.isSilent("a") {
			t.Error("the server counts as silent")
		}
	})
}

// TestFirstAttempt: it ends early only if another server could respond instead.
func TestFirstAttempt(t *testing.T) {
	g, err := NewGroup(Config{Caller: &servers{}, Endpoints: []string{"a"}, AttemptTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close(t.Context())
	if got := g.newWalk().timeout(0); got != time.Minute {
		t.Errorf("with one endpoint, it may take %v", got)
	}
	g.AddEndpoints([]string{"b"})
	if got := g.newWalk().timeout(0); got != firstTimeout {
		t.Errorf("with two endpoints, it may take %v", got)
	}
}

// TestLongLink: a leader that is only far away is taken for silent once, and not in each request.
func TestLongLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newServers(t)
		g.cfg.AttemptTimeout = DefaultAttemptTimeout
		roundTrip := time.Second
		s.travel = func(ctx context.Context, toLeader bool) {
			takes := roundTrip
			if toLeader {
				takes *= 3
			}
			sleep.For(ctx, takes)
		}
		wantAsked := func(want ...string) {
			t.Helper()
			if err := g.testDelete(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := s.takeAsked(); !slices.Equal(got, want) {
				t.Errorf("with a round trip of %v, the attempts went to %v, want %v", roundTrip, got, want)
			}
		}
		wantAsked("a", "b", "c", "b", "c", "a")
		wantAsked("a")
		wantAsked("a")

		roundTrip = time.Millisecond
		wantAsked("a")
		if got := g.newWalk().timeout(0); got != firstTimeout {
			t.Errorf("on a link that is short again, the first attempt may take %v", got)
		}
	})
}

// TestAllSilent: all servers are tried in turn, each time with a longer limit, until the
// time of the request is used up.
func TestAllSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newServers(t)
		s.silent = []string{"a", "b", "c"}
		if err := g.testDelete(t.Context()); protocol.KindOf(err) != protocol.UnknownOutcome {
			t.Errorf("nobody answers: %v", err)
		}
		for i, addr := range s.takeAsked()[:30] {
			if addr != []string{"a", "b", "c"}[i%3] {
				t.Errorf("attempt %d went to %s", i, addr)
			}
		}
		g.cfg.AttemptTimeout = 3 * probeTimeout
		w := g.newWalk()
		for _, want := range []time.Duration{probeTimeout, 2 * probeTimeout, 3 * probeTimeout} {
			if got := w.timeout(1); got != want {
				t.Errorf("an attempt may take %v, want %v", got, want)
			}
		}
	})
}
