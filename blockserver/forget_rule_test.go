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

func TestADiskIsNotForgottenOnTheStrengthOfSuspectCopies(t *testing.T) {
	for name, c := range map[string]struct {
		node *pb.BlockNode
		want protocol.Kind
	}{
		"its copies count as readable": {&pb.BlockNode{Reachable: true}, protocol.Unavailable},
		"it lacks a disk too":          {&pb.BlockNode{Reachable: true, BadDisks: 1}, 0},
		"it does not respond":          {&pb.BlockNode{}, 0},
	} {
		c.node.Suspect, c.node.Answered = true, true
		own := &pb.BlockNode{Reachable: true, Answered: true, Suspect: true, BadDisks: 1}
		status := &pb.ClusterStatus{Nodes: []*pb.BlockNode{own, c.node}}
		if err := blockserver.CheckUnreadable(status, protocol.ID{1}); protocol.KindOf(err) != c.want {
			t.Errorf("another node is suspect, and %s: %v", name, err)
		}
	}
}
