package gateway

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const writeTimeout = time.Minute

// slowClient needs most of writeTimeout for each byte. In a synctest bubble this takes no real time.
type slowClient struct{ net.Conn }

func (c slowClient) Read(p []byte) (int, error) {
	time.Sleep(writeTimeout * 2 / 3)
	return c.Conn.Read(p[:1])
}

// TestSlowConn: a client that takes a byte from time to time gets the whole answer, and one that takes none is cut off.
func TestSlowConn(t *testing.T) {
	for _, c := range []struct {
		taken    int64
		pieces   int
		deadline time.Duration
		cutOff   bool
	}{
		{taken: 12, pieces: 1, deadline: writeTimeout},
		{taken: 12, pieces: 12, deadline: writeTimeout}, // TLS writes a large piece in several parts
		{taken: 11, pieces: 1, deadline: writeTimeout, cutOff: true},
		{taken: 0, pieces: 1, deadline: writeTimeout, cutOff: true},
		{taken: 12, pieces: 1, deadline: -time.Second, cutOff: true}, // net/http ends writes like that
	} {
		synctest.Test(t, func(t *testing.T) {
			server, client := net.Pipe() // a write to it waits until somebody reads
			var taker sync.WaitGroup
			defer taker.Wait()
			defer server.Close()
			conn := &slowConn{Conn: server}
			taker.Go(func() { _, _ = io.CopyN(io.Discard, slowClient{client}, c.taken) })
			if err := conn.SetWriteDeadline(time.Now().Add(c.deadline)); err != nil {
				t.Fatal(err)
			}
			sent, err := 0, error(nil)
			for range c.pieces {
				var n int
				n, err = conn.Write(make([]byte, 12/c.pieces))
				sent += n
			}
			if c.cutOff && (sent == 12 || !errors.Is(err, os.ErrDeadlineExceeded)) || !c.cutOff && (sent != 12 || err != nil) {
				t.Errorf("%+v: sent %d bytes, %v", c, sent, err)
			}
		})
	}
}

// stallingListener accepts connections on which the deadline passes in the middle of the first write.
type stallingListener struct{ net.Listener }

func (l stallingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return &stallingConn{Conn: c}, err
}

type stallingConn struct {
	net.Conn
	stalled bool
}

func (c *stallingConn) Write(p []byte) (int, error) {
	if c.stalled {
		return c.Conn.Write(p)
	}
	c.stalled = true
	n, err := c.Conn.Write(p[:len(p)/2])
	return n, errors.Join(err, os.ErrDeadlineExceeded)
}

// TestServeSlowClient: a slow client gets the rest of its response too.
func TestServeSlowClient(t *testing.T) {
	g := startGateway(t, Config{}, func(l net.Listener) net.Listener { return stallingListener{l} })
	resp, err := http.Get("http://" + g.address)
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(resp.Body); err != nil || !strings.HasSuffix(string(body), "</Error>") {
		t.Errorf("got %q, %v", body, err)
	}
	_ = resp.Body.Close()
}
