package parity

import (
	"github.com/klauspost/reedsolomon"

	"github.com/ashlar/ashlar/protocol"
)

// Shortcut reconstructs one shard of a k+m stripe from k shards chosen in advance. It needs one accumulator instead of
// m, and hashes only its result. So it is faster than a Decoder, but cannot substitute another input shard or tell
// which one is corrupt. It is not safe for concurrent use.
type Shortcut struct {
	stripe   Stripe
	position int
	// factors maps the position of each shard still to be added to its coefficient in sum.
	factors map[int]byte
	sum     []byte
}

// NewShortcut prepares to compute the shard at a position from those at k others. The error is InvalidArgument.
func NewShortcut(s Stripe, position int, from []int) (*Shortcut, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	if len(from) != s.Code.Data() {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the erasure code %s needs %d shards to decode, not %d", s.Code, s.Code.Data(), len(from))
	}
	factors, err := findFactors(s.Code, position, from)
	if err != nil {
		return nil, err
	}
	size := s.longest()
	if position < s.Code.Data() {
		size = s.Data[position].Size
	}
	return &Shortcut{stripe: s, position: position, factors: factors, sum: make([]byte, size)}, nil
}

// findFactors returns the coefficients that express the shard at position as a linear combination of the shards in
// from. The code is linear, so decoding a stripe of unit vectors yields them.
func findFactors(code protocol.Code, position int, from []int) (map[int]byte, error) {
	units, err := newSums(code)
	if err != nil {
		return nil, err
	}
	for i, other := range from {
		if err := units.checkOpen(other, code.Pieces()); err != nil {
			return nil, err
		}
		unit := make([]byte, len(from))
		unit[i] = 1
		if err := units.add(other, unit); err != nil {
			return nil, err
		}
	}
	if err := units.checkOpen(position, code.Pieces()); err != nil {
		return nil, err
	}
	solved, err := units.solve(position)
	if err != nil {
		return nil, err
	}
	factors := map[int]byte{}
	for i, other := range from {
		factors[other] = solved[i]
	}
	return factors, nil
}

// Add adds one of the chosen shards, and does not keep it. It returns HashMismatch for a wrong size or header. After
// an error, nothing was added.
func (c *Shortcut) Add(position int, piece []byte) error {
	factor, open := c.factors[position]
	if !open {
		return protocol.Errorf(protocol.InvalidArgument, "position %d was not chosen, or was added already", position)
	}
	content, err := c.stripe.unwrap(position, piece)
	if err != nil {
		return err
	}
	n := min(len(content), len(c.sum))
	reedsolomon.LowLevel{}.GalMulSliceXor(factor, content[:n], c.sum[:n])
	delete(c.factors, position)
	return nil
}

// Piece returns the reconstructed shard. It returns DataLost until all chosen shards were added, and Corrupt if a
// reconstructed data shard fails its checksum, which means that some input shard is wrong.
func (c *Shortcut) Piece() ([]byte, error) {
	if len(c.factors) > 0 {
		return nil, protocol.Errorf(protocol.DataLost, "stripe %x lacks %d of the chosen shards", c.stripe.ID, len(c.factors))
	}
	return c.stripe.wrap(c.position, c.sum)
}
