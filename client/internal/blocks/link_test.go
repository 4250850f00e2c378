package blocks

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// link is shared by all connections of a client. It carries rate bytes per second in each
// direction; 0 means no limit.
type link struct {
	rate     atomic.Int64
	up, down pipe
	// roundTrip delays each request, in nanoseconds. connections counts those that were opened.
	roundTrip, connections atomic.Int64
}

// pipe is one direction of a link; it is busy until the last byte has passed.
type pipe struct {
	mu   sync.Mutex
	busy time.Time
}

// delayFor returns how long n bytes take behind those that are already on the way.
func (p *pipe) delayFor(n int, rate int64) time.Duration {
	if rate == 0 {
		return 0
	}
	p.mu.Lock()
	if now := time.Now(); p.busy.Before(now) {
		p.busy = now
	}
	p.busy = p.busy.Add(time.Duration(n) * time.Second / time.Duration(rate))
	defer p.mu.Unlock()
	return time.Until(p.busy)
}

// port accepts connections in memory, because time in a bubble stands still while a goroutine
// waits for a socket. Its socket only lets the client dial.
type port struct {
	net.Listener
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPort(t *testing.T) *port {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return &port{Listener: ln, conns: make(chan net.Conn), closed: make(chan struct{})}
}

// replace closes a socket that was dialed to p, and returns a connection in memory.
func (p *port) replace(dialed net.Conn) net.Conn {
	if accepted, err := p.Listener.Accept(); err == nil {
		_ = accepted.Close()
	}
	_ = dialed.Close()
	near, far := net.Pipe()
	select {
	case p.conns <- far:
	case <-p.closed:
		_ = far.Close()
	}
	return near
}

func (p *port) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, io.EOF
	}
}

func (p *port) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.Listener.Close()
}

// narrow sends the connections of a listener through a link.
type narrow struct {
	net.Listener
	link *link
}

func (n narrow) Accept() (net.Conn, error) {
	c, err := n.Listener.Accept()
	if err != nil {
		return nil, err
	}
	n.link.connections.Add(1)
	return &narrowConn{c, n.link}, nil
}

type narrowConn struct {
	net.Conn
	link *link
}

// parts is how many bytes of a connection pass before another one gets its turn.
const parts = 16 << 10

func (c *narrowConn) Read(b []byte) (int, error) {
	if c.link.rate.Load() > 0 {
		b = b[:min(len(b), parts)]
	}
	n, err := c.Conn.Read(b)
	time.Sleep(c.link.up.delayFor(n, c.link.rate.Load()) + time.Duration(c.link.roundTrip.Load()))
	return n, err
}

func (c *narrowConn) Write(b []byte) (int, error) {
	sent := 0
	for sent < len(b) {
		part := b[sent:]
		if c.link.rate.Load() > 0 {
			part = part[:min(len(part), parts)]
		}
		time.Sleep(c.link.down.delayFor(len(part), c.link.rate.Load()))
		n, err := c.Conn.Write(part)
		sent += n
		if err != nil {
			return sent, err
		}
	}
	return sent, nil
}
