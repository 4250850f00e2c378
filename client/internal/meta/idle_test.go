package meta

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// quietTest is a script and its group. Before the group closes a session, it waits for a
// quiet moment: a pause without uploads. The test decides when that pause is over.
type quietTest struct {
	*script
	g *Group
	// begins receives from a group that starts to wait for a quiet moment; passes ends
	// the wait.
	begins, passes chan struct{}
}

func newQuietTest(t *testing.T) *quietTest {
	t.Helper()
	m := &quietTest{script: &script{t: t}, begins: make(chan struct{}), passes: make(chan struct{})}
	m.always = func(string, rpc.Message) error { return nil }
	g, err := NewGroup(Config{
		Caller: m.script, Endpoints: []string{"a"}, Pause: func(context.Context, time.Duration) {},
		Quiet: func(ctx context.Context) {
			for _, c := range []chan struct{}{m.begins, m.passes} {
				select {
				case c <- struct{}{}:
				case <-ctx.Done():
					return
				}
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	m.g = g
	return m
}

func (m *quietTest) sendChange(pinned *Session, path string) {
	m.t.Helper()
	build := func(c *pb.Call) rpc.Message { return &pb.DeleteRequest{Call: c} }
	if err := m.g.Mutate(m.t.Context(), pinned, path, build, &pb.DeleteAnswer{}); err != nil {
		m.t.Fatal(err)
	}
}

// closeAndListSessions closes the group. It returns the sessions that were closed before
// the call, and those that the call closed.
func (m *quietTest) closeAndListSessions() (before, after []string) {
	m.t.Helper()
	m.mu.Lock()
	before = slices.Clone(m.closed)
	m.mu.Unlock()
	if err := m.g.Close(m.t.Context()); err != nil {
		m.t.Error(err)
	}
	return before, m.closed[len(before):]
}

// TestIdleSessionOwesNothing: the last request of a session reported an upload, which
// then ended without a further request. After a quiet moment the session is closed, and
// the next change opens another.
func TestIdleSessionOwesNothing(t *testing.T) {
	m := newQuietTest(t)
	end := m.g.BeginUpload()
	m.sendChange(nil, protocol.PathDelete)
	end()
	<-m.begins
	<-m.passes
	wait.Until(t, "no session is being closed", func() bool { return !m.isClosingIdle() })
	m.sendChange(nil, protocol.PathDelete)
	if before, after := m.closeAndListSessions(); !slices.Equal(before, []string{"session-1"}) || !slices.Equal(after, []string{"session-2"}) {
		t.Errorf("closed while open: %v, at the end: %v", before, after)
	}
}

// TestIdleSessionDuringAnOutage: no metaserver responds for a while when an idle session is closed. It is closed anyway,
// because it would delay the deletion of old records until it expires.
func TestIdleSessionDuringAnOutage(t *testing.T) {
	m := newQuietTest(t)
	var asked atomic.Int32
	script := m.g.cfg.Caller
	m.g.cfg.Caller = callerFunc(func(ctx context.Context, addr, path string, req, ans rpc.Message) error {
		if path == protocol.PathSessionClose && asked.Add(1) < 200 {
			return protocol.Errorf(protocol.Unavailable, "no leader")
		}
		return script.Call(ctx, addr, path, req, ans)
	})
	end := m.g.BeginUpload()
	m.sendChange(nil, protocol.PathDelete)
	end()
	<-m.begins
	<-m.passes
	wait.Until(t, "no session is being closed", func() bool { return !m.isClosingIdle() })
	if before, _ := m.closeAndListSessions(); !slices.Equal(before, []string{"session-1"}) {
		t.Errorf("closed %v after %d requests", before, asked.Load())
	}
}

// TestNoWordIsOwed: if the last request reported no upload, no session is closed.
func TestNoWordIsOwed(t *testing.T) {
	m := newQuietTest(t)
	end := m.g.BeginUpload()
	m.sendChange(nil, protocol.PathDelete)
	m.sendChange(nil, protocol.PathCommit)
	end()
	if m.isClosingIdle() {
		t.Error("a moment is waited for")
	}
	if before, after := m.closeAndListSessions(); len(before) != 0 || len(after) != 1 {
		t.Errorf("closed while open: %v, at the end: %v", before, after)
	}
}

// TestMomentIsNotQuiet: an upload during the quiet moment keeps all sessions open, also
// the one that it has pinned.
func TestMomentIsNotQuiet(t *testing.T) {
	m := newQuietTest(t)
	end := m.g.BeginUpload()
	m.sendChange(nil, protocol.PathDelete)
	end()
	<-m.begins
	end = m.g.BeginUpload()
	pinned, err := m.g.PinSession(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	<-m.passes
	wait.Until(t, "no session is being closed", func() bool { return !m.isClosingIdle() })
	m.sendChange(pinned, protocol.PathDelete)
	end()
	<-m.begins
	m.g.BeginUpload()()
	<-m.passes
	// There was an upload during the last quiet moment, so the group waits for another
	// quiet moment.
	<-m.begins
	m.sendChange(pinned, protocol.PathDelete)
	if before, _ := m.closeAndListSessions(); len(before) != 0 {
		t.Errorf("closed while in use: %v", before)
	}
}

// TestRequestsUnderWayKeepTheSession: a request without a response may be sent again, so
// its session stays open.
func TestRequestsUnderWayKeepTheSession(t *testing.T) {
	m := newQuietTest(t)
	asked, response := make(chan struct{}), make(chan struct{})
	script := m.g.cfg.Caller
	m.g.cfg.Caller = callerFunc(func(ctx context.Context, addr, path string, req, ans rpc.Message) error {
		if path == protocol.PathBucketSet {
			asked <- struct{}{}
			<-response
		}
		return script.Call(ctx, addr, path, req, ans)
	})
	end := m.g.BeginUpload()
	var wg sync.WaitGroup
	wg.Go(func() { m.sendChange(nil, protocol.PathBucketSet) })
	<-asked
	end()
	<-m.begins
	<-m.passes
	<-m.begins
	m.mu.Lock()
	if len(m.closed) != 0 {
		t.Errorf("closed with a request under way: %v", m.closed)
	}
	m.mu.Unlock()
	close(response)
	wg.Wait()
	<-m.passes
	wait.Until(t, "no session is being closed", func() bool { return !m.isClosingIdle() })
	if before, _ := m.closeAndListSessions(); !slices.Equal(before, []string{"session-1"}) {
		t.Errorf("closed: %v", before)
	}
}

func (m *quietTest) isClosingIdle() bool {
	m.g.mu.Lock()
	defer m.g.mu.Unlock()
	return m.g.closingIdle
}

// TestOneSessionForAllRetries: all attempts to open a session use the same id until one
// is served, whichever changes make them.
func TestOneSessionForAllRetries(t *testing.T) {
	s, g := newScript(t)
	s.always = func(string, rpc.Message) error { return nil }
	opened := map[string]int{}
	lose := true
	g.cfg.Caller = callerFunc(func(ctx context.Context, addr, path string, req, ans rpc.Message) error {
		if path != protocol.PathSessionOpen {
			return s.Call(ctx, addr, path, req, ans)
		}
		id := req.(*pb.SessionOpenRequest).GetSession()
		opened[string(id)]++
		if lose {
			return protocol.Errorf(protocol.UnknownOutcome, "the answer is lost")
		}
		ans.(*pb.SessionOpenAnswer).Session = id
		return nil
	})
	if err := g.testDelete(t.Context()); protocol.KindOf(err) != protocol.Unavailable {
		t.Errorf("without a session a change certainly did not run: %v", err)
	}
	lose = false
	if err := g.testDelete(t.Context()); err != nil {
		t.Error(err)
	}
	for id, times := range opened {
		if len(id) != 16 || len(opened) != 1 || times < 3 || string(s.calls[0].GetSession()) != id {
			t.Errorf("%x was opened %d times; %d sessions", id, times, len(opened))
		}
	}
	g.sessions.close()
	g.sessions = newPool(1, g.openSession)
	if err := g.testDelete(t.Context()); err != nil || len(opened) != 2 {
		t.Errorf("the next session is another: %v, %d sessions", err, len(opened))
	}
}
