package report

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/protocol/pb"
)

// Encryption summarizes the encryption at rest of the servers' data directories.
type Encryption struct {
	// Required means that the cluster admits no server with an unencrypted data directory.
	Required bool `json:"required"`
	// Encrypted, Declared and Plain count metaservers and blockservers. Declared ones have --disks-are-encrypted.
	Encrypted int `json:"encrypted"`
	Declared  int `json:"declared"`
	Plain     int `json:"plain"`
	// RecoveryKey identifies the recovery key by its last group of characters; empty if the cluster has none.
	RecoveryKey string `json:"recovery_key_name,omitempty"`
}

// encryptionOf returns nil if all servers are unencrypted.
func encryptionOf(s *pb.ClusterStatus) *Encryption {
	counts := map[pb.EncryptionState]int{}
	for _, m := range s.GetMembers() {
		counts[m.GetEncryption().GetState()]++
	}
	for _, n := range s.GetNodes() {
		if n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			counts[n.GetEncryption().GetState()]++
		}
	}
	e := &Encryption{
		Required: s.GetEncryptionRequired(), RecoveryKey: s.GetRecoveryKey(), Plain: counts[pb.EncryptionState_ENCRYPTION_STATE_PLAIN],
		Encrypted: counts[pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED], Declared: counts[pb.EncryptionState_ENCRYPTION_STATE_DECLARED],
	}
	if e.Encrypted+e.Declared == 0 {
		return nil
	}
	return e
}

// Text summarizes in one line how many servers are encrypted.
func (e *Encryption) Text() string {
	line := fmt.Sprintf("%d of %d servers", e.Encrypted+e.Declared, e.Encrypted+e.Declared+e.Plain)
	if e.Declared > 0 {
		line += fmt.Sprintf(" (%d only declared)", e.Declared)
	}
	if e.Required {
		return "required, " + line
	}
	return "not required, " + line
}

// encryptionText returns "encrypted" or "declared", or "" for an unencrypted folder.
func encryptionText(e *pb.FolderEncryption) string {
	if e.GetState() == pb.EncryptionState_ENCRYPTION_STATE_PLAIN {
		return ""
	}
	return strings.ToLower(strings.TrimPrefix(e.GetState().String(), "ENCRYPTION_STATE_"))
}
