package connlimit

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/pacing/memlimit"
	"github.com/ashlar/ashlar/protocol"
)

// limitMemory gives the process 512 MiB, and returns the share of connections. All of it must be free when the test ends.
func limitMemory(t *testing.T) int64 {
	before := memlimit.Current()
	memlimit.Set(512 << 20)
	t.Cleanup(func() {
		memlimit.Set(before)
		wait.Until(t, "all memory is free", func() bool {
			process.mu.Lock()
			defer process.mu.Unlock()
			return process.used == usage{} && process.admitted == usage{} && len(process.of) == 0 && process.conns.Len() == 0
		})
	})
	return memlimit.Current().Connections()
}

// closable is a connection that only notes that it was closed.
type closable struct {
	net.Conn
	host     byte
	isClosed bool
}

func (c *closable) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, c.host)} }
func (c *closable) Close() error         { c.isClosed = true; return nil }

func connect(t *testing.T, l *Limiter, host byte) *Conn {
	c := NewConn(&closable{host: host})
	l.Add(c)
	t.Cleanup(func() { l.Remove(c) })
	return c
}

func isClosed(c *Conn) bool { return c.conn.(*closable).isClosed }

func TestPortsShareMemory(t *testing.T) {
	fitting := int(limitMemory(t) / connMemory)
	one, other := New(1<<20, 1<<20), New(1<<20, 1<<20)
	busy, oldest := connect(t, one, 1), connect(t, one, 1)
	if err := one.Admit(busy); err != nil {
		t.Fatal(err)
	}
	var newer []*Conn
	for range fitting - 1 {
		newer = append(newer, connect(t, other, 2))
	}
	if isClosed(busy) || !isClosed(oldest) || isClosed(newer[0]) {
		t.Errorf("closed: the busy one %v, the oldest idle one %v, the next %v", isClosed(busy), isClosed(oldest), isClosed(newer[0]))
	}
	if err := one.Admit(oldest); protocol.KindOf(err) != protocol.Busy {
		t.Errorf("a request on the evicted connection: %v", err)
	}
}

func TestRequestsLeaveMemoryForOthers(t *testing.T) {
	limit := limitMemory(t)
	l := New(1<<20, 1<<20)
	fill := func(host byte, each int) (taken int64) {
		for {
			c := connect(t, l, host)
			c.Count(each)
			if err := l.Admit(c); err != nil {
				l.Remove(c)
				return taken
			}
			taken += int64(each + connMemory)
		}
	}
	large := fill(1, 1<<20)
	if large < limit/3 || large > limit/2 {
		t.Errorf("large requests have %d of %d bytes", large, limit)
	}
	all := large + fill(1, 0)
	if all == large || all > limit/4*3/8*7+connMemory {
		t.Errorf("one address has %d of %d bytes", all, limit)
	}
	if fill(2, 0) == 0 {
		t.Error("another address gets nothing")
	}
	for host := range byte(20) {
		fill(3+host, 0)
	}
	server, covered := connect(t, l, 1), connect(t, l, 1)
	l.Keep(server)
	covered.SetCovered(true)
	if err := errors.Join(server.Reserve(1<<20), l.Admit(covered)); err != nil || isClosed(server) {
		t.Errorf("a server, and a request that another budget counts: %v", err)
	}
}

func TestReservationEndsWithTheRequest(t *testing.T) {
	limit := int(limitMemory(t))
	l := New(10, 10)
	c := connect(t, l, 1)
	for range 3 {
		if err := errors.Join(l.Admit(c), c.Reserve(limit/3)); err != nil {
			t.Fatal(err)
		}
		if err := c.Reserve(limit / 3); protocol.KindOf(err) != protocol.TooLarge {
			t.Errorf("more than half: %v", err)
		}
		c.Wait()
	}
}

// TestUnfinishedHeadersCount: the parsed headers of 40 connections exceed the budget, although their bytes do not.
func TestUnfinishedHeadersCount(t *testing.T) {
	limitMemory(t)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Listener = Listen(server.Listener)
	New(1000, 1000).Apply(server.Config, func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusTooManyRequests) })
	server.Start()
	defer server.Close()
	dial := func(text string) net.Conn {
		conn, err := net.Dial("tcp", server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		_, _ = io.WriteString(conn, text)
		return conn
	}
	var headers strings.Builder
	for i := range 9000 {
		fmt.Fprintf(&headers, "%x:\r\n", i)
	}
	ordinary := dial("GET / HTTP/1.1\r\n")
	defer ordinary.Close()
	ended := make(chan error, 40)
	for range cap(ended) {
		conn := dial("GET / HTTP/1.1\r\n" + headers.String())
		defer conn.Close()
		go func() {
			_, err := conn.Read(make([]byte, 1))
			ended <- err
		}()
	}
	for range cap(ended) / 2 {
		if err := <-ended; errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal("most connections with many headers stay open")
		}
	}
	_, _ = io.WriteString(ordinary, "Host: a\r\n\r\n")
	if response, err := http.ReadResponse(bufio.NewReader(ordinary), nil); err != nil || response.StatusCode != http.StatusOK {
		t.Errorf("the older, ordinary request: %v, %v", response, err)
	}
}

// fillPort admits requests from many addresses until no other fits.
func fillPort(t *testing.T, l *Limiter) {
	for host := range byte(100) {
		for l.Admit(connect(t, l, host)) == nil {
		}
	}
}

func TestBusyPortLeavesMemoryForOtherPorts(t *testing.T) {
	limit := limitMemory(t)
	busy, admin := New(1<<20, 1<<20), New(1<<20, 1<<20)
	fillPort(t, busy)
	operator := connect(t, admin, 0)
	if err := errors.Join(admin.Admit(operator), operator.Reserve(4<<10)); err != nil {
		t.Errorf("a request on another port: %v", err)
	}
	fillPort(t, admin)
	if process.admitted.all > limit/4*3+portMinimum {
		t.Errorf("admitted requests have %d of %d bytes", process.admitted.all, limit)
	}
}

func TestServerStaysReachableAboveItsShare(t *testing.T) {
	limit := limitMemory(t)
	for name, exceed := range map[string]func(*Limiter){
		"requests of gateways": func(l *Limiter) {
			for range limit / connMemory {
				l.Keep(connect(t, l, 1))
			}
		},
		"large responses": func(l *Limiter) {
			c := connect(t, l, 1)
			_ = l.Admit(c)
			c.Count(int(limit))
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := New(1<<20, 1<<20)
			exceed(l)
			healthCheck, heartbeat := connect(t, l, 2), connect(t, l, 2)
			l.Keep(heartbeat)
			if err := heartbeat.Reserve(4 << 10); err != nil || isClosed(healthCheck) {
				t.Errorf("the heartbeat gets %v; the health check was closed: %v", err, isClosed(healthCheck))
			}
			for range limit / 8 / connMemory {
				connect(t, l, 3)
			}
			if !isClosed(healthCheck) {
				t.Error("idle connections have more than an eighth")
			}
		})
	}
}
