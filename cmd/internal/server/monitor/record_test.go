package monitor

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/internal/cluster/joining"
	"github.com/ashlar/ashlar/internal/cluster/splitbrain"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestARefusedCloneIsRemembered(t *testing.T) {
	responder := &pb.BlockserverStatus{Identity: []byte{1}, Start: []byte{1}}
	s := DescribeEnding(splitbrain.CheckRegister(&pb.RegisterRequest{Identity: []byte{1}}, splitbrain.Known{Node: 1, Responder: responder}))
	if !s.IsClone {
		t.Error(s.Error)
	}
}

func TestOnlyItsCodeSaysThatATokenIsNeeded(t *testing.T) {
	namesFlag := protocol.Errorf(protocol.InvalidArgument, "remove --tls-cert, or --join and --token")
	needsToken := fmt.Errorf("start: %w", joining.NeedToken(protocol.Errorf(protocol.InvalidArgument, "no certificate")))
	if DescribeEnding(namesFlag).NeedsToken || !DescribeEnding(needsToken).NeedsToken {
		t.Errorf("%+v, %+v", DescribeEnding(namesFlag), DescribeEnding(needsToken))
	}
}

func TestRecordsOfAllKindsShareAFolder(t *testing.T) {
	memory := t.TempDir()
	refused := NewRecord(Start{Folders: []string{"/server"}})
	refused.SaveServer(memory, protocol.ID{})
	role := NewRecord(Start{Role: diagnosis.Blockserver, Folders: []string{"/server"}, Address: "h:7420"})
	role.File, role.HasServed = role.NameRecord(memory), true
	if err := role.Save(); err != nil {
		t.Fatal(err)
	}
	role.ForgetCorrected(memory)
	roles := Search{Memories: []string{memory}, Named: role.Folders}.listRecords()
	if len(ReadRecords(memory)) != 2 || len(ListRefused(memory)) != 1 || len(ListServers(memory)) != 0 || len(roles) != 1 || roles[0].Role != role.Role {
		t.Errorf("the records are %+v, and those of roles %+v", ReadRecords(memory), roles)
	}
	if found := FindServer(refused.Folders, memory); found.Role != "" || found.File == "" {
		t.Errorf("the server is %+v", found)
	}
}
