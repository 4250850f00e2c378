package state_test

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func revokeCommand(n int) *record.Command {
	return &record.Command{Body: &record.Command_RevokeCertificate{RevokeCertificate: &pb.CertificateRevokeRequest{Id: idOf(fmt.Sprint(n))}}}
}

// revokeRange revokes the certificates from first up to end, many in each entry.
func (m *machine) revokeRange(first, end int) {
	m.tb.Helper()
	for first < end {
		var commands []*record.Command
		for ; first < end && len(commands) < 10; first++ {
			commands = append(commands, revokeCommand(first))
		}
		for _, r := range m.apply(commands...) {
			if r.Kind != 0 {
				m.tb.Fatalf("before certificate %d: %s", first, r.Detail)
			}
		}
	}
}

func (m *machine) authoritiesVersion() *pb.Version {
	m.tb.Helper()
	row, err := state.Authorities(m.table)
	if err != nil {
		m.tb.Fatal(err)
	}
	return row.Version
}

func (m *machine) nameSuccessor(name string) {
	m.tb.Helper()
	m.mustApply(&record.Command{Body: &record.Command_ReplaceAuthority{ReplaceAuthority: &record.ReplaceAuthority{
		Certificates: [][]byte{[]byte(name), []byte("old")}, IfVersion: m.authoritiesVersion(),
	}}})
}

func (m *machine) dropOldAuthority() {
	m.tb.Helper()
	m.mustApply(&record.Command{Body: &record.Command_DropOldAuthority{DropOldAuthority: &record.DropOldAuthority{IfVersion: m.authoritiesVersion()}}})
}

// wantRevoked checks the whole state, and that the list has exactly the certificates from first up to end.
func (m *machine) wantRevoked(first, end int) {
	m.tb.Helper()
	if err := state.Check(m.table); err != nil {
		m.tb.Fatal(err)
	}
	if ids, err := state.Revoked(m.table); err != nil || len(ids) != end-first {
		m.tb.Fatalf("%d are listed instead of %d: %v", len(ids), end-first, err)
	}
	for n := first; n < end; n++ {
		if is, err := state.IsRevoked(m.table, protocol.ID(idOf(fmt.Sprint(n)))); err != nil || !is {
			m.tb.Fatalf("certificate %d is not revoked: %v", n, err)
		}
	}
}

// TestMaxRevoked: at level 2 nothing frees a full list. At level 3 it takes more, and a new authority frees the places
// from level 2 too.
func TestMaxRevoked(t *testing.T) {
	tier.Need(t, tier.CI)
	const full = protocol.MaxRevoked
	m := newMachine(t)
	m.unchecked = true
	m.bootstrapAt(2, 0)
	m.revokeRange(0, full)
	m.nameSuccessor("first")
	m.dropOldAuthority()
	wantLimit(t, m, revokeCommand(full))
	m.mustApply(revokeCommand(0))
	m.wantRevoked(0, full)

	raise, err := state.PlanLevelRaise(m.table, nil)
	if err != nil {
		t.Fatal(err)
	}
	m.mustApply(raise)
	m.revokeRange(full, full+10)
	m.wantRevoked(0, full+10) // a replacement at level 2 frees nothing

	m.nameSuccessor("second")
	m.dropOldAuthority()
	m.revokeRange(full+10, full+20)
	if ids, err := state.Revoked(m.table); err != nil || len(ids) >= full {
		t.Errorf("%d are listed, %v", len(ids), err)
	}
}

// TestNeedlessRevocations: only what was revoked before a replacement began is forgotten, and only after its end. The
// successor may have renewed all others.
func TestNeedlessRevocations(t *testing.T) {
	tier.Need(t, tier.CI)
	const full, early = protocol.MaxRevoked, 150
	m := newMachine(t)
	m.unchecked = true
	m.bootstrapAt(state.FeatureLevel, 0)
	m.revokeRange(0, early)
	m.nameSuccessor("lost")
	m.revokeRange(early, 2*early)
	m.nameSuccessor("second")
	m.revokeRange(2*early, full+200)
	m.wantRevoked(0, full+200)
	m.dropOldAuthority()
	m.revokeRange(full+200, full+210)
	m.wantRevoked(early, full+210)
}

// TestMaxRevokedLevel3: what the error of a full list advises works.
func TestMaxRevokedLevel3(t *testing.T) {
	tier.Need(t, tier.Full)
	const full = protocol.MaxRevokedLevel3
	m := newMachine(t)
	m.unchecked = true
	m.bootstrapAt(state.FeatureLevel, 0)
	m.revokeRange(0, full)
	wantLimit(t, m, revokeCommand(full))
	m.nameSuccessor("new")
	m.dropOldAuthority()
	m.revokeRange(full, full+200)
	if err := state.Check(m.table); err != nil {
		t.Fatal(err)
	}
}
