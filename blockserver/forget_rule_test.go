package blockserver_test

import (
	"testing"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestADiskIsForgottenOnlyIfEveryBlockIsKnownToBeReadable(t *testing.T) {
	for _, hasAnswered := range []bool{false, true} {
		for _, isEstimate := range []bool{false, true} {
			for unreadable := range uint64(2) {
				status := &pb.ClusterStatus{
					Nodes: []*pb.BlockNode{{Reachable: true, Answered: hasAnswered}}, UnreadableBlocks: unreadable, AtRiskAtMost: isEstimate,
				}
				var want protocol.Kind
				if !hasAnswered {
					want = protocol.Unavailable
				} else if unreadable > 0 {
					want = protocol.PreconditionFailed
				}
				if err := blockserver.CheckUnreadable(status, protocol.ID{1}); protocol.KindOf(err) != want {
					t.Errorf("%v gets %v", status, err)
				}
			}
		}
	}
}
