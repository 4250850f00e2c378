package blocks

import (
	"context"
	"sync"
)

// smallStraggler is the size of the largest upload that may use all of the byte limit for background uploads. Larger
// ones must leave part of it free.
const smallStraggler = 128 << 10

// stragglers counts the uploads that continue after their quorum, and their bytes. At the limit a put waits, instead of
// dropping a copy. So a slow disk slows writers down before blocks have too few copies.
type stragglers struct {
	mu     sync.Mutex
	limit  int64
	held   int64
	count  int
	idle   chan struct{}
	closed bool
}

// SetStragglerBytes limits the compressed bytes of uploads that continue in the background after a quorum has
// acknowledged their block.
func (f *Fleet) SetStragglerBytes(limit int64) {
	f.stragglers.mu.Lock()
	defer f.stragglers.mu.Unlock()
	f.stragglers.limit = limit
}

// tryAdd registers a background upload of n bytes unless that would exceed the byte limit. Large uploads must leave an
// eighth of the limit free, so that they cannot force small puts to wait for a slow node.
func (s *stragglers) tryAdd(n int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := s.limit
	if n > smallStraggler {
		limit -= limit / 8
	}
	if s.closed || (s.held > 0 && s.held+n > limit) {
		return false
	}
	s.held += n
	s.count++
	return true
}

func (s *stragglers) remove(n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held -= n
	s.count--
	if s.count == 0 && s.idle != nil {
		close(s.idle)
		s.idle = nil
	}
}

// closeAndWait accepts no more uploads and returns when none is left or ctx is done.
func (s *stragglers) closeAndWait(ctx context.Context) {
	s.mu.Lock()
	s.closed = true
	if s.count == 0 {
		s.mu.Unlock()
		return
	}
	idle := make(chan struct{})
	s.idle = idle
	s.mu.Unlock()
	select {
	case <-idle:
	case <-ctx.Done():
	}
}
