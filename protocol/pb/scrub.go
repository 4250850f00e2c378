package pb

import (
	"cmp"
	"math"
)

// Add merges the scrub progress of another disk or node into s. It keeps the older date, the lesser progress and the
// earlier deadline. nil adds nothing.
func (s *Scrub) Add(o *Scrub) {
	if o == nil {
		return
	}
	first := s.WithinSeconds == 0 // nothing was added yet
	if first {
		s.OldestUnixMs, s.Permille = o.OldestUnixMs, o.Permille
	}
	s.OldestUnixMs, s.Permille = min(s.OldestUnixMs, o.OldestUnixMs), min(s.Permille, o.Permille)
	if first || o.dueUnixMs() < s.dueUnixMs() {
		s.UnverifiedUnixMs, s.WithinSeconds = o.UnverifiedUnixMs, o.WithinSeconds
	}
	s.Paused = s.Paused || o.Paused
	s.Files += o.Files
	s.Bytes += o.Bytes
	s.Bad += o.Bad
	s.Waiting += o.Waiting
	s.Problem = cmp.Or(s.Problem, o.Problem)
}

// dueUnixMs is the deadline for verifying everything again. If it is not known, any known
// deadline is earlier.
func (s *Scrub) dueUnixMs() int64 {
	if s.UnverifiedUnixMs == 0 {
		return math.MaxInt64
	}
	return s.UnverifiedUnixMs + int64(s.WithinSeconds)*1000
}
