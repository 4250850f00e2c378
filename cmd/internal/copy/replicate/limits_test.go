package replicate

import (
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestLimits(t *testing.T) {
	startSites(t).with("limits", client.BucketChange{}, testLimitsThereAndBack)
}

func TestPromotionAboveQuota(t *testing.T) {
	startSites(t).with("above quota", client.BucketChange{Owner: new("finance")}, func(s *sites) {
		s.put(s.source, "a", "more than the quota")
		s.runWithKeys(Config{Source: s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Replicate, access.Secrets)})})
		s.set(s.target, client.BucketChange{Owner: new(protocol.DefaultOwner)}) // as release 0.9 has left its copies
		promote := func(quota uint64) (failed []LeftOut, owner string) {
			_, _, err := admin.New(s.target).SetLimit(s.Context(), identities.OwnerLimit("finance"), func(l *pb.Limit) { l.QuotaBytes = quota })
			s.must(err)
			done, _ := s.promote(s.target)
			b, err := s.target.Bucket(s.Context(), s.bucket)
			s.must(err)
			return done.Failed, b.Owner
		}
		if failed, owner := promote(1); len(failed) != 1 || owner == "finance" {
			s.Errorf("above the quota, the owner is %q, and these have failed: %v", owner, failed)
		}
		if failed, owner := promote(100); len(failed) != 0 || owner != "finance" {
			s.Errorf("within the quota, the owner is %q, and these have failed: %v", owner, failed)
		}
	})
}

func (s *sites) setRequests(c *client.Client, ref *pb.IdentityRef, n uint64) {
	s.Helper()
	_, _, err := admin.New(c).SetLimit(s.Context(), ref, func(l *pb.Limit) { l.RequestsPerSecond = n })
	s.must(err)
}

func (s *sites) expectRequests(c *client.Client, want map[*pb.IdentityRef]uint64) {
	s.Helper()
	for ref, n := range want {
		if got := s.findIdentity(c, ref).GetLimit().GetRequestsPerSecond(); got != n {
			s.Errorf("the limit %s is %d, not %d", ref.GetName(), got, n)
		}
	}
}

func testLimitsThereAndBack(s *sites) {
	a, b := s.source, s.target
	user := s.putIdentity(a, &pb.Identity{Kind: identities.User, Name: "ann"})
	owner, ann, anna := identities.OwnerLimit(""), identities.UserLimit("", "ann"), identities.UserLimit("", "anna")
	removed, renewed, local := identities.KeyLimit("removed"), identities.KeyLimit("renewed"), identities.KeyLimit("local")
	for _, ref := range []*pb.IdentityRef{owner, ann, removed, renewed, local} {
		s.setRequests(a, ref, 10)
	}
	s.setRequests(b, local, 5)
	s.put(a, "a", "more than the quota")
	_, _, err := admin.New(a).SetLimit(s.Context(), owner, func(l *pb.Limit) { l.QuotaBytes = 1 })
	s.must(err)

	site := s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Replicate, access.Secrets)})
	if done := s.runWithKeys(Config{Source: site}); done.Identities != 6 || done.Lacks != "" {
		s.Fatalf("%+v", done)
	}
	s.expect(b, "a", "more than the quota")
	s.expectOutcomes(Promoter{Target: b, DryRun: true}, "owner", "added")
	s.expectRequests(b, map[*pb.IdentityRef]uint64{owner: 0, ann: 0})
	s.expectOutcomes(Promoter{Target: b}, "owner", "added", "key/local", "kept")
	s.expectRequests(b, map[*pb.IdentityRef]uint64{owner: 10, ann: 10, removed: 10, local: 5})
	if s.findIdentity(b, owner).GetLimit().GetQuotaBytes() != 1 {
		s.Error("the quota has not arrived")
	}

	s.setRequests(b, owner, 20)
	s.setRequests(b, removed, 0)
	s.setRequests(b, renewed, 0)
	s.setRequests(b, renewed, 30)
	s.changeIdentity(b, user, func(x *pb.Identity) { x.Name = "anna" })
	s.runWithKeys(Config{Source: b, Target: a, Rejoin: s.status(b).Complete})
	s.expectRequests(a, map[*pb.IdentityRef]uint64{owner: 10, removed: 10})
	s.expectOutcomes(Promoter{Target: a}, "owner", "changed", "key/removed", IdentityDeleted, "anna", "changed")
	s.expectRequests(a, map[*pb.IdentityRef]uint64{owner: 20, ann: 0, anna: 10, removed: 0, renewed: 30})
	if s.findIdentity(a, renewed).GetId() != s.findIdentity(b, renewed).GetId() {
		s.Error("a limit that was set again has two ids, so its next removal would not be replicated")
	}
	s.expectNoStandby(a)
}

func TestAUserThatReplacesANamesakeArrivesWithItsLimit(t *testing.T) {
	for name, changesAtHome := range map[string]bool{"deleted by replication": false, "deleted by the promotion": true} {
		t.Run(name, func(t *testing.T) {
			startSites(t).with("namesake", client.BucketChange{}, func(s *sites) {
				a, b := s.source, s.target
				limit, ann := identities.UserLimit("", "ann"), &pb.Identity{Kind: identities.User, Name: "ann"}
				former := s.putIdentity(a, ann)
				s.setRequests(a, limit, 10)
				s.runWithKeys(Config{Source: s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Replicate, access.Secrets)})})
				s.expectOutcomes(Promoter{Target: b}, "ann", "added")

				s.must(deleteIdentity(s.Context(), b, s.findIdentity(b, former)))
				s.putIdentity(b, ann)
				s.setRequests(b, limit, 10)
				back := Config{Source: b, Target: a, Rejoin: s.status(b).Complete}
				if changesAtHome {
					s.changeIdentity(a, former, func(x *pb.Identity) { x.Disabled = true })
				}
				s.runWithKeys(back)
				s.expectOutcomes(Promoter{Target: a, Overwrite: changesAtHome})
				s.expectRequests(a, map[*pb.IdentityRef]uint64{limit: 10})
			})
		})
	}
}
