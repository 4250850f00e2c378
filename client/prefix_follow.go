package client

import (
	"context"
	"log/slog"
	"strings"

	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
)

// follow starts a trace, so that an operation has one request id at all servers. own is nil if ctx is part of a larger
// operation, whose owner reports failures.
func follow(ctx context.Context) (_ context.Context, own *trace.Trace) {
	if trace.Of(ctx) != nil {
		return ctx, nil
	}
	own = new(trace.Trace)
	own.Start(ctx)
	return own, own
}

// reportFailure returns err with the id of its operation, and has that id logged by the servers that the operation has
// used, unless it was only refused. t may be nil.
func (c *Client) reportFailure(t *trace.Trace, err error) error {
	e, ours := err.(*protocol.Error)
	if t == nil || !ours || e.Kind == protocol.Canceled || e.RequestID == t.ID() {
		return err
	}
	servers := t.Servers()
	if len(servers) == 0 {
		return err
	}
	named := *e
	if named.RequestID = t.ID(); e.Kind == protocol.Internal && e.RequestID != "" && !strings.HasPrefix(e.RequestID, t.ID()) {
		named.Detail += " (batch " + e.RequestID + ")" // the server has logged the reason under this id
	}
	if trace.IsRefusal(e.Kind) {
		return &named
	}
	isNew := c.failures.Log(c.cfg.Logger, e.Kind, slog.LevelDebug, "request failed", "request", t.ID(), "servers", servers, "err", err)
	if isNew && c.addCall() == nil {
		go func() {
			defer c.calls.Done()
			t.Report(e.Kind.String())
		}()
	}
	return &named
}
