package store

import (
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// TakeBuffer takes a buffer for size bytes out of its pool, and returns its capacity. If that is 0, the pool had none.
func TakeBuffer(size int) int { return cap(buffers.Get(size).Data) }

// SpendAllowance acts as if each disk had got many warm copies that nobody has read.
func (s *Store) SpendAllowance() {
	for _, d := range s.disks {
		d.fresh.spend(maxFresh)
	}
}

// HasWaitingMove reports whether a move waits for a lookup of h.
func (s *Store) HasWaitingMove(h protocol.Hash) bool {
	isFree := s.lookups[h[1]].TryRLock()
	if isFree {
		s.lookups[h[1]].RUnlock()
	}
	return !isFree
}

// WithoutEvent returns the bytes of a batch without its entries of one kind. Other bytes come
// back as they are.
func WithoutEvent(b []byte, kind uint8) []byte {
	if len(b) < batchHeadSize {
		return b
	}
	offset := int64(binary.BigEndian.Uint64(b[16:]))
	if string(b[:4]) != batchSign || offset > 1<<30 {
		return b
	}
	t, good := decodeBatch(append(make([]byte, offset), b...), offset, protocol.ID(b[48:64]))
	if !good {
		return b
	}
	t.entries = slices.DeleteFunc(t.entries, func(e entry) bool { return uint8(e.event) == kind })
	less := t.encode(nil)
	return append(less, make([]byte, len(b)-len(less))...)
}
