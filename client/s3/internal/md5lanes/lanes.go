// Package md5lanes computes the MD5 of uploads in the background. One MD5 cannot be vectorized, but eight can share the
// lanes of AVX2 registers, for little more than the CPU time of one.
//
// The bytes of uploads rarely arrive together, so each Stream queues them in pieces. The pieces wait until eight streams
// have one, or until one stream is due: its queue is nearly full, its bytes have stopped, or its writer waits. Then one
// piece of each stream is hashed. So no stream waits for the bytes of another, and an abandoned one needs no closing.
//
// A lane is slower than crypto/md5, which therefore hashes a stream that has too little company, or whose writer waits
// while CPUs are free, and everything on other processors. Without streams, there is no goroutine and no timer.
package md5lanes

import (
	"hash"
	"log/slog"
	"runtime"
	"slices"
	"sync"
)

const (
	// width is the number of lanes, and minLanes how many must be filled to take less CPU time than crypto/md5.
	width    = 8
	minLanes = 2
	// minStreams is the number of busy streams from which waiting for full lanes pays.
	minStreams = 3
)

// Lanes schedules the hashing of its streams. It is safe for concurrent use.
type Lanes struct {
	// kernel is nil if only crypto/md5 is used.
	kernel kernel
	cpus   int
	// sharedPieces is the number of queued pieces from which no queue grows beyond ownPieces.
	sharedPieces int

	mu sync.Mutex
	// ready has the streams whose next piece waits for a lane, the longest waiting first.
	ready []*Stream
	// busy counts the streams that are active or have a queue, fast those of them that are fast, and queued their pieces.
	busy, fast, queued int
	// workers counts the goroutines in work.
	workers int
}

// New returns lanes whose streams may together queue sharedMemory bytes more than StreamMemory each. If the vector code
// fails its self-test, New logs that, and the streams use crypto/md5.
func New(sharedMemory int64, log *slog.Logger) *Lanes {
	return newLanes(findKernel(), checkOnce, sharedMemory, log)
}

// checkOnce tests the kernel of this processor. Commands make a gateway for each bucket that they open.
var checkOnce = sync.OnceValue(func() error { return findKernel().check() })

func newLanes(k kernel, check func() error, sharedMemory int64, log *slog.Logger) *Lanes {
	if k == nil {
		return &Lanes{}
	}
	if err := check(); err != nil {
		log.Warn("vectorized MD5 failed its self-test, so uploads use plain MD5 and take more CPU; test the hardware, and report this", "err", err)
		return &Lanes{}
	}
	return &Lanes{kernel: k, cpus: runtime.GOMAXPROCS(0), sharedPieces: int(sharedMemory / pieceSize)}
}

// isBetterAlone reports whether crypto/md5 should hash the next piece of s, in a goroutine of its own.
func (l *Lanes) isBetterAlone(s *Stream) bool {
	hurries := s.isAwaited && s.countPeers() <= l.cpus
	return l.kernel == nil || !s.hasCompany() || hurries || !s.queue[0].fitsLane
}

// schedule arranges for the next piece of s to be hashed, if there is one. No goroutine may be hashing s.
func (l *Lanes) schedule(s *Stream) {
	switch {
	case len(s.queue) == 0:
	case l.isBetterAlone(s):
		go l.workAlone(s)
	default:
		l.ready = append(l.ready, s)
	}
}

// hasBatch reports whether a worker should take the ready streams. Lanes that are not full get only one worker, because
// a second one would halve their filling.
func (l *Lanes) hasBatch(otherWorkers int) bool {
	return len(l.ready) >= width || otherWorkers == 0 && slices.ContainsFunc(l.ready, (*Stream).isDue)
}

// startWorker must follow each change that can make hasBatch true.
func (l *Lanes) startWorker() {
	if l.workers < l.cpus && l.hasBatch(l.workers) {
		l.workers++
		go l.work()
	}
}

func (l *Lanes) work() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.hasBatch(l.workers - 1) {
		batch := slices.Clone(l.ready[:min(width, len(l.ready))])
		l.ready = slices.Delete(l.ready, 0, len(batch))
		l.startWorker()
		if len(batch) < minLanes {
			l.hashAlone(batch[0])
		} else {
			l.hashTogether(batch)
		}
		for _, s := range batch {
			l.schedule(s)
		}
	}
	l.workers--
}

func (l *Lanes) workAlone(s *Stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(s.queue) > 0 && l.isBetterAlone(s) {
		l.hashAlone(s)
	}
	l.schedule(s)
	l.startWorker()
}

// hashAlone hashes the next piece of s. It releases mu meanwhile.
func (l *Lanes) hashAlone(s *Stream) {
	next := s.queue[0]
	l.mu.Unlock()
	s.hash.Write(next.buffer[:next.size])
	l.mu.Lock()
	s.dequeue()
}

// hashTogether hashes the next piece of each stream. It releases mu meanwhile.
func (l *Lanes) hashTogether(batch []*Stream) {
	var hashes [width]hash.Hash
	var content [width]*buffer
	for lane, s := range batch {
		hashes[lane] = s.hash
		content[lane] = s.queue[0].buffer
	}
	l.mu.Unlock()
	l.kernel.write(hashes[:len(batch)], content[:len(batch)])
	l.mu.Lock()
	for _, s := range batch {
		s.dequeue()
	}
}
