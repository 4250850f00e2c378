package rpc

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol/trust"
)

// If both ends of a connection are in one process (ClientConfig.Pairs), only its first request uses the socket. Later
// ones are passed to the server's handler by a function call, in the name of that connection. So they have its address,
// its certificate and its channel binding, and pass the same checks.

// exchangeInProcess is exchange with the server's end of c.
func (c *conn) exchangeInProcess(ctx context.Context, end time.Time, req *fasthttp.Request, resp *fasthttp.Response, most int) error {
	s := c.pair.server
	c.sent, c.received = 0, 0
	if secured, ok := c.Conn.(*trust.Conn); ok {
		// An empty write sends nothing, but fails if the server's certificate has been revoked.
		if _, err := secured.Write(nil); err != nil {
			return err
		}
	}
	if !time.Now().Before(end) {
		return os.ErrDeadlineExceeded
	}
	if c.pair.isClosed.Load() || !s.beginInProcess() {
		return net.ErrClosed
	}
	c.sent = 1
	if c.inProcess == nil {
		c.inProcess, c.handlers = new(fasthttp.RequestCtx), make(chan func(), 1)
		go runHandlers(c.handlers)
	}
	// The handler gets a copy and another goroutine, because it may outlast this call, as on a disk that hangs.
	call, done := c.inProcess, make(chan struct{})
	call.Init2(c.pair, debugLogger{s.cfg.Logger}, true)
	req.Header.CopyTo(&call.Request.Header)
	call.Request.SetBodyStream(bytes.NewReader(bytes.Clone(req.Body())), len(req.Body()))
	c.handlers <- func() {
		defer s.inProcess.Done()
		defer close(done)
		defer c.pair.limited.Wait()
		s.serveExchange(&exchange{server: s, http: call, isInProcess: true})
	}
	timeout := time.NewTimer(time.Until(end))
	defer timeout.Stop()
	select {
	case <-done:
	case <-ctx.Done():
		return ctx.Err()
	case <-timeout.C:
		return os.ErrDeadlineExceeded
	case <-s.base.Done():
		select {
		case <-done: // Shutdown has waited for it
		default:
			return io.EOF
		}
	}
	if len(call.Response.Body()) > most {
		return fasthttp.ErrBodyTooLarge
	}
	call.Response.Header.CopyTo(&resp.Header)
	resp.SetBody(call.Response.Body())
	call.Request.Reset()
	call.Response.Reset()
	return nil
}

// runHandlers serves the calls of one connection until that is closed. A goroutine for each call would spend a fifth of
// a lookup on growing its stack.
func runHandlers(handlers <-chan func()) {
	for handle := range handlers {
		handle()
	}
}

// beginInProcess counts a request for which Shutdown must wait. It returns false once Shutdown has begun.
func (s *Server) beginInProcess() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.inProcess.Add(1)
	}
	return !s.stopped
}

// awaitInProcess waits for the requests that beginInProcess has counted, or returns ctx's error.
func (s *Server) awaitInProcess(ctx context.Context) error {
	done := make(chan struct{})
	go func() {
		s.inProcess.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
