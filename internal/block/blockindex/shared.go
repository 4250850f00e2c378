package blockindex

import "sync"

// Shared holds the index of a block whose copies go to several blockservers of one process, so that only one of them
// computes it. The zero value is ready, and it is safe for concurrent use.
type Shared struct {
	once  sync.Once
	index []byte
}

// Get returns the result of the first caller's compute, which nobody may change. A nil Shared always computes.
func (s *Shared) Get(compute func() []byte) []byte {
	if s == nil {
		return compute()
	}
	s.once.Do(func() { s.index = compute() })
	return s.index
}
