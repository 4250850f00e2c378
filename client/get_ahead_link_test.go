package client_test

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
)

// distantConn delays each request, as a long link does.
type distantConn struct{ *net.TCPConn }

func (c distantConn) Write(p []byte) (int, error) {
	time.Sleep(20 * time.Millisecond)
	return c.TCPConn.Write(p)
}

// TestReadAheadOnLongLink: a short read requests all its blocks at once, and a stream whose read-ahead has grown leaves
// room for one that begins later.
func TestReadAheadOnLongLink(t *testing.T) {
	const blockSize, budget = 256 << 10, 16
	w := newWorld(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	w.put(w.bucket, "object", bytes.Repeat(randomBytes(w.rng, budget*blockSize), 4), client.WithBlockSize(blockSize))
	delay := func(conn net.Conn) net.Conn { return distantConn{conn.(*net.TCPConn)} }
	c := w.Open(client.Config{MemoryBudget: budget * blockSize}.WrapConns(delay))
	read := func(r *client.Reader, blocks int64) {
		t.Helper()
		if _, err := io.CopyN(io.Discard, r, blocks*blockSize); err != nil {
			t.Fatal(err)
		}
	}
	first := w.open(c, "object")
	if got := first.Ahead() / blockSize; got <= client.DefaultReadAhead {
		t.Errorf("a reader begins with %d blocks, so a read of %d takes a second round trip", got, client.DefaultReadAhead+1)
	}
	read(first, 2*budget)
	second := w.open(c, "object")
	for range 4 {
		read(first, 1)
		read(second, 1)
	}
	if got := second.Ahead() / blockSize; got < 2 {
		t.Errorf("the second reader has %d blocks of read-ahead, and the first %d", got, first.Ahead()/blockSize)
	}
}
