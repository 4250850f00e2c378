//go:build scenarios

package heal

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestUncheckedParityProtectsNoHealedBlock(t *testing.T) {
	f, s := fleet{responding: []protocol.NodeID{1, 2, 3, 4}}, &pb.StripeInfo{Code: 2<<8 | 2, State: pb.StripeState_STRIPE_STATE_ENDING}
	for _, node := range f.responding {
		s.Pieces = append(s.Pieces, &pb.PieceInfo{Copy: &pb.BlockCopy{Node: uint32(node), Trusted: true}})
	}
	info := &pb.BlockInfoAnswer{Copies: []*pb.BlockCopy{s.Pieces[0].Copy}, Stripes: []*pb.StripeInfo{s}}
	checked := f.strength(info)
	if s.Unchecked = true; checked != 3 || f.strength(info) != 1 {
		t.Errorf("the strength is %d with checked parity, and %d without", checked, f.strength(info))
	}
}
