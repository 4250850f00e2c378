package replicate

import (
	"errors"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// TestIdentities has new sites for each case, because identities belong to the whole source.
func TestIdentities(t *testing.T) {
	tier.Need(t, tier.CI)
	startSites(t).with("there and back", client.BucketChange{}, testIdentitiesThereAndBack)
	startSites(t).with("same name", client.BucketChange{}, testGroupWithTheSameName)
	startSites(t).with("operators", client.BucketChange{}, testOperatorsStay)
	startSites(t).with("leaving", client.BucketChange{}, testLeavingTravels)
	startSites(t).with("returning", client.BucketChange{}, testReturningTravels)
	startSites(t).with("disabled", client.BucketChange{}, testOperatorsDisablingTravels)
	startSites(t).with("renamed", client.BucketChange{}, testNameOfARenamedGroup)
}

func (s *sites) putIdentity(c *client.Client, x *pb.Identity) *pb.IdentityRef {
	s.Helper()
	resp, err := admin.New(c).PutIdentity(s.Context(), &pb.IdentityPutRequest{Identity: x})
	s.must(err)
	return identities.Ref(resp.GetIdentity())
}

func (s *sites) changeIdentity(c *client.Client, ref *pb.IdentityRef, edit func(*pb.Identity)) {
	s.Helper()
	s.check(admin.New(c).UpdateIdentity(s.Context(), ref, func(x *pb.Identity) error { edit(x); return nil }))
}

// findIdentity returns nil if there is none.
func (s *sites) findIdentity(c *client.Client, ref *pb.IdentityRef) *pb.Identity {
	s.Helper()
	x, err := admin.New(c).Identity(s.Context(), &pb.IdentityRef{Kind: ref.GetKind(), Name: ref.GetName()})
	if !errors.Is(err, client.ErrNotFound) {
		s.must(err)
	}
	return x
}

// expectOutcomes promotes, and checks pairs of a name and its outcome.
func (s *sites) expectOutcomes(p Promoter, pairs ...string) {
	s.Helper()
	_, done, err := p.Promote(s.Context(), s.bucket)
	s.must(err)
	got := map[string]string{}
	for _, k := range done {
		got[k.Name] = k.Outcome
	}
	for i := 0; i < len(pairs); i += 2 {
		if got[pairs[i]] != pairs[i+1] {
			s.Fatalf("%s is %q, not %q: %+v", pairs[i], got[pairs[i]], pairs[i+1], done)
		}
	}
}

// addStaff gives the source a group that may read all but the object secret, and its member ann.
func (s *sites) addStaff() (group, ann *pb.IdentityRef) {
	policy := &pb.Identity{Kind: identities.Policy, Name: "hide"}
	identities.SetDocument(policy, `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"s3:*","Resource":"arn:aws:s3:::*/secret"}]}`)
	s.putIdentity(s.source, policy)
	group = s.putIdentity(s.source, &pb.Identity{Kind: identities.Group, Name: "staff", Grants: grants(access.Read), Attached: []string{"hide"}})
	return group, s.putIdentity(s.source, &pb.Identity{Kind: identities.User, Name: "ann", Groups: []string{"staff"}})
}

func (s *sites) expectNoStandby(c *client.Client) {
	s.Helper()
	if left, err := readStandbyKeys(s.Context(), c); err != nil || len(left) > 0 {
		s.Errorf("these still wait: %v, %v", left, err)
	}
}

func testIdentitiesThereAndBack(s *sites) {
	ctx, a, b := s.Context(), s.source, s.target
	staff, ann := s.addStaff()
	user := func(name string) *pb.IdentityRef {
		return s.putIdentity(a, &pb.Identity{Kind: identities.User, Name: name, Grants: grants(access.Read)})
	}
	deletedLate, disabledLate, deletedAtB, deletedEarly, deletedAfter := user("bob"), user("cy"), user("di"), user("ed"), user("flo")
	// The limit of this key is wider than its user's rights.
	wide := s.createKey(a, &pb.KeyCreateRequest{Name: "wide", User: "ann", Grants: grants(access.All)})
	off, dis := s.createKey(a, &pb.KeyCreateRequest{Name: "off", User: "ann"}), s.createKey(a, &pb.KeyCreateRequest{Name: "dis", User: "di"})
	s.check(admin.New(a).SetKeyActive(ctx, off.ID, false))

	if done, err := Run(ctx, s.config(Config{})); err != nil || !strings.Contains(string(done.Notes), "nor are users") {
		s.Errorf("without Keys: %+v, %v", done, err)
	}
	site := s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Replicate, access.Secrets)})
	s.runWithKeys(Config{Source: site})
	s.must(admin.New(a).DeleteIdentity(ctx, &pb.IdentityDeleteRequest{Identity: deletedEarly}))
	s.changeIdentity(a, ann, func(x *pb.Identity) { x.Name, ann.Name = "anna", "anna" })
	if done := s.runWithKeys(Config{Source: site}); done.Identities != 7 || done.Lacks != "" || s.findIdentity(b, staff) != nil {
		s.Fatalf("the identities are not all there, or are in force: %+v", done)
	}
	// These two changes never reach the second site, but the objects catch up once more.
	s.must(admin.New(a).DeleteIdentity(ctx, &pb.IdentityDeleteRequest{Identity: deletedLate}))
	s.changeIdentity(a, disabledLate, func(x *pb.Identity) { x.Disabled = true })
	s.put(a, "a", "1")
	s.replicate(Config{})

	for _, dryRun := range []bool{true, false} {
		s.expectOutcomes(Promoter{Target: b, DryRun: dryRun}, "hide", "added", "staff", "added", "anna", "added", "wide", "added", "ed", "")
		if (s.findIdentity(b, ann) == nil) != dryRun {
			s.Fatalf("with DryRun %t, the user is %v", dryRun, s.findIdentity(b, ann))
		}
	}
	if !s.mayRead(b, wide.ID, "a") || s.mayRead(b, wide.ID, "secret") || s.mayRead(b, off.ID, "a") || s.findIdentity(b, ann).GetId() != ann.GetId() {
		s.Error("a key has other rights than at the source, or its user another id")
	}
	s.expectNoStandby(b)

	s.changeIdentity(b, staff, func(x *pb.Identity) { x.Attached = nil })
	s.must(admin.New(b).DeleteIdentity(ctx, &pb.IdentityDeleteRequest{Identity: &pb.IdentityRef{Kind: identities.Policy, Name: "hide"}}))
	s.must(admin.New(b).DeleteIdentity(ctx, &pb.IdentityDeleteRequest{Identity: deletedAtB}))
	s.runWithKeys(Config{Source: b, Target: a, Rejoin: s.status(b).Complete})
	if _, err := admin.New(a).Key(ctx, dis.ID); s.findIdentity(a, deletedAtB) != nil || err == nil || s.mayRead(a, wide.ID, "secret") {
		s.Error("before the promotion, a deleted user is still in force, or a Deny is gone")
	}
	s.expectOutcomes(Promoter{Target: a}, "staff", "changed", "hide", IdentityDeleted, "anna", "unchanged", "wide", "unchanged", "bob", "kept", "cy", "kept")
	if !s.mayRead(a, wide.ID, "secret") || s.findIdentity(a, deletedLate) != nil || !s.findIdentity(a, disabledLate).GetDisabled() {
		s.Error("a change of the second site is missing, or it has undone a late one")
	}

	// The second site follows again. Its own user stays in force until the source deletes it.
	s.runWithKeys(Config{Source: site, Rejoin: s.status(a).Complete})
	s.must(admin.New(a).DeleteIdentity(ctx, &pb.IdentityDeleteRequest{Identity: deletedAfter}))
	if s.runWithKeys(Config{Source: site}); s.findIdentity(b, deletedAfter) != nil || s.findIdentity(b, deletedLate) != nil {
		s.Error("a user that the source has deleted is in force at the second site")
	}
}

func testGroupWithTheSameName(s *sites) {
	s.addStaff()
	key := s.createKey(s.source, &pb.KeyCreateRequest{Name: "laptop", User: "ann"})
	s.putIdentity(s.target, &pb.Identity{Kind: identities.Group, Name: "Staff", Grants: grants(access.All)})
	s.runWithKeys(Config{Source: s.source})
	for range 2 {
		s.expectOutcomes(Promoter{Target: s.target}, "staff", "kept", "ann", KeyFailed, "laptop", KeyFailed)
	}
	// Nor does the route take the key without its user.
	if _, err := admin.New(s.target).PromoteKey(s.Context(), &pb.KeyPromoteRequest{Id: key.ID}); !errors.Is(err, client.ErrNotFound) {
		s.Errorf("a key without its user: %v", err)
	}
	s.putIdentity(s.target, &pb.Identity{Kind: identities.User, Name: "ann", Grants: grants(access.All)})
	s.expectOutcomes(Promoter{Target: s.target}, "laptop", KeyFailed)
	if _, err := admin.New(s.target).Key(s.Context(), key.ID); !errors.Is(err, client.ErrNotFound) {
		s.Fatalf("the key has arrived with other rights: %v", err)
	}
	s.expectOutcomes(Promoter{Target: s.target, Overwrite: true}, "staff", "changed", "ann", "changed", "laptop", "added")
	if !s.mayRead(s.target, key.ID, "a") || s.mayRead(s.target, key.ID, "secret") {
		s.Error("the key has other rights than at the source")
	}
	s.expectNoStandby(s.target)
}

func testOperatorsStay(s *sites) {
	a, b := s.source, s.target
	resp, err := admin.New(a).PutIdentity(s.Context(), &pb.IdentityPutRequest{
		Identity:     &pb.Identity{Kind: identities.Provider, Name: "company", Provider: &pb.Provider{Issuer: "https://127.0.0.1:1", ClientId: "console"}},
		ClientSecret: new("hush-hush"),
	})
	s.must(err)
	provider := identities.Ref(resp.GetIdentity())
	admins := s.putIdentity(a, &pb.Identity{Kind: identities.Group, Name: "admins", Grants: grants(access.Admin, access.Read), Mirror: &pb.Mirror{Provider: "company", Group: "it"}})
	s.putIdentity(a, &pb.Identity{Kind: identities.User, Name: "ann", Account: &pb.Account{Provider: "company", Subject: "1", ClaimedGroups: []string{"it"}, SignedInUnixMs: 1}})
	key := s.createKey(a, &pb.KeyCreateRequest{Name: "laptop", User: "ann"})
	notes := string(s.runWithKeys(Config{Source: a}).Notes)
	if !strings.Contains(notes, `without the grant admin: "admins"`) || !strings.Contains(notes, `without their client secret: "company"`) {
		s.Errorf("the notes are %s", notes)
	}
	source := a.Cluster()
	q := &pb.KeyStandbyRequest{Standby: &pb.StandbyKey{Source: source[:], Key: &pb.KeyInfo{Id: identities.StandbyID(admins.GetId())}, Identity: s.findIdentity(a, admins)}}
	if err := admin.New(b).SetStandbyKey(s.Context(), q); protocol.KindOf(err) != protocol.InvalidArgument {
		s.Errorf("a standby group with the grant admin: %v", err)
	}
	s.expectOutcomes(Promoter{Target: b}, "company", "added", "admins", "added", "ann", "added", "laptop", "added")
	if hasAdmin(s.findIdentity(b, admins)) || !s.mayRead(b, key.ID, "a") {
		s.Error("the source has made operators here, or a person has lost the mirrored group")
	}

	s.changeIdentity(b, provider, func(x *pb.Identity) { x.Provider.JwksUrl = "https://127.0.0.1:2" })
	s.changeIdentity(b, admins, func(x *pb.Identity) { x.Mirror.Group = "everybody" })
	s.runWithKeys(Config{Source: b, Target: a, Rejoin: s.status(b).Complete})
	s.expectOutcomes(Promoter{Target: a, Overwrite: true}, "company", "kept", "admins", KeyFailed)
	if x := s.findIdentity(a, admins); !hasAdmin(x) || x.GetMirror().GetGroup() != "it" || s.findIdentity(a, provider).GetProvider().GetJwksUrl() != "" {
		s.Errorf("the second site has chosen the operators: %v", x)
	}
}

// failOver promotes the target. The function that it returns makes the old source follow it.
func (s *sites) failOver() (follow func() Outcome) {
	s.runWithKeys(Config{Source: s.source})
	s.expectOutcomes(Promoter{Target: s.target})
	rejoin := s.status(s.target).Complete
	return func() Outcome {
		s.Helper()
		done := s.runWithKeys(Config{Source: s.target, Target: s.source, Rejoin: rejoin})
		rejoin = client.Version{}
		return done
	}
}

func testLeavingTravels(s *sites) {
	a, b := s.source, s.target
	s.putIdentity(a, &pb.Identity{Kind: identities.Provider, Name: "company", Provider: &pb.Provider{Issuer: "https://127.0.0.1:1", ClientId: "console"}})
	other := s.putIdentity(a, &pb.Identity{Kind: identities.Provider, Name: "other", Provider: &pb.Provider{Issuer: "https://127.0.0.1:2", ClientId: "console"}})
	s.putIdentity(a, &pb.Identity{Kind: identities.Group, Name: "staff", Grants: grants(access.Read), Mirror: &pb.Mirror{Provider: "company", Group: "it"}})
	ann := s.putIdentity(a, &pb.Identity{Kind: identities.User, Name: "ann", Account: &pb.Account{Provider: "company", Subject: "1", ClaimedGroups: []string{"it"}, SignedInUnixMs: 1}})
	bob := s.putIdentity(a, &pb.Identity{Kind: identities.User, Name: "bob", Grants: grants(access.Read)})
	cy := s.putIdentity(a, &pb.Identity{Kind: identities.User, Name: "cy", Grants: grants(access.Read)})
	anns, bobs := s.createKey(a, &pb.KeyCreateRequest{Name: "anns", User: "ann"}), s.createKey(a, &pb.KeyCreateRequest{Name: "bobs", User: "bob"})
	follow := s.failOver()

	// So the row is after a sign-in without a group: its date stays.
	s.changeIdentity(b, ann, func(x *pb.Identity) { x.Account.ClaimedGroups = nil })
	for _, ref := range []*pb.IdentityRef{bob, cy, other} {
		s.changeIdentity(b, ref, func(x *pb.Identity) { x.Disabled, x.Description = true, "has left" })
	}
	if follow(); s.mayRead(a, anns.ID, "a") || s.mayRead(a, bobs.ID, "a") || !s.findIdentity(a, other).GetDisabled() {
		s.Error("a person without groups, a disabled user or a disabled provider is in force at the other site")
	}
	s.must(admin.New(b).DeleteIdentity(s.Context(), &pb.IdentityDeleteRequest{Identity: cy}))
	if follow(); s.findIdentity(a, cy) != nil {
		s.Error("a user that was disabled and then deleted stays")
	}
	s.expectOutcomes(Promoter{Target: a}, "ann", "changed", "bob", "changed", "other", "changed")
	if s.mayRead(a, anns.ID, "a") || s.mayRead(a, bobs.ID, "a") {
		s.Error("somebody who has left has access after the failback")
	}
	s.expectNoStandby(a)
}

func testReturningTravels(s *sites) {
	a, b := s.source, s.target
	user := func(name string) *pb.IdentityRef {
		return s.putIdentity(a, &pb.Identity{Kind: identities.User, Name: name, Grants: grants(access.Read)})
	}
	returns, isBarredHere, isDeleted := user("ann"), user("bob"), user("cy")
	follow := s.failOver()
	for _, disabled := range []bool{true, false} {
		for _, ref := range []*pb.IdentityRef{returns, isBarredHere, isDeleted} {
			s.changeIdentity(b, ref, func(x *pb.Identity) { x.Disabled = disabled })
		}
		if follow(); !s.findIdentity(a, returns).GetDisabled() {
			s.Error("a user is enabled before the promotion")
		}
	}
	s.changeIdentity(a, isBarredHere, func(x *pb.Identity) { x.Description = "stays out" })
	s.must(admin.New(b).DeleteIdentity(s.Context(), &pb.IdentityDeleteRequest{Identity: isDeleted}))
	if follow(); s.findIdentity(a, isDeleted) != nil {
		s.Error("a user that was disabled, enabled and deleted stays")
	}
	s.expectOutcomes(Promoter{Target: a}, "ann", "changed", "bob", "kept")
	if s.findIdentity(a, returns).GetDisabled() || !s.findIdentity(a, isBarredHere).GetDisabled() {
		s.Error("the promotion enables the wrong users")
	}
}

func testNameOfARenamedGroup(s *sites) {
	a, b := s.source, s.target
	staff, _ := s.addStaff()
	key := s.createKey(a, &pb.KeyCreateRequest{Name: "laptop", User: "ann"})
	follow := s.failOver()
	s.changeIdentity(b, staff, func(x *pb.Identity) { x.Name = "veterans" })
	added := s.putIdentity(b, &pb.Identity{Kind: identities.Group, Name: "staff", Grants: grants(access.All)})
	follow()
	for _, dryRun := range []bool{true, false} {
		s.expectOutcomes(Promoter{Target: a, DryRun: dryRun}, "veterans", "changed", "staff", "added", "laptop", "unchanged")
	}
	if !s.mayRead(a, key.ID, "a") || s.mayRead(a, key.ID, "secret") || s.findIdentity(a, added).GetId() != added.GetId() {
		s.Error("the members of a group have the rights of the one that has taken its name")
	}
}

// testOperatorsDisablingTravels: the owner has disabled a user and a key at one site, and an operator at the other.
func testOperatorsDisablingTravels(s *sites) {
	a, b := s.source, s.target
	ann := s.putIdentity(a, &pb.Identity{Kind: identities.User, Name: "ann"})
	key := s.createKey(a, &pb.KeyCreateRequest{Name: "anns", User: "ann"})
	tenant := s.open(trust.Client, s.createKey(a, &pb.KeyCreateRequest{Name: "tenant", Grants: []*pb.Grant{{Verbs: uint32(access.Identity)}}}))
	disable := func(c *client.Client, disabled bool) []error {
		_, err := admin.New(c).UpdateIdentity(s.Context(), ann, func(x *pb.Identity) error { x.Disabled = disabled; return nil })
		return []error{err, c.Ask(s.Context(), protocol.PathKeySet, &pb.KeySetRequest{Id: key.ID, Inactive: disabled}, &pb.KeySetAnswer{})}
	}
	s.must(errors.Join(disable(tenant, true)...))
	follow := s.failOver()
	s.must(errors.Join(disable(b, false)...))
	s.must(errors.Join(disable(b, true)...))
	follow()
	s.expectOutcomes(Promoter{Target: a}, "ann", "unchanged", "anns", "unchanged")
	for _, err := range disable(tenant, false) {
		if protocol.KindOf(err) != protocol.Unauthorized {
			s.Errorf("after the failback, the owner undoes what an operator has done: %v", err)
		}
	}
}
