package state_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// TestCertificateOfNode: from level 3 on, a node's row names the key that it has registered with, or got a certificate for.
func TestCertificateOfNode(t *testing.T) {
	for _, level := range []uint32{2, 3} {
		m := newMachine(t)
		m.bootstrapAt(level, 0)
		want := func(name string) {
			t.Helper()
			id := idOf(name)
			if level < 3 {
				id = nil
			}
			if nodes, err := state.Nodes(m.table); err != nil || !bytes.Equal(nodes[0].Certificate, id) {
				t.Errorf("level %d: not the %s key: %v, %v", level, name, nodes, err)
			}
		}
		register := func(start uint32, key string) *record.Command {
			c := registerCommand(1, start)
			c.ByCertificate = fmt.Sprintf("block/id %x", idOf(key))
			return c
		}
		m.mustApply(register(1, "first"))
		want("first")
		token, secret := []byte("token id"), make([]byte, 32)
		m.mustApply(&record.Command{Body: &record.Command_PutJoinToken{PutJoinToken: &record.PutJoinToken{Id: token, Role: "block", SecretHash: secret, KeepMs: 1000, Uses: 1}}})
		for _, key := range []string{"second", "refused"} {
			m.applyOne(&record.Command{Body: &record.Command_UseJoinToken{UseJoinToken: &record.UseJoinToken{Id: token, SecretHash: secret, Key: idOf(key), Node: numberedID("node", 1)}}})
			want("second")
		}
		m.mustApply(register(1, "first")) // a late copy
		want("second")
		m.mustApply(register(2, "third"))
		want("third")
	}
}

// TestATokenIsUsedWhateverNodeItNames: the holder of a token chooses the node. A replica of the release before ignores
// it, so a refusal would make the replicas diverge.
func TestATokenIsUsedWhateverNodeItNames(t *testing.T) {
	for _, level := range []uint32{2, 3} {
		m := newMachine(t)
		m.bootstrapAt(level, 0)
		token, secret := []byte("token id"), make([]byte, 32)
		m.mustApply(&record.Command{Body: &record.Command_PutJoinToken{PutJoinToken: &record.PutJoinToken{Id: token, Role: "block", SecretHash: secret, KeepMs: 1000, Uses: 2}}})
		for key, node := range map[string][]byte{"zero": make([]byte, 16), "short": {1}} {
			m.mustApply(&record.Command{Body: &record.Command_UseJoinToken{UseJoinToken: &record.UseJoinToken{Id: token, SecretHash: secret, Key: idOf(key), Node: node}}})
		}
	}
}
