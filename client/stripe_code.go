package client

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Code is an erasure code of k data blocks and m parity blocks, as protocol.ParseCode("6+3") returns it. Zero means none.
type Code = protocol.Code

// Stripe is a group of data blocks with their parity. docs/internals/stripes.md defines the terms.
type Stripe struct {
	ID   string `json:"id"`
	Code Code   `json:"code"`
	// State is "forming", "born" (a write-time stripe), "sealed" (complete) or "ending".
	State string `json:"state"`
	// Pieces has the shards: the data blocks, and then the parity. Position is the index of the block that was asked
	// for.
	Pieces   []Piece `json:"pieces"`
	Position int     `json:"position"`
	// Wanted are the nodes where the shards belong. Whole says that each of these nodes has its shard, and that none of
	// the shards awaits re-verification.
	Wanted []NodeID `json:"wanted"`
	Whole  bool     `json:"whole"`
}

// Piece is a shard of a stripe.
type Piece struct {
	Hash Hash `json:"hash"`
	// Use is "parity", or says whether a data block needs the stripe: "needed", "unused" (by any object), "replaced"
	// (by another stripe) or "other" (objects ask for copies, or for another code).
	Use string `json:"use"`
	// Copy is the copy that the stripe relies on. It is zero while the shard is missing.
	Copy BlockCopy `json:"copy,omitzero"`
}

// StripesFromWire converts the stripes of a block.
func StripesFromWire(list []*pb.StripeInfo) (stripes []Stripe) {
	for _, info := range list {
		s := Stripe{
			ID: fmt.Sprintf("%016x", info.GetStripe()), Code: Code(info.GetCode()), Position: int(info.GetPosition()), Whole: info.GetWhole(),
			State: strings.ToLower(strings.TrimPrefix(info.GetState().String(), "STRIPE_STATE_")), Wanted: nodesFromWire(info.GetWanted()),
		}
		for i, p := range info.GetPieces() {
			piece := Piece{Use: "parity", Copy: blockCopyFromWire(p.GetCopy())}
			if i < s.Code.Data() {
				piece.Use = strings.ToLower(strings.TrimPrefix(p.GetUse().String(), "PIECE_USE_"))
			}
			copy(piece.Hash[:], p.GetHash())
			s.Pieces = append(s.Pieces, piece)
		}
		stripes = append(stripes, s)
	}
	return stripes
}

// addCode adds the erasure code settings of ch to q, whose replication factor must already be set.
func (ch BucketChange) addCode(q *pb.BucketSetRequest) error {
	if ch.Code != nil {
		q.Code = new(uint32(*ch.Code))
	}
	q.AutoCode, q.AcceptZoneLoss, q.CodeWrites = ch.AutoCode, ch.AcceptZoneLoss, ch.CodeWrites
	switch {
	case ch.AutoCode && ch.Code != nil:
		return protocol.Errorf(protocol.InvalidArgument, "set Code or AutoCode, not both")
	case asksForCode(q) && q.GetRedundancy() != 0:
		return protocol.Errorf(protocol.InvalidArgument, "a bucket must not have both a replication factor and an erasure code")
	case ch.AcceptZoneLoss && !asksForCode(q):
		return protocol.Errorf(protocol.InvalidArgument, "the loss of a zone can only be accepted together with an erasure code")
	case q.GetCode() != 0:
		return ch.Code.Check()
	}
	return nil
}

func asksForCode(q *pb.BucketSetRequest) bool { return q.GetCode() != 0 || q.GetAutoCode() }
