package findings

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxNamedServers bounds the servers that a finding about encryption names.
const maxNamedServers = 8

// keepKeys is the advice on which keys to keep so that an encrypted cluster stays recoverable.
const keepKeys = "keep the recovery key and a copy of each root key away from the machines, and never on a data disk or in this cluster"

// judgeEncryption reports conditions that defeat encryption at rest, or under which losing a root key would lose data.
func (j *judge) judgeEncryption() {
	var plain, withoutSlot, besideKey []string
	encrypted, declared := 0, 0
	look := func(name string, e *pb.FolderEncryption, responds bool) {
		switch e.GetState() {
		case pb.EncryptionState_ENCRYPTION_STATE_PLAIN:
			plain = append(plain, name)
		case pb.EncryptionState_ENCRYPTION_STATE_DECLARED:
			declared++
		case pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED:
			if e.GetRootKeyOnDisk() {
				besideKey = append(besideKey, name)
			}
			if encrypted++; responds && j.leads && e.GetRecoveryKey() != j.RecoveryKey {
				withoutSlot = append(withoutSlot, name)
			}
		}
	}
	for _, m := range j.Status.GetMembers() {
		look(fmt.Sprintf("metaserver %s (%s)", shortID(m.GetId()), m.GetClientAddress()), m.GetEncryption(), true)
	}
	for _, n := range j.Status.GetNodes() {
		if n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			look(fmt.Sprintf("blockserver %d (%s)", n.GetNode(), n.GetAddress()), n.GetEncryption(), n.GetAnswered() && n.GetReachable())
		}
	}
	switch {
	case encrypted+declared == 0:
		return
	case len(plain) > 0:
		next := steps{advice.Run("replace them by encrypted ones", "cluster", "encrypt").See("docs/operate/encryption.md")}
		j.add(advice.PlainFolders, "", next,
			"only a part of the cluster is encrypted; these have unencrypted folders: %s", listServers(plain))
	case !j.Status.GetEncryptionRequired():
		next := steps{advice.Run("require encryption, which cannot be undone", "cluster", "set", "--encryption", "required")}
		j.add(advice.EncryptionNotRequired, "", next,
			"all folders are encrypted, but an unencrypted server could still join, and S3 clients are refused SSE-S3")
	}
	if len(besideKey) > 0 {
		next := steps{advice.Read("make a key on another disk with `ashlar root-key new`, and start once with it and --old-root-key-file; a deleted key can stay readable, so overwrite the disk before you dispose of it")}
		j.add(advice.RootKeyOnDataDisk, "", next,
			"the root key is on the same disk as the data, so whoever gets that disk can read it: %s", listServers(besideKey))
	}
	switch {
	case encrypted == 0:
	case j.RecoveryKey == "":
		next := steps{advice.Run("make one", "cluster", "recovery-key"), advice.Read(keepKeys)}
		j.add(advice.RootKeyOnly, "", next,
			"the cluster has no recovery key: if a root key is lost, the disks of its machine cannot be decrypted")
	case len(withoutSlot) > 0:
		next := steps{advice.Wait("a running server updates its key files within a minute, or its log says why not; until then, keep the previous recovery key too")}
		j.add(advice.NoRecoverySlot, "", next,
			"the recovery key that ends in %s does not open the folders of: %s", j.RecoveryKey, listServers(withoutSlot))
	default:
		j.add(advice.EncryptionKeys, "", steps{advice.Read(keepKeys)}, "the disks open only with their root key, or with the recovery key that ends in %s", j.RecoveryKey)
	}
}

func listServers(names []string) string {
	list := strings.Join(names[:min(len(names), maxNamedServers)], ", ")
	if more := len(names) - maxNamedServers; more > 0 {
		list += fmt.Sprintf(", and %d more", more)
	}
	return list
}
