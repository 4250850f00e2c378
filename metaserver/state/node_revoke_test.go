package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

func TestARemovalRevokesWhatTheNodeHolds(t *testing.T) {
	// Nodes 1 and 2 are on one machine, and node 3 is on another.
	for name, c := range map[string]struct {
		level                         uint32
		removed, certificates, logins []uint32
		endsLogins                    *bool
	}{
		"as release 0.9":           {level: 9, removed: []uint32{1, 2}},
		"the machine stays":        {level: 10, removed: []uint32{1}, certificates: []uint32{1}},
		"the machine's last node":  {level: 10, removed: []uint32{1, 2, 2}, certificates: []uint32{1, 2}, logins: []uint32{1, 2}},
		"the machine awaits disks": {level: 10, removed: []uint32{1, 2}, certificates: []uint32{1, 2}, endsLogins: new(false)},
		"a predecessor":            {level: 10, removed: []uint32{1}, certificates: []uint32{1}, logins: []uint32{1}, endsLogins: new(true)},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.bootstrapAt(c.level, 0)
			for i, machine := range []string{"one", "one", "two"} {
				register := registerCommand(uint32(i+1), 1)
				register.GetRegister().Machine, register.ByCertificate = machine, fmt.Sprintf("block/id %x", idOf(fmt.Sprint(i)))
				m.mustApply(register)
			}
			m.mustApply(&record.Command{
				ByCertificate: fmt.Sprintf("admin/%x %x", numberedID("node", 1), idOf("login")),
				Body: &record.Command_PutJoinToken{PutJoinToken: &record.PutJoinToken{
					Id: []byte("token id"), Role: "admin", SecretHash: make([]byte, 32), KeepMs: 1000, Uses: 1,
				}},
			})
			for _, node := range c.removed {
				m.mustApply(&record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: node, AcceptLoss: true, EndsLogins: c.endsLogins}}})
			}
			if tokens, err := state.JoinTokens(m.table); err != nil || (len(tokens) == 0) != (len(c.logins) > 0) {
				t.Errorf("a token must end with the login that has made it; %d are left: %v", len(tokens), err)
			}
			var want []protocol.ID
			for _, node := range c.certificates {
				want = append(want, protocol.NodeCertificates(protocol.ID(numberedID("node", node))))
			}
			for _, node := range c.logins {
				want = append(want, protocol.NodeLogins(protocol.ID(numberedID("node", node))))
			}
			slices.SortFunc(want, func(a, b protocol.ID) int { return slices.Compare(a[:], b[:]) })
			if got, err := state.Revoked(m.table); err != nil || !slices.Equal(got, want) {
				t.Errorf("revoked are %v, not %v: %v", got, want, err)
			}
		})
	}
}
