package client

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// callerAway is how long the caller of a Reader must be idle before its block may be evicted. So fast callers wait
	// for memory in turn, and do not evict each other's blocks.
	callerAway = 100 * time.Millisecond
	// copiedPiece is how many bytes WriteTo copies out of a block at a time when memory is too short to pass the whole
	// block to the writer.
	copiedPiece = 64 << 10
)

// ReadMemory bounds the blocks that many Readers hold while their callers consume them, for example in a server with
// thousands of slow downloads. Read-ahead has its own bound, Config.MemoryBudget.
//
// A Reader that finds no free memory evicts the block of the Reader whose caller has been idle longest, or waits. The
// other Reader fetches its block again when its caller resumes. So too little memory costs throughput, but no read
// fails.
//
// A ReadMemory is safe for concurrent use. A Reader holds its own mu when it calls the ReadMemory, which therefore
// locks other Readers only with TryLock.
type ReadMemory struct {
	limit int64
	// turn is a lock that a Reader holds while it acquires memory. The others queue to send to it.
	turn  chan struct{}
	freed chan struct{}

	mu    sync.Mutex
	spare int64
	// used is the bytes in use. It includes lent, the bytes of blocks that WriteTo has passed to a writer and that
	// cannot be evicted.
	used, lent int64
	// away lists the Readers that hold a partly read block, longest idle first. They are the candidates for eviction.
	away list.List
}

// blockMemory is one Reader's share of a ReadMemory.
type blockMemory struct {
	// Reader.mu guards these fields. extent locates the current block. dropped is set if the block was evicted and must
	// be fetched again.
	size    int64
	extent  extent
	dropped bool
	piece   []byte

	// The ReadMemory's mu protects these.
	place *list.Element
	since time.Time
}

// NewReadMemory returns a ReadMemory of limit bytes. One more block is always allowed, however large.
func NewReadMemory(limit int64) *ReadMemory {
	return &ReadMemory{limit: limit, turn: make(chan struct{}, 1), freed: make(chan struct{}, 1)}
}

// WithReadMemory lets a Reader hold its current block in m. Its WriteTo needs up to 64 KiB besides,
// and the blocks of ReadAt are not counted.
func WithReadMemory(m *ReadMemory) Option {
	return Option{"WithReadMemory", verbGet, func(o *options) { o.memory = m }}
}

// SetSpare lets Readers use n bytes beyond the limit, for memory that the application does not currently need
// elsewhere.
func (m *ReadMemory) SetSpare(n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.spare = n
	m.makeRoom(0)
}

// Used returns how much memory is in use, in bytes.
func (m *ReadMemory) Used() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.used
}

// take waits until it can reserve n bytes of memory. It returns false if ctx is done first.
func (m *ReadMemory) take(ctx context.Context, n int64) bool {
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	case <-ctx.Done():
		return false
	}
	for !m.tryTake(n) {
		if !sleep.OrWake(ctx, callerAway/4, m.freed) {
			return false
		}
	}
	return true
}

func (m *ReadMemory) tryTake(n int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.makeRoom(n) && m.used > m.lent {
		return false
	}
	m.used += n
	return true
}

// makeRoom evicts the blocks of idle callers, and reports whether n more bytes fit. The caller holds mu.
func (m *ReadMemory) makeRoom(n int64) bool {
	var next *list.Element
	for place := m.away.Front(); m.used+n > m.limit+m.spare; place = next {
		if place == nil {
			return false
		}
		next = place.Next()
		r := place.Value.(*Reader)
		if time.Since(r.memory.since) < callerAway {
			return false
		}
		// If TryLock fails, this Reader has just become active again, so its block is not evicted.
		if r.mu.TryLock() {
			r.currentBlock.Release()
			r.current, r.currentBlock, r.memory.dropped = nil, nil, true
			m.used -= m.detach(r)
			r.mu.Unlock()
		}
	}
	return true
}

// detach removes r from the eviction list, clears its memory reservation and returns that reservation's size. The
// caller holds mu.
func (m *ReadMemory) detach(r *Reader) (size int64) {
	if r.memory.place != nil {
		m.away.Remove(r.memory.place)
	}
	size, r.memory.size, r.memory.place = r.memory.size, 0, nil
	return size
}

// free gives n bytes back. The caller holds mu.
func (m *ReadMemory) free(n int64) {
	m.used -= n
	select {
	case m.freed <- struct{}{}:
	default:
	}
}

// lend counts the current block of r as lent (not evictable), and returns its size. It returns 0 if half of the limit
// is lent already: slow callers could otherwise keep all memory.
func (m *ReadMemory) lend(r *Reader) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lent+r.memory.size > m.limit/2 {
		return 0
	}
	m.lent += r.memory.size
	return m.detach(r)
}

// takeBack frees the n bytes of a block that lend had marked as not evictable.
func (m *ReadMemory) takeBack(n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lent -= n
	m.free(n)
}

// leaveBlock is called when the caller has got bytes of the current block. Until it reads again, the block may be
// evicted.
func (r *Reader) leaveBlock() {
	m := r.options.memory
	switch {
	case r.memory.size == 0:
	case len(r.current) == 0:
		r.releaseBlock()
	default:
		m.mu.Lock()
		defer m.mu.Unlock()
		if r.memory.since = time.Now(); r.memory.place == nil {
			r.memory.place = m.away.PushBack(r)
		} else {
			m.away.MoveToBack(r.memory.place)
		}
	}
}

// releaseBlock releases the current block and its memory.
func (r *Reader) releaseBlock() {
	r.currentBlock.Release()
	r.current, r.currentBlock = nil, nil
	if m := r.options.memory; r.memory.size > 0 {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.free(m.detach(r))
	}
}

// copyPiece returns a copy of the next bytes of the current block, which is valid until the next call.
func (r *Reader) copyPiece() []byte {
	n := min(len(r.current), copiedPiece)
	r.memory.piece = append(r.memory.piece[:0], r.current[:n]...)
	r.current = r.current[n:]
	r.leaveBlock()
	return r.memory.piece
}
