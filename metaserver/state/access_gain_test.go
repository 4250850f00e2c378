package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func policyWith(effect, principal string) string {
	return `{"Statement":{"Effect":"` + effect + `",` + principal + `"Action":"s3:DeleteObject","Resource":"arn:aws:s3:::limits/*"}}`
}

// marked returns c as a leader would propose it now.
func (m *machine) marked(c *record.Command) *record.Command {
	m.tb.Helper()
	if err := state.MarkKeptRights(m.table, c); err != nil {
		m.tb.Fatal(err)
	}
	return c
}

func TestOnlyALossEndsAJob(t *testing.T) {
	tier.Need(t, tier.CI)
	type step func(*machine) *record.Command
	edit := func(id string, edit func(*pb.Identity)) step {
		return func(m *machine) *record.Command { return m.editIdentity(id, edit) }
	}
	says := func(effect string) func(*pb.Identity) {
		return func(x *pb.Identity) { identities.SetDocument(x, policyWith(effect, "")) }
	}
	newPolicy := func(effect string) step {
		return func(*machine) *record.Command {
			return putIdentityCommand(newIdentity(identities.Policy, "more", says(effect)))
		}
	}
	ofBucket := func(effect string) step {
		return func(*machine) *record.Command {
			setting := &pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_POLICY, Value: []byte(policyWith(effect, `"Principal":"*",`))}
			return &record.Command{Body: &record.Command_UpdateBucket{UpdateBucket: &pb.BucketUpdateRequest{Bucket: "limits", Change: &pb.BucketChange{Settings: []*pb.BucketSetting{setting}}}}}
		}
	}
	limit := func(policy string) step {
		return func(m *machine) *record.Command {
			k, _ := state.FindKey(m.table, patKey)
			return &record.Command{Body: &record.Command_ImportKey{ImportKey: &record.ImportKey{Id: patKey, UserId: patID, IfVersion: k.Version, Grants: grantsPB("all:limits"), Policy: policy}}}
		}
	}
	attach := edit(adminsID, func(x *pb.Identity) { x.Attached = append(x.Attached, "more") })
	mirror := func(*machine) *record.Command {
		return putIdentityCommand(newIdentity(identities.Group, "choir", func(x *pb.Identity) {
			x.Mirror, x.Attached = &pb.Mirror{Provider: "sso", Group: "choir"}, []string{"more"}
		}))
	}
	signIn := func(*machine) *record.Command { return signInCommand("pat", "ops", "choir") }
	for what, c := range map[string]struct {
		steps []step
		ends  bool
	}{
		"a grant":               {[]step{edit(patID, func(x *pb.Identity) { x.Grants = grantsPB("read:*") })}, false},
		"a group":               {[]step{edit(patID, func(x *pb.Identity) { x.Groups = []string{"staff"} })}, false},
		"a new Allow":           {[]step{newPolicy("Allow"), attach}, false},
		"a new Deny":            {[]step{newPolicy("Deny"), attach}, true},
		"a mirror that allows":  {[]step{newPolicy("Allow"), mirror, signIn}, false},
		"a mirror that denies":  {[]step{newPolicy("Deny"), mirror, signIn}, true},
		"a disabled group":      {[]step{edit(adminsID, func(x *pb.Identity) { x.Disabled = true })}, true},
		"a detached policy":     {[]step{edit(adminsID, func(x *pb.Identity) { x.Attached = x.Attached[:1] })}, true},
		"the bucket allows":     {[]step{ofBucket("Allow"), ofBucket("Allow")}, false},
		"the bucket has denied": {[]step{ofBucket("Allow"), ofBucket("Deny"), ofBucket("Allow")}, true},
		"a wider limit":         {[]step{limit(policyWith("Allow", ""))}, false},
		"a narrower limit":      {[]step{limit(policyWith("Deny", "")), limit("")}, true},
	} {
		for _, level := range []uint32{4, 5} {
			m := machineWithJobRights(t, level)
			m.mustApply(limit("")(m))
			job := m.beginJobOfPat()
			for _, next := range c.steps {
				m.mustApply(m.marked(next(m)))
			}
			if ended := m.mustApply(prefixStepCommand(job, "", 10)).GetPrefixStep().GetEnded() == 0; ended != (c.ends || level < 5) {
				t.Errorf("%s at level %d: the job has ended: %t", what, level, ended)
			}
		}
	}

	m := machineWithJobRights(t, 5)
	m.mustApply(m.marked(newPolicy("Allow")(m)))
	late := m.marked(attach(m))
	m.mustApply(m.marked(m.editIdentity(identityID(identities.Policy, "more"), says("Deny"))))
	job := m.beginJobOfPat()
	if m.mustApply(late); m.mustApply(prefixStepCommand(job, "", 10)).GetPrefixStep().GetEnded() > 0 {
		t.Error("the job has outlasted a Deny that the proposer had not seen")
	}
}

func machineWithJobRights(t *testing.T, level uint32) *machine {
	m := newMachine(t)
	m.bootstrapAt(level, 3)
	for _, c := range staffCommands() {
		m.mustApply(c)
	}
	m.mustApply(m.editIdentity(rulesID, func(x *pb.Identity) { identities.SetDocument(x, policyWith("Allow", "")) }))
	m.mustApply(commitCommand(&pb.CommitRequest{Bucket: "limits", Name: "pat/object"}))
	return m
}

func (m *machine) beginJobOfPat() protocol.Version {
	begin := deletePrefixCommand("pat/")
	begin.Actor = &pb.Actor{Key: patKey, Ids: []string{patID, ssoID}, Issued: versionPB(m.Version())}
	return resultVersion(m.mustApply(begin))
}

func TestTenantsLeaveAReserve(t *testing.T) {
	m := machineWithStaff(t)
	nearlyFull := &record.Cluster{Identities: protocol.MaxIdentities - 100, UserKeys: protocol.MaxUserKeys - 100}
	for _, check := range []func(state.Reader, *record.Cluster, string) error{state.CheckShareOfIdentities, state.CheckShareOfKeys} {
		if err := check(m.table, nearlyFull, protocol.DefaultOwner); protocol.KindOf(err) != protocol.LimitExceeded {
			t.Errorf("an owner who has its share: %v", err)
		}
		if check(m.table, nearlyFull, "newcomer") != nil || check(m.table, m.clusterOfIdentities(), protocol.DefaultOwner) != nil {
			t.Error("an owner is refused below its share")
		}
	}
}
