package machine

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/lostlines"
)

// repeatEvery is the least time between two equal warnings of Raft.
const repeatEvery = time.Minute

// quietHandler is the log handler for the machine's servers. During startup and shutdown they log every step, and Raft
// logs an error for each peer that is not running. These lines would bury the machine's own output, so they are demoted
// to Debug.
type quietHandler struct {
	slog.Handler
	steady *atomic.Bool
	isRaft bool
	// said has the time at which each warning of Raft was logged last. Raft repeats them twice a
	// second while a member is down.
	said *sync.Map
}

// Handle implements slog.Handler.
func (h quietHandler) Handle(ctx context.Context, r slog.Record) error {
	if h.isRoutine(r) {
		r.Level = slog.LevelDebug
		if !h.Enabled(ctx, r.Level) {
			return nil
		}
	}
	return h.Handler.Handle(ctx, r)
}

func (h quietHandler) isRoutine(r slog.Record) bool {
	isWarning := r.Level > slog.LevelInfo
	if !h.steady.Load() {
		return h.isRaft || !isWarning
	}
	return h.isRaft && isWarning && h.isRepeated(r)
}

func (h quietHandler) isRepeated(r slog.Record) bool {
	last, seen := h.said.Load(r.Message)
	if seen && r.Time.Sub(last.(time.Time)) < repeatEvery {
		return true
	}
	h.said.Store(r.Message, r.Time)
	return false
}

// Lost returns the wrapped handler's count of dropped log lines, for the servers' metrics.
func (h quietHandler) Lost() uint64 { return lostlines.Count(h.Handler) }

// WithAttrs implements slog.Handler.
func (h quietHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.Handler, h.isRaft = h.Handler.WithAttrs(attrs), h.isRaft || slices.ContainsFunc(attrs, slog.String("part", "raft").Equal)
	return h
}

// WithGroup implements slog.Handler.
func (h quietHandler) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}

func (m *Machine) roleLogger(d *disks.Disk) *slog.Logger {
	return slog.New(quietHandler{Handler: m.log.Handler(), steady: &m.steady, said: &sync.Map{}}).With("disk", d.ID)
}
