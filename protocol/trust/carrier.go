package trust

import (
	"io"
	"net"
	"sync"
)

const (
	// maxRecord is how many bytes of content a TLS record has at most (RFC 8446, 5.1).
	maxRecord = 16 << 10
	// joinedSize is the size of the buffer that coalesces TLS records into one write.
	joinedSize = 128 << 10
	// MaxHandshake bounds what a client sends until its first request begins. Package tls would buffer ten times as much.
	MaxHandshake = 32 << 10
)

var joinedBuffers = sync.Pool{New: func() any { return new([joinedSize]byte) }}

// carrier is the raw connection below a TLS connection. Package tls writes each record separately. A carrier coalesces
// the records of a long write, which saves most of the system calls.
type carrier struct {
	net.Conn
	// handshake reads Conn until the client of an accepted connection has begun its first request. Otherwise it is nil.
	handshake io.Reader

	mu sync.Mutex
	// joined has the records that were not written yet. It is nil unless a long write is under way.
	joined *[joinedSize]byte
	size   int
	// failure is the first error of a write. The other side may have a part of a record then,
	// so nothing more is written.
	failure error
}

// Read implements net.Conn.
func (c *carrier) Read(p []byte) (int, error) {
	if c.handshake != nil {
		return c.handshake.Read(p)
	}
	return c.Conn.Read(p)
}

// join makes Write buffer records until flush.
func (c *carrier) join() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.joined = joinedBuffers.Get().(*[joinedSize]byte)
}

// flush writes the records that were buffered since join.
func (c *carrier) flush() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.writeJoined()
	joinedBuffers.Put(c.joined)
	c.joined = nil
	return err
}

// Write writes records, or buffers them after join.
func (c *carrier) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.joined != nil && c.size+len(p) <= joinedSize {
		c.size += copy(c.joined[c.size:], p)
		return len(p), nil
	}
	if err := c.writeJoined(); err != nil {
		return 0, err
	}
	if c.joined != nil && len(p) <= joinedSize {
		c.size = copy(c.joined[:], p)
		return len(p), nil
	}
	n, err := c.Conn.Write(p)
	c.failure = err
	return n, err
}

// isWriting reports whether a write is under way. It can take long, because it waits for the other
// side to read.
func (c *carrier) isWriting() bool {
	if !c.mu.TryLock() {
		return true
	}
	c.mu.Unlock()
	return false
}

// writeJoined writes the buffered records. The caller holds mu.
func (c *carrier) writeJoined() error {
	if c.failure == nil && c.size > 0 {
		_, c.failure = c.Conn.Write(c.joined[:c.size])
	}
	c.size = 0
	return c.failure
}
