package meta

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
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
	// statuses counts the requests for the status.
	statuses int
	// each, if set, is called with the number of each attempt.
	each func(n int)
	// travel, if set, takes the time of a request and its response.
	travel func(ctx context.Context, toLeader, asksStatus bool)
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
	status, asksStatus := ans.(*pb.ClusterStatus)
	if asksStatus {
		s.statuses++
	}
	silent, leads, hint := slices.Contains(s.silent, addr), addr == s.leader, s.hint
	s.mu.Unlock()
	if s.travel != nil {
		s.travel(ctx, leads, asksStatus)
		silent = silent || ctx.Err() != nil
	}
	switch {
	case silent:
		<-ctx.Done()
		return protocol.Errorf(protocol.UnknownOutcome, "%w", ctx.Err())
	case asksStatus:
		status.AnsweredBy, status.Members = addr, []*pb.MetaMember{{Id: hint, ClientAddress: hint, Leader: hint != ""}}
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

func newServers(t *testing.T, attemptTimeout time.Duration) (*servers, *Group) {
	t.Helper()
	s := &servers{leader: "a", hint: "a"}
	g, err := NewGroup(Config{
		Caller: s, Endpoints: []string{"a", "b", "c"}, AttemptTimeout: attemptTimeout, Pause: func(context.Context, time.Duration) {},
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
		s, g := newServers(t, time.Millisecond)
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
		s, g := newServers(t, time.Millisecond)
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
	tier.Need(t, tier.CI)
	synctest.Test(t, func(t *testing.T) {
		s, g := newServers(t, time.Hour)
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

// TestLongLink: a leader that is only far away is not taken for silent.
func TestLongLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newServers(t, 0)
		roundTrip := time.Second
		s.travel = func(ctx context.Context, toLeader, asksStatus bool) {
			takes := roundTrip
			if toLeader && !asksStatus {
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
		wantAsked("a")
		g.setPreferred("b")
		wantAsked("b", "a")
		if got := g.awaitCheck(); len(got.ids) != 3 {
			t.Errorf("a check of %v hears only from %v", got.took, got.ids)
		}

		roundTrip = time.Millisecond
		wantAsked("a")
		if got := g.awaitCheck().took; got != checkTime {
			t.Errorf("on a link that is short again, a check takes %v", got)
		}
	})
}

// TestAllSilent: all servers are tried in turn, until the time of the request is used up.
func TestAllSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newServers(t, time.Millisecond)
		s.silent = []string{"a", "b", "c"}
		if err := g.testDelete(t.Context()); protocol.KindOf(err) != protocol.UnknownOutcome {
			t.Errorf("nobody answers: %v", err)
		}
		for i, addr := range s.takeAsked()[:30] {
			if addr != []string{"a", "b", "c"}[i%3] {
				t.Errorf("attempt %d went to %s", i, addr)
			}
		}
	})
}
