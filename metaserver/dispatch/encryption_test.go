package dispatch

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestEncryptionOfANode(t *testing.T) {
	folder := func(s pb.EncryptionState, recoveryKey string) *pb.FolderEncryption {
		return &pb.FolderEncryption{State: s, RecoveryKey: recoveryKey}
	}
	current, stale, declared := folder(encryptedFolder, "NOW"), folder(encryptedFolder, "OLD"), folder(declaredFolder, "")
	for name, c := range map[string]struct {
		disks       []*pb.FolderEncryption
		incarnation uint64
		want        *pb.FolderEncryption
	}{
		"no disks":            {nil, 1, nil},
		"one plain disk":      {[]*pb.FolderEncryption{current, nil}, 1, nil},
		"all encrypted":       {[]*pb.FolderEncryption{current, current}, 1, current},
		"one stale slot":      {[]*pb.FolderEncryption{current, stale}, 1, folder(encryptedFolder, "")},
		"one declared":        {[]*pb.FolderEncryption{declared, current}, 1, folder(declaredFolder, "NOW")},
		"of an earlier start": {[]*pb.FolderEncryption{current}, 2, nil},
	} {
		status := &pb.BlockserverStatus{Incarnation: 1}
		for _, e := range c.disks {
			status.Disks = append(status.Disks, &pb.DiskStatus{Encryption: e})
		}
		var seen Sighting
		seen.update(status)
		n := &pb.BlockNode{Incarnation: c.incarnation}
		if seen.Describe(n); !proto.Equal(n.GetEncryption(), c.want) {
			t.Errorf("%s: %v, want %v", name, n.GetEncryption(), c.want)
		}
	}
}
