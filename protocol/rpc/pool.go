package rpc

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/network/relay"
	"github.com/ashlar/ashlar/protocol"
)

// deadline is the latest end of a call. ofCaller reports that it comes from the caller's
// context.
type deadline struct {
	at       time.Time
	ofCaller bool
}

// host holds the connections to one address. slots has one slot for each connection that
// may exist; idle has the unused ones, the latest used last.
type host struct {
	addr        string
	client      *Client
	destination *relay.Destination
	probe       relay.Probe
	slots       chan struct{}

	mu   sync.Mutex
	idle []*conn
}

// host returns the host for addr, which it creates if needed.
func (c *Client) host(addr string) (*host, error) {
	c.mu.RLock()
	h, closed := c.hosts[addr], c.closed
	c.mu.RUnlock()
	switch {
	case closed:
		return nil, protocol.Errorf(protocol.Unavailable, "this client is closed")
	case h != nil:
		return h, nil
	}
	if err := protocol.CheckAddress(addr); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if h := c.hosts[addr]; h != nil {
		return h, nil
	}
	if c.closed {
		return nil, protocol.Errorf(protocol.Unavailable, "this client is closed")
	}
	h = &host{
		addr: addr, client: c, destination: c.cfg.Relays.DestinationOf(addr), probe: c.probePath,
		slots: make(chan struct{}, c.cfg.MaxConnsPerHost),
	}
	c.hosts[addr] = h
	c.scheduleSweep()
	return h, nil
}

// acquire waits for a slot and returns a connection: an idle one, or a new one if fresh
// is set or no idle one is usable. If it fails, nothing was sent.
func (h *host) acquire(ctx context.Context, end deadline, fresh bool) (*conn, error) {
	select {
	case h.slots <- struct{}{}:
	default:
		if err := h.waitForSlot(ctx, end); err != nil {
			return nil, err
		}
	}
	if !fresh {
		if cn := h.takeIdle(); cn != nil {
			return cn, nil
		}
	}
	cn, err := h.dial(ctx, end)
	if err != nil {
		<-h.slots
		return nil, err
	}
	return cn, nil
}

func (h *host) waitForSlot(ctx context.Context, end deadline) error {
	timer := time.NewTimer(time.Until(end.at))
	defer timer.Stop()
	select {
	case h.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return &protocol.Error{Kind: protocol.Canceled, Detail: "nothing was sent: all connections to " + h.addr + " are in use", Err: ctx.Err()}
	case <-timer.C:
		if end.ofCaller {
			return &protocol.Error{
				Kind: protocol.Canceled, Detail: "nothing was sent: all connections to " + h.addr + " are in use", Err: context.DeadlineExceeded,
			}
		}
		return protocol.Errorf(protocol.Busy, "nothing was sent: all %d connections to %s are in use", cap(h.slots), h.addr)
	}
}

// takeIdle returns the most recently used idle connection that is still usable.
func (h *host) takeIdle() *conn {
	for {
		h.mu.Lock()
		n := len(h.idle)
		if n == 0 {
			h.mu.Unlock()
			return nil
		}
		cn := h.idle[n-1]
		h.idle[n-1] = nil
		h.idle = h.idle[:n-1]
		h.mu.Unlock()
		rested := time.Since(cn.since)
		if rested < MaxIdle && cn.seemsOpen(rested) {
			return cn
		}
		_ = cn.Close()
	}
}

// seemsOpen reports whether an idle connection is worth a try.
func (c *conn) seemsOpen(rested time.Duration) bool {
	if c.pair != nil {
		return !c.pair.isClosed.Load()
	}
	return rested < staleAfter || isOpenAndSilent(c.Conn)
}

func (h *host) dial(ctx context.Context, end deadline) (*conn, error) {
	p := h.destination.CurrentPath()
	dialing, cancel := context.WithTimeout(ctx, min(time.Until(end.at), DialTimeout))
	defer cancel()
	defer context.AfterFunc(p.Life, cancel)()
	cn, err := h.client.connect(dialing, h.addr, p.Via, h.client.cfg.Servers)
	if err == nil {
		cn.unlink = context.AfterFunc(p.Life, func() { _ = cn.Conn.Close() })
		return cn, nil
	}
	if p.Life.Err() != nil {
		return h.dial(ctx, end) // on the new path
	}
	if ctx.Err() != nil {
		return nil, &protocol.Error{Kind: protocol.Canceled, Detail: "nothing was sent: connecting to " + h.addr, Err: ctx.Err()}
	}
	return nil, &protocol.Error{Kind: protocol.Unavailable, Detail: "nothing was sent: " + err.Error(), Err: err}
}

// release frees the slot and keeps cn if it can be used again.
func (h *host) release(cn *conn, keep bool) {
	if keep = keep && cn.isReusable(); keep {
		if !cn.used && !cn.isRelayed {
			cn.pair, _ = h.client.cfg.Pairs.FindOtherEnd(cn).(*serverConn)
		}
		cn.used = true
		cn.since = time.Now()
		keep = h.keepIdle(cn)
	}
	if !keep {
		_ = cn.Close()
	}
	<-h.slots
}

// keepIdle adds cn to the idle connections, unless the client was closed.
func (h *host) keepIdle(cn *conn) bool {
	h.client.mu.RLock()
	defer h.client.mu.RUnlock()
	if h.client.closed {
		return false
	}
	h.mu.Lock()
	h.idle = append(h.idle, cn)
	h.mu.Unlock()
	return true
}

// closeIdleBefore closes the connections that have been idle since before the given time.
func (h *host) closeIdleBefore(before time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := 0
	for n < len(h.idle) && h.idle[n].since.Before(before) {
		_ = h.idle[n].Close()
		n++
	}
	h.idle = append(h.idle[:0], h.idle[n:]...)
}

// isUnused reports whether the host has neither idle nor busy connections.
func (h *host) isUnused() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.idle) == 0 && len(h.slots) == 0
}

// scheduleSweep closes old idle connections at intervals while the client is open.
// Without it, connections to a server that is not called any more would stay open. The
// caller holds c.mu.
func (c *Client) scheduleSweep() {
	if c.sweep == nil {
		c.sweep = time.AfterFunc(MaxIdle, c.sweepIdle)
	}
}

func (c *Client) sweepIdle() {
	before := time.Now().Add(-MaxIdle)
	c.mu.Lock()
	defer c.mu.Unlock()
	for addr, h := range c.hosts {
		h.closeIdleBefore(before)
		if h.isUnused() {
			delete(c.hosts, addr)
		}
	}
	c.sweep = nil
	if !c.closed && len(c.hosts) > 0 {
		c.scheduleSweep()
	}
}

// Close closes idle connections and refuses further calls. Running calls continue; their
// connections close after them.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.sweep != nil {
		c.sweep.Stop()
	}
	for _, h := range c.hosts {
		h.closeIdleBefore(time.Now().Add(time.Hour))
	}
}

// conn is a client's connection. One call uses it at a time.
type conn struct {
	net.Conn
	br *bufio.Reader
	bw *bufio.Writer
	// authorization is the Authorization header that proves the client's access key. It is valid only on this
	// connection.
	authorization string
	// certificate is the one that the client had when it dialed.
	certificate clientCertificate
	// unlink, if set, detaches the connection from its path.
	unlink func() bool
	// isRelayed: the other end of the socket is a relay, and not the server.
	isRelayed bool
	// pair is the server's end, if that is in this process. It is set after the first response. inProcess holds the
	// server's copy of a request, and its response. handlers leads to the goroutine that serves it.
	pair      *serverConn
	inProcess *fasthttp.RequestCtx
	handlers  chan func()

	// used is set once the connection has carried a response. since is when it became idle.
	used  bool
	since time.Time

	// These describe the running exchange: bytes written and read, and whether the
	// caller's context interrupted it.
	sent, received int64
	interrupted    bool
	// respondedEarly: the server responded before it had received the whole request.
	respondedEarly bool
	// moved, if set, is called after bytes were written or read (OnProgress).
	moved func()
}

func newConn(nc net.Conn) *conn {
	cn := &conn{Conn: nc}
	cn.br = bufio.NewReaderSize(cn, MaxHeader)
	cn.bw = bufio.NewWriterSize(cn, writeBuffer)
	return cn
}

// Close closes the connection.
func (c *conn) Close() error {
	if c.unlink != nil {
		c.unlink()
	}
	if c.handlers != nil {
		close(c.handlers)
		c.handlers = nil
	}
	return c.Conn.Close()
}

func (c *conn) authorize(req *fasthttp.Request) {
	if c.authorization != "" {
		req.Header.Set(fasthttp.HeaderAuthorization, c.authorization)
	}
}

// Write counts the written bytes.
func (c *conn) Write(p []byte) (int, error) {
	if c.moved == nil {
		n, err := c.Conn.Write(p)
		c.sent += int64(n)
		return n, err
	}
	done := 0
	for {
		n, err := c.Conn.Write(p[done:min(len(p), done+watchedPart)])
		c.sent += int64(n)
		done += n
		if n > 0 {
			c.moved()
		}
		if err != nil || done == len(p) {
			return done, err
		}
	}
}

// Read counts the read bytes.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received += int64(n)
	if n > 0 && c.moved != nil {
		c.moved()
	}
	return n, err
}

// pastDeadline is a deadline that makes every running read and write return.
var pastDeadline = time.Unix(1, 0)

// exchange sends req and reads resp. When ctx ends it returns at once (Prompt), and the
// connection cannot be used again.
func (c *conn) exchange(ctx context.Context, end time.Time, req *fasthttp.Request, resp *fasthttp.Response, most int) error {
	c.sent, c.received, c.interrupted, c.respondedEarly = 0, 0, false, false
	c.moved = progressOf(ctx)
	if err := c.SetDeadline(end); err != nil {
		return err
	}
	if ctx.Done() != nil {
		stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(pastDeadline) })
		defer func() { c.interrupted = !stop() }()
	}
	c.bw.Reset(c)
	err := req.Write(c.bw)
	if err == nil {
		err = c.bw.Flush()
	}
	if err != nil && c.sent == 0 {
		return err
	}
	// Reset only the header and keep the body buffer, which the caller may have preallocated for a large response.
	resp.Header.Reset()
	resp.SkipBody = req.Header.IsHead()
	if err == nil {
		return readResponse(resp, c.br, most)
	}
	// The write failed, but the server may have sent an error response before it stopped reading.
	c.respondedEarly = true
	if early := resp.ReadLimitBody(c.br, maxProblem); early == nil && resp.StatusCode() >= fasthttp.StatusBadRequest {
		return nil
	}
	return err
}

// isReusable reports whether the last exchange ended cleanly: not interrupted, and with
// no extra bytes received.
func (c *conn) isReusable() bool { return !c.interrupted && !c.respondedEarly && c.br.Buffered() == 0 }
