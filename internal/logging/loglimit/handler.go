package loglimit

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// subjects are the attributes that name what has failed. Others, such as errors and counts, differ between the lines
// about one failure.
var subjects = []string{"address", "bucket", "disk", "file", "hash", "name", "node", "path", "peer", "step", "webhook"}

// NewHandler returns a handler that limits repeated warnings and errors. Lines repeat each other if they have the same
// message and are about the same disk, node, bucket and so on.
func NewHandler(next slog.Handler) slog.Handler {
	return handler{Handler: next, limiters: &limiters{}}
}

type handler struct {
	slog.Handler
	*limiters
	// subject identifies the disk, node, bucket and so on that the logger's own attributes refer to.
	subject string
}

// limiters has a Limiter for each message, so that a flood about many subjects hides no other message.
type limiters struct {
	byMessage [64]Limiter
}

func (l *limiters) of(message string) *Limiter {
	sum := uint(0)
	for _, c := range []byte(message) {
		sum = sum*31 + uint(c)
	}
	return &l.byMessage[sum%uint(len(l.byMessage))]
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level < slog.LevelWarn || ctx.Value(limitedKey{}) != nil {
		return h.Handler.Handle(ctx, r)
	}
	skipped, ok := h.of(r.Message).Allow(r.Message+h.subject+subjectOf(r.Attrs), r.Time)
	if !ok {
		if r.Level = slog.LevelDebug; !h.Enabled(ctx, r.Level) {
			return nil
		}
	} else if skipped > 0 {
		r = r.Clone()
		r.AddAttrs(slog.Int("skipped", skipped))
	}
	return h.Handler.Handle(ctx, r)
}

func subjectOf(attrs func(yield func(slog.Attr) bool)) string {
	var b strings.Builder
	for a := range attrs {
		if slices.Contains(subjects, a.Key) {
			fmt.Fprint(&b, " ", a)
		}
	}
	return b.String()
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.limiters, h.subject + subjectOf(slices.Values(attrs))}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.limiters, h.subject}
}
