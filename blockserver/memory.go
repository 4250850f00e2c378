package blockserver

import (
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// leaseSizes are the sizes of pooled buffers: a small one, one each for blocks of 1, 4
// and 8 MiB, and one for the largest stored block. The buffers for blocks have some
// extra room, because zstd makes bytes that do not shrink a little longer.
var leaseSizes = [...]int{64 << 10, protocol.DefaultBlockSize + 64<<10, 4<<20 + 64<<10, protocol.MaxBucketBlockSize + 64<<10, protocol.MaxStoredSize + 4<<10}

// memory limits the bytes of blocks in flight and pools their buffers. It never waits: at
// the limit it returns Busy.
type memory struct {
	// bytes divides the memory limit among the clients.
	bytes  *rpc.Share
	shared *SharedMemory
}

func newMemory(limit int64, shared *SharedMemory) *memory {
	return &memory{bytes: rpc.NewShare("bytes for blocks in flight", limit), shared: shared}
}

// charge reserves n bytes of the memory limit for a client. If that many are not available to the client, it reserves
// nothing and returns Busy.
func (m *memory) charge(who rpc.Sender, n int) error {
	if err := m.bytes.Take(who, int64(n)); err != nil {
		return err
	}
	err := m.shared.bytes.Take(who, int64(n))
	if err != nil {
		m.bytes.Give(who, int64(n))
	}
	return err
}

func (m *memory) discharge(who rpc.Sender, n int) {
	m.shared.bytes.Give(who, int64(n))
	m.bytes.Give(who, int64(n))
}

// isLow reports whether more than half of the node's limit, or of the process's, is in use.
func (m *memory) isLow() bool {
	return m.bytes.Used() > m.bytes.Limit()/2 || m.shared.bytes.Used() > m.shared.bytes.Limit()/2
}

// lease is a pooled buffer that counts against the memory limit until it is released.
type lease struct {
	buf   []byte
	from  *memory
	who   rpc.Sender
	class int
}

// lease returns a buffer of at least n bytes for a client, Busy at the limit, or TooLarge if n is above
// the largest size.
func (m *memory) lease(who rpc.Sender, n int) (*lease, error) {
	class := 0
	for class < len(leaseSizes)-1 && leaseSizes[class] < n {
		class++
	}
	if n > leaseSizes[class] {
		return nil, protocol.Errorf(protocol.TooLarge, "a block in flight must be at most %d bytes long, not %d", leaseSizes[class], n)
	}
	if err := m.charge(who, leaseSizes[class]); err != nil {
		return nil, err
	}
	if l, ok := m.shared.pools[class].Get().(*lease); ok {
		l.from, l.who = m, who
		return l, nil
	}
	return &lease{buf: make([]byte, leaseSizes[class]), from: m, who: who, class: class}, nil
}

// release ends the lease; the buffer must not be used after it.
func (l *lease) release() {
	l.from.discharge(l.who, len(l.buf))
	l.from.shared.pools[l.class].Put(l)
}

// grow copies a full buffer into the next larger one. It releases old, also when it fails.
func (m *memory) grow(old *lease) (*lease, error) {
	defer old.release()
	next, err := m.lease(old.who, len(old.buf)+1)
	if err != nil {
		return nil, err
	}
	copy(next.buf, old.buf)
	return next, nil
}
