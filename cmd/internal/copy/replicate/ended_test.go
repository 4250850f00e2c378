package replicate

import (
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestEndedAccess has new sites for each case. In each, the clients have moved from a to b, and a follows b.
func TestEndedAccess(t *testing.T) {
	tier.Need(t, tier.CI)
	startSites(t).with("identities", client.BucketChange{}, testRestrictedIdentities)
	startSites(t).with("keys", client.BucketChange{}, testRestrictedKeys)
	startSites(t).with("own decisions", client.BucketChange{}, testOwnDecisionsAreReported)
}

// TestNobodyIsLockedOut has sites like TestEndedAccess.
func TestNobodyIsLockedOut(t *testing.T) {
	tier.Need(t, tier.CI)
	startSites(t).with("unfinished", client.BucketChange{}, testUnfinishedDisabling)
	startSites(t).with("replaced", client.BucketChange{}, testNewOperatorAndNewGroup)
}

// member is a user who may read through a group and a policy, all of the same name.
type member struct {
	user, group, policy *pb.IdentityRef
	key                 string
}

func policyOf(effect string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"` + effect + `","Action":"s3:GetObject","Resource":"arn:aws:s3:::*/*"}]}`
}

func (s *sites) addMember(name string) (m member) {
	policy := &pb.Identity{Kind: identities.Policy, Name: name}
	identities.SetDocument(policy, policyOf("Allow"))
	m.policy = s.putIdentity(s.source, policy)
	m.group = s.putIdentity(s.source, &pb.Identity{Kind: identities.Group, Name: name, Attached: []string{name}})
	m.user = s.putIdentity(s.source, &pb.Identity{Kind: identities.User, Name: name, Groups: []string{name}})
	m.key = s.createKey(s.source, &pb.KeyCreateRequest{Name: name, User: name}).ID
	return m
}

func (s *sites) expectWholePromotion(c *client.Client) {
	s.Helper()
	for id, outcome := range s.promoteKeys(c, s.bucket) {
		if outcome == protocol.KeyKept || outcome == KeyFailed {
			s.Errorf("the promotion of %s ends with %q", id, outcome)
		}
	}
	s.expectNoStandby(c)
}

func testRestrictedIdentities(s *sites) {
	a, b := s.source, s.target
	leave := func(m member) { s.changeIdentity(b, m.user, func(x *pb.Identity) { x.Groups = nil }) }
	cases := map[string]struct {
		change             func(member)
		readsAtOnce, reads bool
	}{
		"leaves": {change: leave},
		"disabled-group": {change: func(m member) {
			s.changeIdentity(b, m.group, func(x *pb.Identity) { x.Disabled = true })
		}},
		"deleted-group": {change: func(m member) {
			leave(m)
			s.must(admin.New(b).DeleteIdentity(s.Context(), &pb.IdentityDeleteRequest{Identity: m.group}))
		}},
		"changed-policy": {change: func(m member) {
			s.changeIdentity(b, m.policy, func(x *pb.Identity) { identities.SetDocument(x, policyOf("Deny")) })
		}},
		"denied": {change: func(m member) {
			s.changeIdentity(b, m.user, func(x *pb.Identity) { x.InlinePolicies = []*pb.InlinePolicy{{Name: "no", Document: policyOf("Deny")}} })
		}},
		"other-right": {reads: true, change: func(m member) {
			s.changeIdentity(b, m.group, func(x *pb.Identity) {
				x.Attached, x.Grants = nil, []*pb.Grant{{Verbs: uint32(access.Read), Bucket: s.bucket}}
			})
		}},
		"gains": {readsAtOnce: true, reads: true, change: func(m member) {
			s.changeIdentity(b, m.group, func(x *pb.Identity) { x.Grants = grants(access.Write) })
		}},
		"unchanged": {readsAtOnce: true, reads: true, change: func(member) {}},
	}
	members := map[string]member{}
	for name := range cases {
		members[name] = s.addMember(name)
	}
	trusting := func(user string) string {
		return `{"Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"arn:aws:iam::ashlar:user/` + user + `"}}]}`
	}
	role := s.putIdentity(a, &pb.Identity{Kind: identities.Role, Name: "reader", Grants: grants(access.Read), TrustPolicy: trusting("gains")})
	follow := s.failOver()
	if follow(); s.findIdentity(a, role).GetDisabled() {
		s.Error("an unchanged role is disabled")
	}
	s.changeIdentity(b, role, func(x *pb.Identity) { x.TrustPolicy = trusting("unchanged") })
	for name, c := range cases {
		c.change(members[name])
	}
	for range 2 {
		if done := follow(); done.Lacks != "" || done.Notes != "" {
			s.Errorf("%+v", done.Survey)
		}
		for name, c := range cases {
			if got := s.mayRead(a, members[name].key, "a"); got != c.readsAtOnce {
				s.Errorf("%s: before the promotion, reading is allowed: %t", name, got)
			}
		}
	}
	if !s.findIdentity(a, role).GetDisabled() {
		s.Error("a role admits somebody whom the source no longer trusts")
	}
	s.expectWholePromotion(a)
	for name, c := range cases {
		if got := s.mayRead(a, members[name].key, "a"); got != c.reads || s.findIdentity(a, members[name].user).GetDisabled() {
			s.Errorf("%s: after the promotion, the user is disabled, or reading is allowed: %t", name, got)
		}
	}
}

func testRestrictedKeys(s *sites) {
	ctx, a, b := s.Context(), s.source, s.target
	s.addMember("ann")
	paused, narrowed, shortened, widened := s.createKey(a, &pb.KeyCreateRequest{User: "ann"}), s.newKey(), s.newKey(), s.newKey()
	follow := s.failOver()
	s.check(admin.New(b).SetKeyActive(ctx, paused.ID, false))
	s.check(admin.New(b).ImportKey(ctx, &pb.KeyImportRequest{Id: narrowed.ID, Update: true, Grants: grants(access.List)}))
	s.check(admin.New(b).ImportKey(ctx, &pb.KeyImportRequest{Id: widened.ID, Update: true, Grants: grants(access.Read | access.List)}))
	s.check(admin.New(b).ImportKey(ctx, &pb.KeyImportRequest{
		Id: shortened.ID, Secret: shortened.SecretText(), Replace: true, Grants: grants(access.Read), KeepMs: 3_600_000,
	}))
	ended := []access.Key{paused, narrowed, shortened}
	for range 2 {
		if done := follow(); done.Lacks != "" || !s.hasSecret(a, widened.ID, widened.SecretText()) {
			s.Errorf("a key that has only gained a right has ended, or the run has failed: %+v", done.Survey)
		}
		for i, key := range ended {
			if s.hasSecret(a, key.ID, key.SecretText()) {
				s.Errorf("the restricted key %d works at the other site", i)
			}
		}
	}
	s.check(admin.New(b).SetKeyActive(ctx, paused.ID, true))
	follow()
	s.expectWholePromotion(a)
	for i, key := range ended {
		if !s.hasSecret(a, key.ID, key.SecretText()) {
			s.Errorf("the promotion has not brought key %d back", i)
		}
	}
}

func testOwnDecisionsAreReported(s *sites) {
	ctx, a, b := s.Context(), s.source, s.target
	provider := s.putIdentity(a, &pb.Identity{Kind: identities.Provider, Name: "company", Provider: &pb.Provider{Issuer: "https://127.0.0.1:1", ClientId: "console"}})
	s.putIdentity(a, &pb.Identity{Kind: identities.Group, Name: "admins", Grants: grants(access.Admin), Mirror: &pb.Mirror{Provider: "company", Group: "it"}})
	operator := s.putIdentity(a, &pb.Identity{
		Kind: identities.User, Name: "op", Grants: grants(access.Read), Account: &pb.Account{Provider: "company", Subject: "1", ClaimedGroups: []string{"it"}, SignedInUnixMs: 1},
	})
	ann, bob := s.addMember("ann"), s.addMember("bob")
	follow := s.failOver()
	follow()

	s.changeIdentity(a, ann.group, func(x *pb.Identity) { x.Grants = grants(access.Write) })
	s.changeIdentity(b, operator, func(x *pb.Identity) { x.Grants = nil })
	s.changeIdentity(b, provider, func(x *pb.Identity) { x.Disabled = true })
	done := follow()
	if !s.mayRead(a, ann.key, "a") || s.findIdentity(a, operator).GetDisabled() || s.findIdentity(a, provider).GetDisabled() {
		s.Error("a right that was given here has disabled its user, or the source has locked out the operators")
	}
	if done.Lacks != "" || !strings.Contains(string(done.Notes), `provider "company", group "ann"`) {
		s.Errorf("%+v", done.Survey)
	}

	s.changeIdentity(a, bob.user, func(x *pb.Identity) { x.Description = "changed here" })
	s.changeIdentity(b, bob.user, func(x *pb.Identity) { x.Disabled = true })
	for _, isActive := range []bool{false, true} {
		s.check(admin.New(a).SetKeyActive(ctx, ann.key, isActive))
	}
	s.check(admin.New(b).SetKeyActive(ctx, ann.key, false))
	if lacks := string(follow().Lacks); !strings.Contains(lacks, `user "bob"`) || !strings.Contains(lacks, ann.key) {
		s.Errorf("the run does not fail for access that stays: %s", lacks)
	}
	s.changeIdentity(a, bob.user, func(x *pb.Identity) { x.Disabled = true })
	s.check(admin.New(a).SetKeyActive(ctx, ann.key, false))
	if lacks := follow().Lacks; lacks != "" {
		s.Errorf("after the remedy: %s", lacks)
	}
}

func testUnfinishedDisabling(s *sites) {
	ctx, a, b := s.Context(), s.source, s.target
	uncopied, early, late, barred := s.addMember("uncopied"), s.addMember("early"), s.addMember("late"), s.addMember("barred")
	follow := s.failOver()
	rejoined := s.status(b).Complete
	follow()
	setDisabled := func(c *client.Client, ref *pb.IdentityRef, disabled bool) {
		s.changeIdentity(c, ref, func(x *pb.Identity) { x.Disabled = disabled })
	}
	copyOnly := func() *keyCopy { // Without the version of the rejoin, it disables nothing.
		k, err := newReplicator(s.config(Config{Source: b, Target: a})).copyKeys(ctx, following{})
		s.must(err)
		k.stillInForce = nil
		return k
	}

	setDisabled(b, uncopied.user, true)
	k := copyOnly()
	delete(k.copied, uncopied.user.GetId()) // as after a failed fetch
	s.must(k.followEnds(ctx, rejoined))
	if s.findIdentity(a, uncopied.user).GetDisabled() {
		s.Error("a user is disabled without a record")
	}

	// interrupt stops disable at its write of the identity.
	interrupt := func(m member) {
		e := &endedAccess{keyCopy: copyOnly(), findUnsent: func() (map[string]bool, error) { return map[string]bool{}, nil }}
		own := s.findIdentity(a, m.user)
		own.Groups = []string{"missing"}
		if e.disable(ctx, own) == nil {
			s.Fatal("the write has succeeded")
		}
	}
	interrupt(barred)
	interrupt(early)
	setDisabled(a, early.user, true) // The write has arrived, and the process has died.
	s.changeIdentity(b, early.user, func(x *pb.Identity) { x.Description = "copied again" })
	follow()
	setDisabled(a, barred.user, true) // by an operator
	interrupt(late)
	setDisabled(a, late.user, true)
	s.expectOutcomes(Promoter{Target: a})
	if !s.mayRead(a, early.key, "a") || !s.mayRead(a, late.key, "a") || s.mayRead(a, barred.key, "a") {
		s.Error("the promotion enables the wrong users")
	}
}

func testNewOperatorAndNewGroup(s *sites) {
	a, b := s.source, s.target
	s.putIdentity(a, &pb.Identity{Kind: identities.Provider, Name: "company", Provider: &pb.Provider{Issuer: "https://127.0.0.1:1", ClientId: "console"}})
	s.putIdentity(a, &pb.Identity{Kind: identities.Group, Name: "admins", Grants: grants(access.Admin), Mirror: &pb.Mirror{Provider: "company", Group: "it"}})
	s.putIdentity(a, &pb.Identity{Kind: identities.Group, Name: "sales", Grants: grants(access.Read), Mirror: &pb.Mirror{Provider: "company", Group: "sales"}})
	moved := s.putIdentity(a, &pb.Identity{
		Kind: identities.User, Name: "op", Account: &pb.Account{Provider: "company", Subject: "1", ClaimedGroups: []string{"sales"}, SignedInUnixMs: 1},
	})
	same, narrowed, ann := s.addMember("same"), s.addMember("narrowed"), s.addMember("ann")
	follow := s.failOver()

	s.changeIdentity(b, moved, func(x *pb.Identity) { x.Account.ClaimedGroups = []string{"it"} })
	for m, attached := range map[member][]string{same: {"same"}, narrowed: nil} {
		s.changeIdentity(b, m.user, func(x *pb.Identity) { x.Groups = nil })
		s.must(admin.New(b).DeleteIdentity(s.Context(), &pb.IdentityDeleteRequest{Identity: m.group}))
		s.putIdentity(b, &pb.Identity{Kind: identities.Group, Name: m.group.GetName(), Attached: attached})
		s.changeIdentity(b, m.user, func(x *pb.Identity) { x.Groups = []string{m.group.GetName()} })
	}
	s.putIdentity(a, &pb.Identity{Kind: identities.Group, Name: "taken", Grants: grants(access.Write)})
	s.putIdentity(b, &pb.Identity{Kind: identities.Group, Name: "taken"})
	s.changeIdentity(b, ann.user, func(x *pb.Identity) { x.Groups = []string{"taken"} })
	for range 2 {
		if follow(); s.findIdentity(a, moved).GetDisabled() {
			s.Error("a person who has joined the operators is locked out")
		}
		if !s.mayRead(a, same.key, "a") || s.mayRead(a, narrowed.key, "a") {
			s.Error("a group that was created again is not compared with its new rights")
		}
	}
	_, done, err := Promoter{Target: a}.Promote(s.Context(), s.bucket)
	s.must(err)
	if !slices.ContainsFunc(done, func(p KeyPromotion) bool { return strings.Contains(p.Why, "ashlar user set ann --disabled=false") }) {
		s.Errorf("the promotion does not say that a user stays disabled: %+v", done)
	}
	if s.findIdentity(a, narrowed.group).GetDisabled() {
		s.Error("the promotion has not enabled a group that was created again")
	}
}
