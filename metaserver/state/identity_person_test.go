package state_test

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func machineWithStaffAt(t *testing.T, level uint32) *machine {
	m := newMachine(t)
	m.bootstrapAt(level, 3)
	for _, c := range staffCommands() {
		m.mustApply(c)
	}
	return m
}

func (m *machine) hasSubjectEnded(subject string, issued protocol.Version) bool {
	provider := m.identityRow(ssoID)
	_, ended, err := state.FindPerson(m.table, provider, subject)
	if err != nil {
		m.tb.Fatal(err)
	}
	return issued.Less(ended.Max(state.VersionFromPB(provider.SessionsEnded)))
}

func TestPersonsJobEndsWithALaterUser(t *testing.T) {
	tier.Need(t, tier.CI)
	sam := identityID(identities.User, "person sam")
	for what, change := range map[string]func(*machine) *record.Command{
		"deleted": func(*machine) *record.Command { return removeIdentityCommand(sam, false) },
		"revoked": func(*machine) *record.Command { return endSessionsCommand(sam) },
		"disabled": func(m *machine) *record.Command {
			return m.editIdentity(sam, func(x *pb.Identity) { x.Disabled = true })
		},
		"unlinked": func(m *machine) *record.Command { return m.editIdentity(sam, func(x *pb.Identity) { x.Account = nil }) },
	} {
		for _, level := range []uint32{5, 6} {
			m := machineWithStaffAt(t, level)
			m.mustApply(commitCommand(&pb.CommitRequest{Bucket: "limits", Name: "sam/object"}))
			begin := deletePrefixCommand("sam/")
			begin.Actor = &pb.Actor{Ids: []string{ciID, ssoID}, Subject: "sam", Issued: versionPB(m.Version())}
			job := resultVersion(m.mustApply(begin))
			m.mustApply(signInCommand("sam", "ops"))
			m.mustApply(change(m))
			if goesOn := m.mustApply(prefixStepCommand(job, "", 10)).GetPrefixStep().GetEnded() > 0; goesOn != (level == 5) {
				t.Errorf("%s at level %d: the job goes on: %t", what, level, goesOn)
			}
		}
	}
}

func TestPersonStaysEnded(t *testing.T) {
	tier.Need(t, tier.CI)
	m := machineWithStaffAt(t, 6)
	issued := m.Version()
	m.mustApply(removeIdentityCommand(patID, false))
	m.mustApply(m.editIdentity(ssoID, func(x *pb.Identity) { x.Description = "changed" }))
	later := m.Version()
	if m.hasSubjectEnded("sam", issued) {
		t.Error("the deletion has ended another person's session")
	}
	for i := range 256 { // The last one displaces the entry of pat.
		m.mustApply(removeIdentityCommand(m.mustApply(signInCommand(fmt.Sprint("p", i), "ops")).GetIdentity().GetId(), false))
		if !m.hasSubjectEnded("pat", issued) || m.hasSubjectEnded("pat", later) {
			t.Fatalf("after %d other deletions, not exactly the earlier session has ended", i+1)
		}
	}
}

func sampleRowsOfPeople() []sample {
	return []sample{
		{"row key with makers", &record.Key{
			Makers: &record.KeyMakers{UserIds: []string{patID}, Complete: true}, OldMakers: &record.KeyMakers{UserIds: []string{annID}},
		}},
		{"row provider with ended subjects", &record.Identity{EndedSubjects: []byte("a hash and a version")}},
	}
}
