package parity

import (
	"github.com/ashlar/ashlar/protocol"
)

// WriteParity computes the plain bytes of the parity blocks of s from the frames of its data blocks. Each of dst must
// have the length s.ParitySize. Unlike an Encoder, it needs no memory of its own, and tests neither the forms nor the
// result: another node has to compute the same hashes before others rely on them. The error is InvalidArgument.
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
			return protocol.Errorf(protocol.InvalidArgument, "the parity of stripe %x has %d bytes, not %d", s.ID, s.ParitySize(), len(plain))
		}
		all.rows[i] = plain[len(s.appendHeader(plain[:0], s.Code.Data()+i)):]
		clear(all.rows[i])
	}
	for position, content := range frames {
		if len(content) != s.Data[position].Size {
			return protocol.Errorf(protocol.InvalidArgument, "block %s has %d stored bytes in stripe %x, not %d", s.Data[position].Hash, s.Data[position].Size, s.ID, len(content))
		}
		if err := all.add(position, content); err != nil {
			return err
		}
	}
	return nil
}
