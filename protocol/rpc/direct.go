package rpc

import (
	"context"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// ServeDirect runs fn like a request to a registered path, for a server or operator in this process whose certificate the
// caller has checked. cluster is the one that this client is pinned to. The request counts for ServerConfig.Concurrency,
// has the same time limit, and ends with Shutdown. Its error is not logged.
func (s *Server) ServeDirect(path string, cluster protocol.ID, fn func(context.Context) error) (err error) {
	if s.conns.Stopping() {
		return protocol.Errorf(protocol.Unavailable, "the server is closing")
	}
	if own := s.cfg.Cluster(); own != cluster {
		return protocol.Errorf(protocol.WrongCluster, "this server belongs to cluster %s, but the request is for cluster %s", own, cluster)
	}
	if err := s.open.Take(Sender{}, 1); err != nil {
		return err
	}
	defer s.open.Give(Sender{}, 1)
	ctx, end := context.WithTimeout(s.base, s.cfg.RequestTimeout)
	defer end()
	begun := time.Now()
	defer func() {
		if cause := recover(); cause != nil {
			s.panics.Add(1)
			s.cfg.Logger.Error("handler panicked", "path", path, "cause", cause, "stack", string(debug.Stack()))
			err = protocol.Errorf(protocol.Internal, "the request handler crashed; see the server's log")
		}
		if took := time.Since(begun); took >= s.slow {
			s.repeats.Log(s.cfg.Logger, incident{route: s.routes.getRegistered(path)}, slog.LevelWarn, "slow request",
				"path", path, "from", "this process", "took", took.Round(time.Millisecond))
		}
	}()
	return fn(ctx)
}
