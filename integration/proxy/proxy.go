// Package proxy disturbs a link between two processes of a test. It is a TCP proxy that
// delays data, closes connections at chosen moments and, if the link carries HTTP
// requests, sends a request twice or again much later.
//
// The side that dials is the client, the other one the server. Settings can change while
// the proxy runs and apply to what it forwards afterwards. The proxy never changes bytes:
// they arrive as they were sent, late, twice or not at all.
package proxy

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Proxy forwards connections to one address. It is safe for concurrent use.
type Proxy struct {
	listener net.Listener
	to       string
	http     bool

	delay  atomic.Int64 // nanoseconds, each way
	spread atomic.Int64 // nanoseconds; the random part of the delay
	rate   atomic.Int64 // bytes per second; 0 means no limit
	// loseEvery: withhold every nth answer and close its connection; 0 means none.
	loseEvery atomic.Int64
	// twiceEvery: send every nth request twice; 0 means none.
	twiceEvery atomic.Int64

	answers, requests atomic.Int64
	lost, doubled     atomic.Int64

	mu     sync.Mutex
	open   map[net.Conn]struct{}
	closed bool
	keep   int
	kept   [][]byte
	group  sync.WaitGroup
}

// dialTimeout bounds the connection to the server. After it the client's connection is
// closed.
const dialTimeout = 5 * time.Second

// New listens at address ("127.0.0.1:0" picks a port) and forwards to the server at to,
// which may start later. http says that the link carries HTTP/1.1 requests; SendTwice and
// Keep need that.
func New(address, to string, http bool) (*Proxy, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	p := &Proxy{listener: l, to: to, http: http, open: map[net.Conn]struct{}{}}
	p.group.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			p.group.Go(func() { p.forward(client) })
		}
	})
	return p, nil
}

// Address is the address that clients dial.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// SetDelay delays everything by d in each direction, plus or minus spread.
func (p *Proxy) SetDelay(d, spread time.Duration) {
	p.delay.Store(int64(d))
	p.spread.Store(int64(spread))
}

// SetRate limits each direction of each connection to this many bytes per second. 0 turns it off.
func (p *Proxy) SetRate(bytes int64) { p.rate.Store(bytes) }

// LoseAnswers withholds every nth answer and closes its connection: the request was
// executed, but the client cannot know. 0 turns it off.
func (p *Proxy) LoseAnswers(n int) { p.loseEvery.Store(int64(n)) }

// SendTwice sends every nth request a second time on another connection and discards the
// second answer. 0 turns it off.
func (p *Proxy) SendTwice(n int) { p.twiceEvery.Store(int64(n)) }

// LostAnswers counts the withheld answers.
func (p *Proxy) LostAnswers() int64 { return p.lost.Load() }

// DoubledRequests counts the requests that were sent twice.
func (p *Proxy) DoubledRequests() int64 { return p.doubled.Load() }

// Heal turns off all disturbances. Open connections stay open.
func (p *Proxy) Heal() {
	p.SetDelay(0, 0)
	p.SetRate(0)
	p.LoseAnswers(0)
	p.SendTwice(0)
}

// Reset breaks all open connections with a TCP reset.
func (p *Proxy) Reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.open {
		if tcp, ok := c.(*net.TCPConn); ok {
			// Without this the other side would see a normal close.
			_ = tcp.SetLinger(0)
		}
		_ = c.Close()
	}
}

// Close ends the proxy and all its connections.
func (p *Proxy) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	_ = p.listener.Close()
	p.Reset()
	p.group.Wait()
}

// track registers a connection for Reset. It returns false if the proxy is closed.
func (p *Proxy) track(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		_ = c.Close()
		return false
	}
	p.open[c] = struct{}{}
	return true
}

func (p *Proxy) untrack(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, c)
	_ = c.Close()
}

func (p *Proxy) forward(client net.Conn) {
	if !p.track(client) {
		return
	}
	defer p.untrack(client)
	server, err := net.DialTimeout("tcp", p.to, dialTimeout)
	if err != nil || !p.track(server) {
		return
	}
	defer p.untrack(server)
	var both sync.WaitGroup
	both.Go(func() {
		if p.http {
			p.copyRequests(server, client)
		} else {
			p.copyData(server, client, nil)
		}
		_ = server.Close()
	})
	both.Go(func() {
		p.copyData(client, server, p.allowAnswer)
		_ = client.Close()
	})
	both.Wait()
}

// allowAnswer reports whether the next answer may pass.
func (p *Proxy) allowAnswer() bool {
	n := p.answers.Add(1)
	if every := p.loseEvery.Load(); every > 0 && n%every == 0 {
		p.lost.Add(1)
		return false
	}
	return true
}

// copyData forwards data until either side ends or allow returns false.
func (p *Proxy) copyData(to io.Writer, from io.Reader, allow func() bool) {
	line := newDelayLine(to)
	defer line.close()
	for {
		buf := make([]byte, 32<<10)
		n, err := from.Read(buf)
		if n > 0 && (allow != nil && !allow() || !line.send(buf[:n], p.drawDelay())) {
			return
		}
		if err != nil {
			return
		}
		if rate := p.rate.Load(); rate > 0 {
			time.Sleep(time.Duration(n) * time.Second / time.Duration(rate))
		}
	}
}
