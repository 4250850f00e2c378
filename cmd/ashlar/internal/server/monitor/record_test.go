package monitor

import (
	"testing"

	"github.com/ashlar/ashlar/internal/cluster/splitbrain"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestARefusedCloneIsRemembered(t *testing.T) {
	s := DescribeEnding(splitbrain.CheckRegister(&pb.RegisterRequest{}, splitbrain.Known{Node: 1, Responder: &pb.BlockserverStatus{Node: 1, Registered: true}}))
	if !s.IsClone {
		t.Error(s.Error)
	}
}
