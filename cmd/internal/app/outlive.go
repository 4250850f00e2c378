package app

import (
	"bytes"
	"io"
	"log/slog"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/internal/logging/loglimit"
)

const (
	// maxWaitingLines bounds the log lines that are not written yet.
	maxWaitingLines = 4096
	// flushTimeout limits how long a server that has exited waits until its last log lines
	// are written.
	flushTimeout = time.Second
)

// DetachOutput keeps a server running when its output cannot be written, because the
// reader has ended or hangs, or its disk is full. Lines that cannot be written are
// dropped and counted. Other commands end when their pipe is closed, as Unix users
// expect.
func (a *App) DetachOutput() {
	signal.Ignore(syscall.SIGPIPE)
	a.server = true
	out, err := newLossy(a.Out), newLossy(a.Err)
	a.Out, a.Screen.Out = out, out
	a.Err, a.Screen.Err = err, err
	a.finish = func() {
		out.close()
		err.close()
	}
}

// FlushOutput waits until the last lines are written, for flushTimeout at most.
func (a *App) FlushOutput() {
	if a.finish != nil {
		a.finish()
	}
}

// lossy is a non-blocking writer: a goroutine forwards the lines. Write never fails. Lines that cannot be
// forwarded are dropped and counted.
type lossy struct {
	to     io.Writer
	lines  chan []byte
	done   chan struct{}
	closed atomic.Bool
	lost   atomic.Uint64
	// notice returns the log line that reports dropped lines; nil means no report.
	notice atomic.Pointer[func(lost uint64) []byte]
}

func newLossy(to io.Writer) *lossy {
	w := &lossy{to: to, lines: make(chan []byte, maxWaitingLines), done: make(chan struct{})}
	go w.run()
	return w
}

// Write implements io.Writer.
func (w *lossy) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil // An empty line would end run.
	}
	select {
	case w.lines <- bytes.Clone(p):
	default:
		w.lost.Add(1)
	}
	return len(p), nil
}

// run writes lines until close sends the empty line.
func (w *lossy) run() {
	defer close(w.done)
	told := uint64(0)
	for line := range w.lines {
		if len(line) == 0 {
			return
		}
		if lost, notice := w.lost.Load(), w.notice.Load(); lost > told && notice != nil {
			if _, err := w.to.Write((*notice)(lost - told)); err == nil {
				told = lost
			}
		}
		if _, err := w.to.Write(line); err != nil {
			w.lost.Add(1)
		}
	}
}

// close waits until all earlier lines are written, for flushTimeout at most.
func (w *lossy) close() {
	if w.closed.Swap(true) {
		return
	}
	timer := time.NewTimer(flushTimeout)
	defer timer.Stop()
	select {
	case w.lines <- nil:
	case <-timer.C:
		return
	}
	select {
	case <-w.done:
	case <-timer.C:
	}
}

// counting is a log handler that also counts dropped lines. Servers show the count in
// their metrics.
type counting struct {
	slog.Handler
	of *lossy
}

// Lost returns how many log lines could not be written.
func (h counting) Lost() uint64 { return h.of.lost.Load() }

// WithAttrs implements slog.Handler.
func (h counting) WithAttrs(attrs []slog.Attr) slog.Handler {
	return counting{h.Handler.WithAttrs(attrs), h.of}
}

// WithGroup implements slog.Handler.
func (h counting) WithGroup(name string) slog.Handler {
	return counting{h.Handler.WithGroup(name), h.of}
}

// newCountingLogger returns a logger that writes through handler. In a server it also
// counts dropped lines.
func (a *App) newCountingLogger(handler func(io.Writer) slog.Handler) *slog.Logger {
	w, ok := a.Err.(*lossy)
	if !ok {
		return slog.New(loglimit.NewHandler(handler(a.Err)))
	}
	notice := func(lost uint64) []byte {
		var line bytes.Buffer
		slog.New(handler(&line)).Error("lines of this log could not be written and are lost; check the disk or the program that reads the log", "lines", lost)
		return line.Bytes()
	}
	w.notice.Store(&notice)
	return slog.New(counting{loglimit.NewHandler(handler(w)), w})
}
