package systemd

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"
)

// watch starts a service. expect checks the next message, which comes after exactly this time.
func watch(ctx context.Context, t *testing.T) (s *Service, expect func(after time.Duration, message string)) {
	sent := make(chan string, 16)
	s = start(ctx, func(message string) { sent <- message })
	t.Cleanup(func() {
		s.Close()
		select {
		case extra := <-sent:
			t.Errorf("an extra message: %q", extra)
		case <-time.After(2 * MaxStartWait):
		}
	})
	return s, func(after time.Duration, want string) {
		t.Helper()
		began := time.Now()
		if got := <-sent; got != want || time.Since(began) != after {
			t.Errorf("got %q after %v, want %q after %v", got, time.Since(began), want, after)
		}
	}
}

func TestWaitingServerIsNotKilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		s, expect := watch(ctx, t)
		expect(0, "STATUS=starting")
		logger := s.Logger(slog.New(slog.NewTextHandler(io.Discard, nil))).With("disk", 1).WithGroup("raft")
		logger.Info("runs")
		logger.Warn("waits for a leader\nMAINPID=1")
		expect(0, "STATUS=not serving yet: waits for a leader MAINPID=1")
		expect(MaxStartWait, "READY=1")
		logger.Warn("still waits")
		expect(0, "STATUS=not serving yet: still waits")
		s.Ready()
		expect(0, "READY=1\nSTATUS=serving")
		logger.Warn("a disk is slow")
		stop()
		expect(0, "STOPPING=1\nSTATUS=stopping")
	})
}

func TestFailedStartIsNeverReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, expect := watch(t.Context(), t)
		expect(0, "STATUS=starting")
		s.Close()
		expect(0, "STOPPING=1\nSTATUS=stopping")
		s.Ready()
	})
}

func TestLongStatus(t *testing.T) {
	var last string
	s := start(t.Context(), func(message string) { last = message })
	s.cancel()
	s.Waiting(strings.Repeat("€", maxStatus))
	if len(last) > 2*maxStatus || !utf8.ValidString(last) || !strings.HasSuffix(last, "€") {
		t.Errorf("sent %q", last)
	}
}

func TestWithoutSystemd(t *testing.T) {
	for _, socket := range []string{"", t.TempDir() + "/absent"} {
		s := Start(t.Context(), func(string) (string, bool) { return socket, socket != "" })
		s.Logger(slog.New(slog.NewTextHandler(io.Discard, nil))).Warn("waits")
		s.Ready()
		s.Close()
	}
}
