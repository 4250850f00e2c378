package metaserver

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestConvertingMachinesNeedEncryption(t *testing.T) {
	const plain, encrypted = pb.EncryptionState_ENCRYPTION_STATE_PLAIN, pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED
	for why, c := range map[string]struct {
		logged pb.EncryptionState
		seen   dispatch.Sighting
		want   int
	}{
		"a plain node":          {plain, dispatch.Sighting{Known: true, Reachable: true}, 0},
		"a dead plain node":     {plain, dispatch.Sighting{}, 0},
		"a new leader":          {plain, dispatch.Sighting{Reachable: true}, 1},
		"only the leader knows": {plain, dispatch.Sighting{Known: true, Encryption: encrypted}, 1},
		"only the log knows":    {encrypted, dispatch.Sighting{}, 1},
	} {
		nodes := []*record.Node{
			{RegisteredZone: "a", State: pb.NodeState_NODE_STATE_DRAINED},
			{RegisteredZone: "a", State: pb.NodeState_NODE_STATE_UP, Encryption: c.logged},
		}
		seen := map[protocol.NodeID]dispatch.Sighting{2: c.seen}
		if got := findConvertingMachines(nodes, func(n protocol.NodeID) dispatch.Sighting { return seen[n] }); len(got) != c.want {
			t.Errorf("%s: %q", why, got)
		}
	}
}
