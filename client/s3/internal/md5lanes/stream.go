package md5lanes

import (
	"crypto/md5"
	"hash"
	"slices"
	"sync"
	"time"
)

const (
	// StreamMemory is what each stream may hold, however many there are.
	StreamMemory = 1 << 20
	// backgroundFrom is the length up to which content is hashed synchronously, because a goroutine would cost more.
	backgroundFrom = 32 << 10
	pieceSize      = 256 << 10
	// A writer waits once its queue has maxPieces, or ownPieces if the shared memory is used up.
	ownPieces = StreamMemory / pieceSize
	maxPieces = 5 << 20 / pieceSize
	// A queue waits for full lanes until it has duePieces, which is more than the block of 4 MiB that an upload reads in
	// one burst. It also stops waiting stallAfter its last piece, or lingerFor after a Flush.
	duePieces  = maxPieces - 3
	stallAfter = 250 * time.Millisecond
	lingerFor  = 20 * time.Millisecond
	// A stream is fast if it has filled its last piece in less than fastWithin, which is 26 MB/s.
	fastWithin = 10 * time.Millisecond
)

type buffer [pieceSize]byte

var buffers = sync.Pool{New: func() any { return new(buffer) }}

type piece struct {
	buffer *buffer
	size   int
	// fitsLane means that the buffer is full, and begins at a block of MD5.
	fitsLane bool
}

// Stream is one MD5. It is not safe for concurrent use.
type Stream struct {
	lanes *Lanes
	// isSmall means that Write hashes synchronously.
	isSmall bool
	// hash belongs to the writer while the queue is empty, and otherwise to the goroutine that hashes its first piece.
	hash hash.Hash

	// These belong to the writer.
	written int64
	filling piece
	// filledFrom is when filling got its first byte.
	filledFrom time.Time
	stall      *time.Timer

	// lanes.mu guards the rest.
	queue []piece
	// isActive means that the queue may wait for full lanes. The timer stall ends that.
	isActive, isFast bool
	// isAwaited means that the writer waits until the queue has shrunk to wakeAt.
	isAwaited bool
	wakeAt    int
	shrunk    sync.Cond
}

// NewStream begins an MD5. size is the expected length, or negative if that is unknown; a wrong one only costs time.
func (l *Lanes) NewStream(size int64) *Stream {
	return &Stream{lanes: l, isSmall: size >= 0 && size <= backgroundFrom, hash: md5.New(), shrunk: sync.Cond{L: &l.mu}}
}

// Write adds a copy of p. It waits while the queue is full, and never fails.
func (s *Stream) Write(p []byte) (int, error) {
	if s.isSmall {
		return s.hash.Write(p)
	}
	for rest := p; len(rest) > 0; {
		if s.filling.buffer == nil {
			s.filling.buffer = buffers.Get().(*buffer)
			s.filledFrom = time.Now()
		}
		n := copy(s.filling.buffer[s.filling.size:], rest)
		rest = rest[n:]
		s.written += int64(n)
		s.filling.size += n
		if s.filling.size == pieceSize {
			s.submit()
		}
	}
	return len(p), nil
}

// submit queues a full piece, and waits until the stream may fill another.
func (s *Stream) submit() {
	l := s.lanes
	l.mu.Lock()
	defer l.mu.Unlock()
	s.change(func() {
		s.isActive = true
		s.isFast = time.Since(s.filledFrom) < fastWithin
	})
	if s.stall == nil {
		s.stall = time.AfterFunc(stallAfter, s.noteStall)
	} else {
		s.stall.Reset(stallAfter)
	}
	s.enqueue()
	mayGrow := len(s.queue) < maxPieces && l.queued < l.sharedPieces && s.hasCompany()
	if len(s.queue) >= ownPieces && !mayGrow {
		s.await(len(s.queue) * 2 / 3)
	}
}

func (s *Stream) noteStall() {
	s.lanes.mu.Lock()
	defer s.lanes.mu.Unlock()
	s.deactivate()
}

// Flush says that no more bytes are expected. It has the rest hashed soon, and does not wait for the result.
func (s *Stream) Flush() {
	if s.isSmall {
		return
	}
	s.lanes.mu.Lock()
	defer s.lanes.mu.Unlock()
	if s.isActive {
		s.stall.Reset(lingerFor)
	}
	s.enqueue()
}

// Sum waits for the MD5 of all that was written.
func (s *Stream) Sum() []byte {
	if !s.isSmall {
		s.lanes.mu.Lock()
		s.enqueue()
		s.deactivate()
		s.await(0)
		s.lanes.mu.Unlock()
	}
	return s.hash.Sum(nil)
}

// The remaining methods need lanes.mu.

// hasCompany reports whether waiting for full lanes pays. Slow streams cannot fill the lanes beside a fast one.
func (s *Stream) hasCompany() bool { return s.countPeers() >= minStreams }

// countPeers returns how many streams keep pace with s, including s.
func (s *Stream) countPeers() int {
	if s.isFast {
		return s.lanes.fast
	}
	return s.lanes.busy
}

func (s *Stream) isDue() bool {
	return !s.isActive || s.isAwaited || len(s.queue) >= duePieces || !s.hasCompany()
}

// change runs edit, which may change queue, isActive and isFast, and keeps the counts of the lanes true.
func (s *Stream) change(edit func()) {
	s.count(-1)
	edit()
	s.count(1)
}

func (s *Stream) count(sign int) {
	if !s.isActive && len(s.queue) == 0 {
		return
	}
	s.lanes.busy += sign
	s.lanes.queued += sign * len(s.queue)
	if s.isFast {
		s.lanes.fast += sign
	}
}

func (s *Stream) deactivate() {
	if s.isActive {
		s.stall.Stop()
		s.change(func() { s.isActive = false })
		s.lanes.startWorker()
	}
}

// enqueue moves the piece that is being filled, if any, to the queue.
func (s *Stream) enqueue() {
	if s.filling.buffer == nil {
		return
	}
	s.filling.fitsLane = s.filling.size == pieceSize && s.written%md5.BlockSize == 0
	s.change(func() { s.queue = append(s.queue, s.filling) })
	s.filling = piece{}
	if len(s.queue) == 1 {
		s.lanes.schedule(s)
	}
	s.lanes.startWorker()
}

func (s *Stream) dequeue() {
	buffers.Put(s.queue[0].buffer)
	s.change(func() { s.queue = slices.Delete(s.queue, 0, 1) })
	if s.isAwaited && len(s.queue) <= s.wakeAt {
		s.isAwaited = false
		s.shrunk.Signal()
	}
}

// await waits until the queue has at most this many pieces.
func (s *Stream) await(pieces int) {
	s.wakeAt = pieces
	s.isAwaited = len(s.queue) > pieces
	s.lanes.startWorker()
	for s.isAwaited {
		s.shrunk.Wait()
	}
}
