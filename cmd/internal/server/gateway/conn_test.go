package gateway

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// pipeListener accepts the connections that dial makes. They have no buffers: a write waits until the other side reads.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// send opens a connection, and begins to send text.
func (l *pipeListener) send(t *testing.T, text string) net.Conn {
	server, client := net.Pipe()
	t.Cleanup(func() { _ = client.Close() })
	l.conns <- server
	go func() { _, _ = io.WriteString(client, text) }()
	return client
}

// serveOnPipes serves handler on the connections of a gateway. It is for a synctest bubble.
func serveOnPipes(t *testing.T, handler http.HandlerFunc) (*pipeListener, *http.Server) {
	listener := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(slowListener{listener}) }()
	t.Cleanup(func() { _ = server.Close() })
	return listener, server
}

// pausingClient pauses before each read.
type pausingClient struct{ net.Conn }

func (c pausingClient) Read(p []byte) (int, error) {
	time.Sleep(writeTimeout / 2)
	return c.Conn.Read(p)
}

// TestAnswersOfEverySize: a client that pauses gets the whole answer, also the last one of its connection, whatever
// part of it fills the buffer of net/http.
func TestAnswersOfEverySize(t *testing.T) {
	content := make([]byte, 64<<10)
	for i := range content {
		content[i] = byte(i * 7 >> 3)
	}
	synctest.Test(t, func(t *testing.T) {
		listener, _ := serveOnPipes(t, func(w http.ResponseWriter, r *http.Request) {
			var size, piece int
			if _, err := fmt.Sscanf(r.URL.Path, "/%d/%d", &size, &piece); err != nil {
				t.Error(err)
			}
			w.Header().Set("Content-Length", strconv.Itoa(size))
			_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
			for at := 0; at < size; at += piece {
				_, _ = w.Write(content[at:min(at+piece, size)])
			}
		})
		get := func(size, piece int, connection string) {
			conn := listener.send(t, fmt.Sprintf("GET /%d/%d HTTP/1.1\r\nHost: x\r\nConnection: %s\r\n\r\n", size, piece, connection))
			defer conn.Close()
			resp, err := http.ReadResponse(bufio.NewReader(pausingClient{conn}), nil)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(resp.Body); err != nil || !bytes.Equal(got, content[:size]) {
				t.Fatalf("%d bytes in pieces of %d, %s: got %d bytes, %v", size, piece, connection, len(got), err)
			}
		}
		for _, connection := range []string{"keep-alive", "close"} {
			// The headers have fewer than 200 bytes, so some of these responds have a multiple of 4096 bytes.
			for size := 4096 - 200; size <= 4096; size++ {
				get(size, size, connection)
				get(size+4096, 4096, connection)
			}
			get(len(content), 1000, connection)
			get(len(content), len(content), connection)
		}
	})
}

// TestCloseBesideStalledClient: a client that does not read its response cannot keep the server from closing.
func TestCloseBesideStalledClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan error)
		listener, server := serveOnPipes(t, func(w http.ResponseWriter, _ *http.Request) {
			_, err := w.Write(make([]byte, 60_000))
			ended <- err
		})
		listener.send(t, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
		synctest.Wait()
		_ = server.Close()
		if <-ended == nil {
			t.Error("the write has succeeded")
		}
	})
}

// TestClientLeaves: the request of a client that has closed its connection ends, whether it had a body or not.
func TestClientLeaves(t *testing.T) {
	for _, text := range []string{"GET / HTTP/1.1\r\nHost: x\r\n\r\n", "PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabc"} {
		synctest.Test(t, func(t *testing.T) {
			begun, ended := make(chan struct{}), make(chan struct{})
			listener, _ := serveOnPipes(t, func(_ http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				close(begun)
				<-r.Context().Done()
				close(ended)
			})
			conn := listener.send(t, text)
			<-begun
			_ = conn.Close()
			<-ended
		})
	}
}

// TestRequestsAtOnce: a client may send its next request before it has the response to the last one. A line may be longer
// than the buffer of net/http.
func TestRequestsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listener, _ := serveOnPipes(t, func(w http.ResponseWriter, r *http.Request) { _, _ = fmt.Fprint(w, len(r.URL.Path), " bytes") })
		long := strings.Repeat("/", 8192)
		got, err := io.ReadAll(listener.send(t, "GET /first HTTP/1.1\r\nHost: x\r\n\r\nGET "+long+" HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"))
		if err != nil || !strings.Contains(string(got), "\r\n6 bytes") || !strings.HasSuffix(string(got), "\r\n8192 bytes") {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
