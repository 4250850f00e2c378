package parity

import (
	"github.com/ashlar/ashlar/protocol"
)

// Decoder reconstructs shards of a k+m stripe from any k others. It needs memory for m shards, and up to three more
// during a call of Piece. It is not safe for concurrent use.
type Decoder struct {
	stripe Stripe
	sums   *sums
}

// NewDecoder returns a Decoder without shards. The error is that of Stripe.Check.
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

// Add feeds a shard to the decoder, without retaining it. It returns HashMismatch for a data shard that does not match
// its checksum in the stripe, and for parity with the wrong header or size. After an error, the decoder is unchanged.
func (d *Decoder) Add(position int, piece []byte) error {
	s := d.stripe
	if err := d.sums.checkOpen(position, s.Code.Pieces()); err != nil {
		return err
	}
	content, err := s.unwrap(position, piece)
	if err != nil {
		return err
	}
	if position < s.Code.Data() && !s.Data[position].Fits(piece) {
		return s.wrongForm(position)
	}
	return d.sums.add(position, content)
}

// Lacks returns how many more shards are needed.
func (d *Decoder) Lacks() int { return max(d.stripe.Code.Data()-d.sums.count, 0) }

// Piece reconstructs a shard that was not added. It returns DataLost if too few shards were added, and Corrupt if a
// reconstructed data shard fails its checksum, which means that some parity is wrong.
func (d *Decoder) Piece(position int) ([]byte, error) {
	s := d.stripe
	if err := d.sums.checkOpen(position, s.Code.Pieces()); err != nil {
		return nil, err
	}
	if d.Lacks() > 0 {
		return nil, protocol.Errorf(protocol.DataLost, "stripe %x needs %d shards and has %d", s.ID, s.Code.Data(), d.sums.count)
	}
	content, err := d.sums.solve(position)
	if err != nil {
		return nil, err
	}
	return s.wrap(position, content)
}
