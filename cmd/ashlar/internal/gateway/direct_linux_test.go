package gateway

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"
)

// connectDirect returns both ends of a connection. Its buffers are small, so that writes must wait.
func connectDirect(t *testing.T) (near, far *directConn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	wrap := func(c net.Conn, err error) *directConn {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		direct := DirectConn(c).(*directConn)
		if err := direct.SetWriteBuffer(32 << 10); err != nil {
			t.Fatal(err)
		}
		return direct
	}
	return wrap(net.Dial("tcp", listener.Addr().String())), wrap(listener.Accept())
}

// TestDirectConnMovesAll: every byte arrives in its place, also if a write is partly direct and partly ordinary.
func TestDirectConnMovesAll(t *testing.T) {
	content := make([]byte, 8*maxDirect)
	_, _ = rand.Read(content)
	for _, piece := range []int{100, maxDirect, maxDirect + 1} {
		near, far := connectDirect(t)
		go func() {
			defer near.Close()
			for p := range slices.Chunk(content, piece) {
				if n, err := near.Write(p); n != len(p) || err != nil {
					t.Errorf("wrote %d bytes of %d: %v", n, len(p), err)
				}
			}
		}()
		if got, err := io.ReadAll(far); err != nil || !bytes.Equal(got, content) {
			t.Errorf("in pieces of %d: got %d bytes, %v", piece, len(got), err)
		}
	}
}

// TestDirectConnWakesTheMonitor: a transfer that never waits for data makes ordinary calls too.
func TestDirectConnWakesTheMonitor(t *testing.T) {
	near, far := connectDirect(t)
	go func() { _, _ = io.Copy(io.Discard, far) }()
	p := make([]byte, 1<<10)
	near.moved.Store(maxDirect)
	for _, want := range []int64{0, 1 << 10, 2 << 10} {
		if _, err := near.Write(p); err != nil || near.moved.Load() != want {
			t.Errorf("%d bytes count as direct, want %d: %v", near.moved.Load(), want, err)
		}
	}
}

// TestDirectConnErrors: errors are those of an ordinary connection.
func TestDirectConnErrors(t *testing.T) {
	for name, test := range map[string]struct {
		spoil       func(near, far *directConn) error
		read, write error
	}{
		"deadline": {func(near, _ *directConn) error { return near.SetDeadline(time.Now().Add(time.Millisecond)) }, os.ErrDeadlineExceeded, os.ErrDeadlineExceeded},
		"closed":   {func(near, _ *directConn) error { return near.Close() }, net.ErrClosed, net.ErrClosed},
		"reset":    {func(_, far *directConn) error { return errors.Join(far.SetLinger(0), far.Close()) }, syscall.ECONNRESET, syscall.EPIPE},
	} {
		near, far := connectDirect(t)
		if err := test.spoil(near, far); err != nil {
			t.Fatal(err)
		}
		check := func(op string, call func([]byte) (int, error), want error) {
			_, err := call(make([]byte, 1))
			// Only the read waits, so the deadline of writes may not have passed yet.
			for err == nil {
				_, err = call(make([]byte, 1))
			}
			got, ok := err.(*net.OpError)
			if !ok || got.Op != op || !errors.Is(err, want) || got.Timeout() != (want == os.ErrDeadlineExceeded) {
				t.Errorf("%s: %s: got %v, want %v", name, op, err, want)
			}
		}
		check("read", near.Read, test.read)
		check("write", near.Write, test.write)
	}
}
