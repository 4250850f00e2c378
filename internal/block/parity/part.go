package parity

import (
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/protocol"
)

// Part reconstructs some consecutive bytes of a data shard from the same bytes of any k other shards. It can verify
// neither its input nor its result, so the caller must verify the result. It is not safe for concurrent use.
type Part struct {
	stripe             Stripe
	position, from, to int
	sums               *sums
}

// NewPart prepares to compute the bytes [from, to) of the frames at a data position. The error is InvalidArgument.
func NewPart(s Stripe, position, from, to int) (*Part, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	if position < 0 || position >= len(s.Data) || from < 0 || to <= from || to > s.Data[position].Size {
		return nil, protocol.Errorf(protocol.InvalidArgument, "stripe %x has no data bytes %d to %d at position %d", s.ID, from, to, position)
	}
	sums, err := newSums(s.Code)
	if err != nil {
		return nil, err
	}
	sums.grow(to - from)
	return &Part{s, position, from, to, sums}, nil
}

// Locate returns which bytes Add needs of the zstd frames at another position. It needs none of a data shard that ends
// earlier. Parity must be stored as one raw frame.
func (p *Part) Locate(position int) (from, to int) {
	if position < len(p.stripe.Data) {
		size := p.stripe.Data[position].Size
		return min(p.from, size), min(p.to, size)
	}
	header := p.stripe.headerSize()
	return rawOffset(header + p.from), rawOffset(header+p.to-1) + 1
}

// rawOffset returns where a byte of the content lies in a raw frame.
func rawOffset(plain int) int { return blockzstd.RawSize(plain+1) - 1 }

// Add adds the bytes that Locate names, and does not keep them. It returns HashMismatch for a wrong length.
func (p *Part) Add(position int, stored []byte) error {
	if err := p.sums.checkOpen(position, p.stripe.Code.Pieces()); err != nil {
		return err
	}
	from, to := p.Locate(position)
	if len(stored) != to-from {
		return protocol.Errorf(protocol.HashMismatch, "the part of shard %d of stripe %x must have %d bytes, not %d", position, p.stripe.ID, to-from, len(stored))
	}
	if len(stored) == 0 {
		return p.sums.add(position, []byte{0}) // The library refuses empty input.
	}
	if position < len(p.stripe.Data) {
		return p.sums.add(position, stored)
	}
	content := make([]byte, 0, p.to-p.from)
	for at, end := p.stripe.headerSize()+p.from, p.stripe.headerSize()+p.to; at < end; {
		n := min(end-at, blockzstd.SegmentSize-at%blockzstd.SegmentSize)
		content = append(content, stored[rawOffset(at)-from:][:n]...)
		at += n
	}
	return p.sums.add(position, content)
}

// Solve returns the unverified result, or DataLost if fewer than k shards were added.
func (p *Part) Solve() ([]byte, error) {
	if k := p.stripe.Code.Data(); p.sums.count < k {
		return nil, protocol.Errorf(protocol.DataLost, "stripe %x needs %d shards and has %d", p.stripe.ID, k, p.sums.count)
	}
	return p.sums.solve(p.position)
}
