package parity

import (
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// FromRecipe returns the stripe of a descriptor that has all shards, or InvalidArgument.
func FromRecipe(r *pb.Recipe) (Stripe, error) {
	s := Stripe{ID: r.GetStripe(), Code: protocol.Code(r.GetCode())}
	if err := s.Code.Check(); err != nil {
		return Stripe{}, err
	}
	if len(r.GetPieces()) != s.Code.Pieces() {
		return Stripe{}, protocol.Errorf(protocol.InvalidArgument, "a stripe descriptor of the erasure code %s must have %d shards, not %d",
			s.Code, s.Code.Pieces(), len(r.GetPieces()))
	}
	for position, piece := range r.GetPieces() {
		h, err := protocol.HashFromBytes(piece.GetHash())
		if err != nil {
			return Stripe{}, err
		}
		if position >= s.Code.Data() {
			continue
		}
		if len(piece.GetForm()) != protocol.FormSize {
			return Stripe{}, protocol.Errorf(protocol.InvalidArgument, "a frame digest must have %d bytes; that of block %s has %d",
				protocol.FormSize, h, len(piece.GetForm()))
		}
		s.Data = append(s.Data, Block{Hash: h, Form: protocol.Form(piece.GetForm()), Size: int(piece.GetSize())})
	}
	return s, s.Check()
}

// Recipe returns the protobuf stripe descriptor for s and these parity blocks. The shards' source nodes and stored
// sizes are left unset.
func (s Stripe) Recipe(parity [][]byte) *pb.Recipe {
	r := &pb.Recipe{Stripe: s.ID, Code: uint32(s.Code)}
	for _, b := range s.Data {
		r.Pieces = append(r.Pieces, &pb.RecipePiece{Hash: b.Hash[:], Form: b.Form[:], Size: uint32(b.Size)})
	}
	for _, plain := range parity {
		h := protocol.HashOf(plain)
		r.Pieces = append(r.Pieces, &pb.RecipePiece{Hash: h[:], Size: uint32(len(plain))})
	}
	return r
}
