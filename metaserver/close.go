package metaserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// startTimeout is how long Run waits for Start to return after ctx is done. Start may
// take longer, for example if it waits for a disk.
const startTimeout = 5 * time.Second

// Run starts a metaserver and closes it when ctx ends, within cfg.ShutdownTimeout. If the
// server stops by itself before, Run returns the reason. A server with damaged metadata is rebuilt from the other
// members if they have a quorum without it; Config.Beside and Config.OnReady are then called again.
func Run(ctx context.Context, cfg Config) error {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if err := cfg.eraseIfRemoved(); err != nil {
		return err
	}
	if err := cfg.refuseJoinWithoutDisk(); err != nil {
		return err
	}
	if err := cfg.refuseDamagedSurvivor(); err != nil {
		return err
	}
	if !cfg.mayRebuild() {
		return runOnce(ctx, cfg)
	}
	return runOrRebuild(ctx, cfg)
}

func runOnce(ctx context.Context, cfg Config) error {
	s, err := awaitStart(ctx, startTimeout, func() (*Server, error) { return Start(ctx, cfg) })
	if err != nil && ctx.Err() != nil {
		return nil // it was asked to end before it had begun
	}
	if err != nil {
		return err
	}
	if cfg.OnReady != nil {
		select {
		case <-s.ready:
			cfg.OnReady()
		case <-ctx.Done():
		case <-s.failed:
		}
	}
	var cause error
	select {
	case <-ctx.Done():
	case <-s.failed:
		cause = s.fatal
	}
	if errors.Is(cause, ErrRemoved) {
		return s.closeRemoved(ctx)
	}
	if err := s.closeInTime(ctx); cause == nil {
		return err
	}
	return cause
}

// awaitStart calls start and returns its result. After ctx is done, it waits only for the
// timeout and then returns Canceled. If start still succeeds later, the new server is
// closed.
func awaitStart(ctx context.Context, timeout time.Duration, start func() (*Server, error)) (*Server, error) {
	type result struct {
		s   *Server
		err error
	}
	started, over := make(chan result), make(chan struct{})
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(timeout, func() { close(over) }) })
	defer stop()
	go func() {
		s, err := start()
		select {
		case started <- result{s, err}:
		case <-over:
			if s != nil {
				_ = s.closeInTime(ctx)
			}
		}
	}()
	select {
	case r := <-started:
		return r.s, r.err
	case <-over:
		return nil, protocol.Errorf(protocol.Canceled, "the start did not end within %v", timeout)
	}
}

// closeInTime closes the server within Config.ShutdownTimeout.
func (s *Server) closeInTime(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.cfg.ShutdownTimeout)
	defer cancel()
	return s.Close(ctx)
}

// Wait returns when the server has ended. The result is nil after Close. Otherwise it is
// the reason why the server cannot go on, and the process should end.
func (s *Server) Wait() error {
	select {
	case <-s.failed:
		return s.fatal
	case <-s.closed:
		return nil
	}
}

// fail records why the server cannot go on.
func (s *Server) fail(err error) {
	s.failOnce.Do(func() {
		if s.cfg.Machine != "" && errors.Is(err, ErrRemoved) {
			s.cfg.Logger.Info("metaserver is no longer a member, and stops", "server", s.ID())
		} else {
			s.cfg.Logger.Error("metaserver cannot continue", "error", err)
		}
		s.fatal = err
		close(s.failed)
	})
}

// failUnlessClosing stops the server if a port has stopped serving and nobody has closed
// it.
func (s *Server) failUnlessClosing(port string, err error) {
	if err == nil || s.closing.Load() || errors.Is(err, http.ErrServerClosed) {
		return
	}
	s.fail(protocol.Errorf(protocol.Unavailable, "the %s port stopped serving: %w", port, err))
}

// Close ends the server. It accepts no new requests, waits for those in progress until ctx
// ends, hands leadership over and closes all stores. It can be called again.
func (s *Server) Close(ctx context.Context) error {
	s.closeOnce.Do(func() {
		s.closeErr = s.closeParts(ctx)
		close(s.closed)
	})
	<-s.closed
	return s.closeErr
}

// closeParts closes the ports first and the stores last.
func (s *Server) closeParts(ctx context.Context) error {
	s.closing.Store(true)
	// If its disk hangs, the server cannot stop. It must not go on responding as a member of its group.
	defer context.AfterFunc(ctx, func() { _ = s.adminHTTP.Close() })()
	s.api.EndWaits()
	requests := s.stopRequests(ctx)
	s.stop()
	s.noteProgress()
	replica := s.replica.Close(ctx)
	admin := s.adminHTTP.Shutdown(ctx)
	_ = s.adminHTTP.Close()
	// Ports that were never served, for example because a restore was not finished, are
	// still open.
	s.ports.close()
	s.background.Wait()
	s.admin.Close()
	s.relays.Close()
	s.pinger.Close()
	s.nodes.client.Close()
	if errors.Is(requests, context.DeadlineExceeded) {
		s.cfg.Logger.Warn("requests in progress were aborted", "error", requests)
	}
	return errors.Join(closeError("requests", requests), closeError("replica", replica), closeError("admin port", admin))
}

// closeError says what could not be closed. It returns nil if only requests in progress
// were cut off, or if a port was closed already.
func closeError(what string, err error) error {
	if err == nil || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, net.ErrClosed) {
		return nil
	}
	return fmt.Errorf("close %s: %w", what, err)
}

// stopRequests waits for the requests in progress. It uses at most half of ctx's time, so
// that the rest is left for the other steps.
func (s *Server) stopRequests(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	return s.client.Shutdown(ctx)
}
