package rpc

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// sharedLog is a log that a test reads while a server writes it.
type sharedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// take returns the lines since the last call.
func (l *sharedLog) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.text.Reset()
	return l.text.String()
}

func newLoggingServer(roles trust.Table) (*Server, *sharedLog) {
	log := &sharedLog{}
	return NewServer(ServerConfig{Roles: roles, Logger: slog.New(slog.NewTextHandler(log, nil))}), log
}

func TestFailuresAreLoggedWithTheirID(t *testing.T) {
	s, log := newLoggingServer(nil)
	handleError(s, "/missing", protocol.Errorf(protocol.NotFound, "no such object"))
	handleError(s, "/full", protocol.Errorf(protocol.Full, "no space"))
	handleError(s, "/damaged", protocol.Errorf(protocol.HashMismatch, "other bytes"))
	s.HandleFailureReports()
	// This server has no path for reports.
	other, _ := newLoggingServer(nil)
	Handle(other, "/echo", echo)
	addr, otherAddr, c := startServer(t, s), startServer(t, other), newTestClient(t, ClientConfig{})
	call := func(ctx context.Context, addr, path string) error {
		return c.Call(ctx, addr, path, &pb.PrepareRequest{}, &pb.PrepareAnswer{})
	}

	wantKind(t, call(t.Context(), addr, "/missing"), protocol.NotFound)
	if got := log.take(); got != "" {
		t.Errorf("a refusal is logged: %s", got)
	}
	e := wantKind(t, call(t.Context(), addr, "/damaged"), protocol.HashMismatch)
	if got := log.take(); !strings.Contains(got, "request="+e.RequestID+" ") {
		t.Errorf("%v is logged as %q", e, got)
	}

	var op trace.Trace
	op.Start(t.Context())
	if err := call(&op, otherAddr, "/echo"); err != nil {
		t.Fatal(err)
	}
	wantKind(t, call(&op, addr, "/damaged"), protocol.HashMismatch)
	if got := log.take(); got != "" {
		t.Errorf("a failure that may reach no user is logged: %s", got)
	}
	wantKind(t, call(&op, addr, "/full"), protocol.Full)
	if got := log.take(); !strings.Contains(got, `WARN msg="request failed" request=`+op.ID()+".3 ") {
		t.Errorf("a fault is logged as %q", got)
	}
	wait.Until(t, "a report is logged", func() bool {
		op.Report("data-lost") // it gives up if the machine stands still
		return strings.Contains(log.take(), "request="+op.ID()+" code=data-lost")
	})
	op.Report("two words")
	if got := log.take(); strings.Contains(got, "two words") {
		t.Errorf("a client writes its own text to the log: %s", got)
	}
}

func TestNewCodesDoNotFloodTheLog(t *testing.T) {
	s, log := newLoggingServer(nil)
	s.HandleFailureReports()
	addr, c := startServer(t, s), newTestClient(t, ClientConfig{})
	const reports = 4 * reportBurst
	for i := range reports {
		c.ReportFailure(t.Context(), addr, "id", "Code"+strconv.Itoa(i))
	}
	if lines := strings.Count(log.take(), "\n"); lines == 0 || lines > reports/2 {
		t.Errorf("%d reports with different codes have made %d lines", reports, lines)
	}
}

func TestSlowRequestsAreLogged(t *testing.T) {
	s, log := newLoggingServer(trust.Table{"/commit": trust.Anybody, "/poll": trust.Anybody, "/orders": trust.Meta})
	s.slow = staleAfter
	for path := range s.cfg.Roles {
		Handle(s, path, func(ctx context.Context, q *pb.PrepareRequest) (*pb.PrepareAnswer, error) {
			defer trace.Begin(ctx, trace.Raft).End()
			watch := ctx.Value(trace.StopwatchKey{}).(*trace.Stopwatch)
			wait.For(func() bool { return watch.Spent(trace.Raft) >= s.slow })
			return echo(ctx, q)
		})
	}
	s.AllowWaiting("/poll")
	addr, c := startServer(t, s), newTestClient(t, ClientConfig{})
	for path := range s.cfg.Roles {
		if err := c.Call(t.Context(), addr, path, &pb.PrepareRequest{}, &pb.PrepareAnswer{}); err != nil {
			t.Fatal(err)
		}
		if got := log.take(); (path == "/commit") != strings.Contains(got, " in.raft=") {
			t.Errorf("%s is logged as %q", path, got)
		}
	}
}

func TestOnlyALastingOutageIsLogged(t *testing.T) {
	s, log := newLoggingServer(nil)
	r, e := &route{roles: trust.Anybody}, protocol.Errorf(protocol.Unavailable, "no leader")
	synctest.Test(t, func(t *testing.T) {
		for range 2 {
			for begun := time.Now(); time.Since(begun) <= briefOutage; time.Sleep(time.Second) {
				logFailure(s, r, "id", "/commit", e, e)
				if got := log.take(); strings.Contains(got, "no leader") != (time.Since(begun) == briefOutage) {
					t.Errorf("after %v, the log has %q", time.Since(begun), got)
				}
			}
			time.Sleep(tryAgainGap)
		}
	})
}
