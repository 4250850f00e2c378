package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLogger passes raft's log lines to slog. The methods that hclog asks for and raft does
// not use do as little as possible. Levels are those of slog, so SetLevel changes nothing.
type raftLogger struct {
	log  *slog.Logger
	name string
	args []any
}

func newRaftLogger(l *slog.Logger) hclog.Logger {
	return &raftLogger{log: l.With("part", "raft"), name: "raft"}
}

func slogLevel(l hclog.Level) slog.Level {
	switch l {
	case hclog.Warn:
		return slog.LevelWarn
	case hclog.Error:
		return slog.LevelError
	case hclog.Info:
		return slog.LevelInfo
	default:
		return slog.LevelDebug
	}
}

func (l *raftLogger) enabled(level hclog.Level) bool {
	return l.log.Enabled(context.Background(), slogLevel(level))
}

// isRoutineWarning reports whether raft warns of a step that every start or join takes. A server that stays without a
// leader says so itself.
func isRoutineWarning(msg string, args []any) bool {
	switch msg {
	case "no known peers, aborting election", "not part of stable configuration, aborting election",
		"appendEntries rejected, sending older logs":
		return true
	case "heartbeat timeout reached, starting election":
		return slices.Contains(args, any(raft.ServerID(""))) // no leader was lost
	case "failed to get previous log":
		return slices.ContainsFunc(args, func(arg any) bool {
			err, _ := arg.(error)
			return errors.Is(err, raft.ErrLogNotFound)
		})
	}
	return false
}

// Log prints hclog's lazy values only if the level is on.
func (l *raftLogger) Log(level hclog.Level, msg string, args ...any) {
	if level == hclog.Warn && isRoutineWarning(msg, args) {
		level = hclog.Debug
	}
	if !l.enabled(level) {
		return
	}
	plain := make([]any, len(args))
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			a = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
		plain[i] = a
	}
	l.log.Log(context.Background(), slogLevel(level), msg, plain...)
}

func (l *raftLogger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }
func (l *raftLogger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }
func (l *raftLogger) Info(msg string, args ...any)  { l.Log(hclog.Info, msg, args...) }
func (l *raftLogger) Warn(msg string, args ...any)  { l.Log(hclog.Warn, msg, args...) }
func (l *raftLogger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }
func (l *raftLogger) IsTrace() bool                 { return l.enabled(hclog.Trace) }
func (l *raftLogger) IsDebug() bool                 { return l.enabled(hclog.Debug) }
func (l *raftLogger) IsInfo() bool                  { return l.enabled(hclog.Info) }
func (l *raftLogger) IsWarn() bool                  { return l.enabled(hclog.Warn) }
func (l *raftLogger) IsError() bool                 { return l.enabled(hclog.Error) }
func (l *raftLogger) ImpliedArgs() []any            { return l.args }
func (l *raftLogger) Name() string                  { return l.name }
func (l *raftLogger) SetLevel(hclog.Level)          {}
func (l *raftLogger) GetLevel() hclog.Level         { return hclog.NoLevel }

func (l *raftLogger) With(args ...any) hclog.Logger {
	return &raftLogger{log: l.log.With(args...), name: l.name, args: append(l.args[:len(l.args):len(l.args)], args...)}
}

func (l *raftLogger) Named(name string) hclog.Logger {
	return l.ResetNamed(l.name + "." + name)
}

func (l *raftLogger) ResetNamed(name string) hclog.Logger {
	return &raftLogger{log: l.log, name: name, args: l.args}
}

func (l *raftLogger) StandardLogger(o *hclog.StandardLoggerOptions) *log.Logger {
	return log.New(l.StandardWriter(o), "", 0)
}

func (l *raftLogger) StandardWriter(*hclog.StandardLoggerOptions) io.Writer {
	return slog.NewLogLogger(l.log.Handler(), slog.LevelInfo).Writer()
}
