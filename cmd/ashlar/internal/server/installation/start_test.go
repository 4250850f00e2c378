package installation

import (
	"testing"

	"github.com/ashlar/ashlar/internal/fork"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestARefusedCloneIsRemembered(t *testing.T) {
	var s Start
	s.setError(fork.CheckRegister(&pb.RegisterRequest{}, fork.Known{Node: 1, Responder: &pb.BlockserverStatus{Node: 1, Registered: true}}))
	if !s.IsClone {
		t.Error(s.Error)
	}
}
