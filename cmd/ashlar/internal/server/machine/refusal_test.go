package machine

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/fork"
	"github.com/ashlar/ashlar/internal/running"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestARefusedRecoveryNamesNoFlagOfAServer(t *testing.T) {
	text := explainRefusedRecovery(running.Refuse(protocol.ID{1}, "host2:7420")).Error()
	if strings.Contains(text, "--") || !strings.Contains(text, "host2:7420; `ashlar doctor`") {
		t.Error(text)
	}
}

func TestARefusedCloneIsRemembered(t *testing.T) {
	var s start
	s.setError(fork.CheckRegister(&pb.RegisterRequest{}, fork.Known{Node: 1, Responder: &pb.BlockserverStatus{Node: 1, Registered: true}}))
	if !s.IsClone {
		t.Error(s.Error)
	}
}
