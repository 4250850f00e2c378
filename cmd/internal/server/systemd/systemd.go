// Package systemd tells systemd the state of a server that runs with Type=notify, as
// sd_notify(3) describes.
//
// A server reports READY when it serves. So `systemctl start` fails for a wrong setting or
// a port in use, and a rolling restart waits for each server. But a server may have to
// wait for others that nobody has started yet. It then reports READY after [MaxStartWait]
// anyway, and `systemctl status` shows what it waits for.
//
// Invariants, by name:
//
//   - Never killed for waiting: READY comes long before systemd's start timeout.
//   - No deadlock: the machines of a stopped cluster can be started one after the other.
//   - Only a report: a server runs the same if systemd is absent or does not listen.
package systemd

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/lostlines"
)

const (
	// MaxStartWait is how long `systemctl start` waits for a server that does not serve yet.
	MaxStartWait = 15 * time.Second
	// maxStatus bounds a status line, in bytes. systemd drops messages above 4 KiB.
	maxStatus = 1024
	// sendTimeout bounds the wait for a socket whose queue is full.
	sendTimeout = time.Second
)

type phase int

const (
	starting phase = iota
	serving
	stopping
)

// Service reports the state of one process to systemd. Without systemd it is nil, and its methods do nothing.
type Service struct {
	send   func(message string)
	cancel func()

	mu    sync.Mutex
	phase phase
}

// Start begins to report, if env has NOTIFY_SOCKET. When ctx is done, it reports STOPPING.
func Start(ctx context.Context, env func(name string) (string, bool)) *Service {
	socket, _ := env("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	return start(ctx, func(message string) { sendTo(socket, message) })
}

func start(ctx context.Context, send func(message string)) *Service {
	s := &Service{send: send}
	s.report(starting, "STATUS=starting")
	timer := time.AfterFunc(MaxStartWait, func() { s.report(starting, "READY=1") })
	forget := context.AfterFunc(ctx, s.reportStopping)
	s.cancel = func() { timer.Stop(); forget() }
	return s
}

// Ready reports that the server serves.
func (s *Service) Ready() { s.report(serving, "READY=1\nSTATUS=serving") }

// Waiting reports why the server does not serve yet. After Ready it is ignored.
func (s *Service) Waiting(reason string) {
	// A line break would begin another assignment, and systemd ignores a status that is not UTF-8.
	reason = strings.Join(strings.Fields(reason), " ")
	reason = strings.ToValidUTF8(reason[:min(len(reason), maxStatus)], "")
	s.report(starting, "STATUS=not serving yet: "+strings.ReplaceAll(reason, "\x00", ""))
}

// Close reports STOPPING to systemd, and sends no further notifications.
func (s *Service) Close() {
	if s != nil {
		s.cancel()
		s.reportStopping()
	}
}

func (s *Service) reportStopping() { s.report(stopping, "STOPPING=1\nSTATUS=stopping") }

// report sends a message that belongs to phase p, unless the server is past it.
func (s *Service) report(p phase, message string) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase == starting || s.phase < p {
		s.phase = p
		s.send(message)
	}
}

func sendTo(socket, message string) {
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetWriteDeadline(time.Now().Add(sendTimeout))
	_, _ = conn.Write([]byte(message))
}

// Logger returns a logger that also passes each warning to Waiting. Every server warns
// of what it waits for, so the newest warning is the best status.
func (s *Service) Logger(logger *slog.Logger) *slog.Logger {
	if s == nil {
		return logger
	}
	return slog.New(statusHandler{logger.Handler(), s})
}

type statusHandler struct {
	slog.Handler
	service *Service
}

func (h statusHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		h.service.Waiting(r.Message)
	}
	return h.Handler.Handle(ctx, r)
}

// Lost returns the wrapped handler's count of dropped log lines, for the server's metrics.
func (h statusHandler) Lost() uint64 { return lostlines.Count(h.Handler) }

func (h statusHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return statusHandler{h.Handler.WithAttrs(attrs), h.service}
}

func (h statusHandler) WithGroup(name string) slog.Handler {
	return statusHandler{h.Handler.WithGroup(name), h.service}
}
