package parity

import (
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// WriteParity computes the uncompressed parity blocks of s from the zstd frames of its data blocks. Each buffer in dst
// must have the length s.ParitySize. Unlike an Encoder, it needs no memory of its own, and verifies neither the input's
// checksums nor the result: Verify or a node must check the parity before it is relied on. The error is
// InvalidArgument.
func (s Stripe) WriteParity(dst, frames [][]byte) error {
	if err := s.Check(); err != nil {
		return err
	}
	if len(frames) != s.Code.Data() || len(dst) != s.Code.Parity() {
		return protocol.Errorf(protocol.InvalidArgument, "the erasure code %s does not make %d blocks of %d", s.Code, len(dst), len(frames))
	}
	all, err := newSums(s.Code)
	if err != nil {
		return err
	}
	for i, plain := range dst {
		if len(plain) != s.ParitySize() {
			return protocol.Errorf(protocol.InvalidArgument, "the parity of stripe %x must have %d bytes, not %d", s.ID, s.ParitySize(), len(plain))
		}
		all.rows[i] = plain[len(s.appendHeader(plain[:0], s.Code.Data()+i)):]
	}
	shortest := s.longest()
	for position, content := range frames {
		if len(content) != s.Data[position].Size {
			return protocol.Errorf(protocol.InvalidArgument, "block %s must have %d stored bytes in stripe %x, not %d",
				s.Data[position].Hash, s.Data[position].Size, s.ID, len(content))
		}
		shortest = min(shortest, len(content))
	}
	// A single Encode call reads each byte only once, but needs shards of equal length. So encode up to the shortest
	// length, and add the longer shards' tails afterwards.
	heads := slices.Concat(frames, all.rows)
	for i := range heads {
		heads[i] = heads[i][:shortest]
	}
	if err := all.coder.Encode(heads); err != nil {
		return wrapLibraryError(err)
	}
	for i := range all.rows {
		all.rows[i] = all.rows[i][shortest:]
		clear(all.rows[i])
	}
	for position, content := range frames {
		if len(content) == shortest {
			continue
		}
		if err := all.add(position, content[shortest:]); err != nil {
			return err
		}
	}
	return nil
}
