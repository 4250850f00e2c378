package client

import (
	"container/list"
	"slices"
	"sync"
)

// slowness is how many blocks one Reader must deliver, while another delivers none, before it may reclaim the other's
// read-ahead memory. It is more than a caller usually finds ready and consumes at once.
const slowness = DefaultReadAhead + 2

// readBudget shares read-ahead memory among a client's Readers, first come, first served. When it runs out, a Reader
// evicts the blocks of a stalled one. A Reader is stalled if it delivered nothing while the evicting Reader delivered
// several blocks (the constant slowness) and all Readers together delivered as many bytes as the budget holds. So slow
// callers do not slow down others, and equally fast Readers do not evict each other's blocks.
//
// Lock order: a Reader holds its own mu when it calls the budget, so the budget locks other Readers only with TryLock.
type readBudget struct {
	mu          sync.Mutex
	limit, used int64
	// taken counts the bytes that all callers have consumed.
	taken int64
	// holders lists the readShare of each Reader that holds read-ahead memory, longest idle first.
	holders list.List
}

// readShare is one Reader's use of the read-ahead memory budget. readBudget.mu guards it.
type readShare struct {
	reader *Reader
	used   int64
	// last is the value of readBudget.taken (bytes consumed from all Readers) when this Reader last delivered a block,
	// or was opened.
	last int64
	// recent is a ring buffer with the value of readBudget.taken at each of this Reader's latest blocks. The oldest
	// entry is at index next, and is 0 until the ring has filled.
	recent [slowness]int64
	next   int
	place  *list.Element
}

func (b *readBudget) setLimit(limit int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit = limit
}

// newShare returns the read-ahead memory account for r, with nothing reserved yet.
func (b *readBudget) newShare(r *Reader) readShare {
	b.mu.Lock()
	defer b.mu.Unlock()
	return readShare{reader: r, last: b.taken}
}

// acquire reserves n bytes of read-ahead memory for s, and reports whether the budget allowed it.
func (b *readBudget) acquire(s *readShare, n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.used+n > b.limit && !b.reclaim(s, b.used+n-b.limit) {
		return false
	}
	if s.used == 0 {
		s.place = b.holders.PushBack(s)
	}
	s.used += n
	b.used += n
	return true
}

// reclaim tries to free at least n bytes by evicting the read-ahead of Readers that are much slower than the Reader of
// s. The caller holds mu.
func (b *readBudget) reclaim(s *readShare, n int64) bool {
	since := min(s.recent[s.next], b.taken-b.limit)
	var next *list.Element
	for place := b.holders.Front(); place != nil && n > 0; place = next {
		next = place.Next()
		slow := place.Value.(*readShare)
		if slow.last >= since {
			break
		}
		// If TryLock fails, the slow Reader has just become active again, so skip it.
		if slow == s || !slow.reader.mu.TryLock() {
			continue
		}
		freed := slow.reader.dropFetched(n)
		slow.reader.mu.Unlock()
		b.subtract(slow, freed)
		n -= freed
	}
	return n <= 0
}

// dropFetched evicts prefetched but unconsumed blocks, farthest first, until at least n bytes are freed. The Reader
// will fetch them again. It returns how much of the read-ahead memory budget they held.
func (r *Reader) dropFetched(n int64) (freed int64) {
	for len(r.fetches) > 0 && freed < n {
		f := r.fetches[len(r.fetches)-1]
		select {
		case <-f.done:
		default:
			return freed
		}
		if f.err != nil || f.charged == 0 {
			return freed
		}
		freed += f.charged
		f.block.Release()
		r.fetches = r.fetches[:len(r.fetches)-1]
		r.page = slices.Insert(r.page, 0, f.extent)
	}
	return freed
}

// release returns n bytes of read-ahead memory from s to the budget.
func (b *readBudget) release(s *readShare, n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.subtract(s, n)
}

// subtract is release for callers that hold mu.
func (b *readBudget) subtract(s *readShare, n int64) {
	s.used -= n
	b.used -= n
	if n > 0 && s.used == 0 {
		b.holders.Remove(s.place)
	}
}

// noteTaken records that the Reader of s has delivered a block of n bytes. It returns the fair share of read-ahead
// memory per Reader, in bytes. A quarter of the budget is left out of the shares for new Readers, which are not counted
// until they hold some memory.
func (b *readBudget) noteTaken(s *readShare, n int64) (equalShare int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.taken += n
	s.last, s.recent[s.next] = b.taken, b.taken
	s.next = (s.next + 1) % slowness
	if s.used > 0 {
		b.holders.MoveToBack(s.place)
	}
	return b.limit * 3 / 4 / int64(max(b.holders.Len(), 1))
}
