package machine

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// The machine has no login, so a request for a token would fail with another error.
func TestARefusedInvitationCreatesNoToken(t *testing.T) {
	m, _ := openPeer(t)
	m.givesUpMachines.Store(true)
	if _, err := m.invitePeer(t.Context()); protocol.KindOf(err) != protocol.Busy {
		t.Error(err)
	}
}
