package parity

import (
	"bytes"

	"github.com/ashlar/ashlar/protocol"
)

// Decoder computes pieces of a stripe from any k others. It needs memory for m pieces, and Piece for up to three
// more. It is not safe for concurrent use.
type Decoder struct {
	stripe Stripe
	sums   *sums
}

// NewDecoder returns a Decoder without pieces. The error is that of Stripe.Check.
func NewDecoder(s Stripe) (*Decoder, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	sums, err := newSums(s.Code)
	if err != nil {
		return nil, err
	}
	sums.grow(s.longest())
	return &Decoder{stripe: s, sums: sums}, nil
}

// Add adds a piece, and does not keep it. It returns HashMismatch for frames of another form, and for parity with
// another header or size. After an error, nothing was added.
func (d *Decoder) Add(position int, piece []byte) error {
	s := d.stripe
	if err := d.sums.checkOpen(position, s.Code.Pieces()); err != nil {
		return err
	}
	if position < s.Code.Data() {
		if b := s.Data[position]; len(piece) != b.Size || protocol.FormOf(piece) != b.Form {
			return protocol.Errorf(protocol.HashMismatch, "the frames of block %s do not have the form that stripe %x needs", b.Hash, s.ID)
		}
		return d.sums.add(position, piece)
	}
	parity, ok := bytes.CutPrefix(piece, s.appendHeader(nil, position))
	if !ok || len(piece) != s.ParitySize() {
		return protocol.Errorf(protocol.HashMismatch, "the block is not the parity at position %d of stripe %x", position, s.ID)
	}
	return d.sums.add(position, parity)
}

// Lacks returns how many more pieces are needed.
func (d *Decoder) Lacks() int { return max(d.stripe.Code.Data()-d.sums.count, 0) }

// Piece computes a piece that was not added. It returns DataLost while pieces are lacking, and Corrupt if computed
// frames have the wrong form, which means that some parity is wrong.
func (d *Decoder) Piece(position int) ([]byte, error) {
	s := d.stripe
	if err := d.sums.checkOpen(position, s.Code.Pieces()); err != nil {
		return nil, err
	}
	if d.Lacks() > 0 {
		return nil, protocol.Errorf(protocol.DataLost, "stripe %x needs %d pieces and has %d", s.ID, s.Code.Data(), d.sums.count)
	}
	content, err := d.sums.solve(position)
	if err != nil {
		return nil, err
	}
	if position >= s.Code.Data() {
		return s.parityBlock(position, content), nil
	}
	b := s.Data[position]
	if protocol.FormOf(content[:b.Size]) != b.Form {
		return nil, protocol.Errorf(protocol.Corrupt, "the parity of stripe %x does not give the frames of block %s", s.ID, b.Hash)
	}
	return content[:b.Size], nil
}
