package replicate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestCopyIsNoMoreOpenThanItsSource(t *testing.T) {
	tier.Need(t, tier.CI)
	s := startSites(t)
	plain, finance := client.BucketChange{}, client.BucketChange{Owner: new("finance")}
	s.with("owner", finance, testOwnerFollows)
	s.with("deny", plain, testDenyAppliesAtOnce)
	s.with("hidden policy", plain, testHiddenPolicyClosesTheCopy)
	s.with("made first", finance, testBucketOfAnotherTenantIsRefused)
	s.with("own objects", finance, testOwnObjectsAreNotHandedOver)
	s.with("failed back", plain, testRemovedAllowEndsAfterFailback)
	s.with("name taken", plain, testDefaultOwnersCopyIsNotHandedOver)
}

func (s *sites) newTargetKey(owner string) string {
	return s.createKey(s.target, &pb.KeyCreateRequest{Owner: owner, Grants: grants(access.All)}).ID
}

func testOwnerFollows(s *sites) {
	cfg, keys := Config{Source: s.source}, map[string]string{}
	for _, owner := range []string{protocol.DefaultOwner, "finance", "web"} {
		keys[owner] = s.newTargetKey(owner)
	}
	expectOnly := func(want string) {
		s.Helper()
		for owner, key := range keys {
			if got := s.mayRead(s.target, key, "a"); got != (owner == want) {
				s.Errorf("the source belongs to %s, and a key of %s may read the copy: %v", want, owner, got)
			}
		}
	}
	s.must((&bucket{replicator: &replicator{Config: s.config(cfg)}, name: s.bucket}).createTarget(s.Context(), client.BucketChange{}))
	expectOnly("finance")
	for _, owner := range []string{"web", protocol.DefaultOwner, "finance"} {
		s.set(s.source, client.BucketChange{Owner: &owner})
		s.replicate(cfg)
		expectOnly(owner)
	}
	s.set(s.target, client.BucketChange{Owner: new(protocol.DefaultOwner)}) // as release 0.9 has left its copies
	s.replicate(cfg)
	expectOnly("finance")
}

func testDenyAppliesAtOnce(s *sites) {
	key := s.newTargetKey("")
	s.put(s.source, "secret/a", "1")
	s.set(s.source, settingOf(pb.SettingKind_SETTING_KIND_POLICY, fmt.Sprintf(`{"Statement":[
		{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::%s/*"},
		{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::%[1]s/secret/*","Condition":{"Null":{"aws:userid":"false"}}}]}`, s.bucket)))
	s.replicate(Config{Source: s.source})
	s.expect(s.target, "secret/a", "1")
	if s.mayRead(s.target, key, "secret/a") || !s.mayRead(s.target, key, "other") {
		s.Error("the copy does not deny what its source does")
	}
	s.set(s.source, settingOf(pb.SettingKind_SETTING_KIND_POLICY, ""))
	s.replicate(Config{Source: s.source})
	if !s.mayRead(s.target, key, "secret/a") {
		s.Error("the copy keeps a Deny that its source has lifted")
	}
}

func testHiddenPolicyClosesTheCopy(s *sites) {
	key := s.newTargetKey("")
	s.put(s.source, "a", "1")
	policy := `{"Statement":[{"Effect":"Deny","Action":"s3:GetBucketPolicy","Resource":"arn:aws:s3:::*"}]}`
	s.try(Config{Source: s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Replicate), Policy: policy})})
	s.expect(s.target, "a", "1")
	if s.mayRead(s.target, key, "a") {
		s.Error("the copy is open, though its source may have a Deny")
	}
}

func testBucketOfAnotherTenantIsRefused(s *sites) {
	s.put(s.source, "a", "of finance")
	s.check(s.target.CreateBucket(s.Context(), s.bucket, client.BucketChange{Owner: new("web")}))
	if r := s.try(Config{Source: s.source, Filter: s.filter("made-f*", "")}); !strings.Contains(r.Error, "has another owner here") || r.Versions > 0 {
		s.Errorf("%+v", r)
	}
	s.replicate(Config{Source: s.source})
	s.expect(s.target, "a", "of finance")
}

func testOwnObjectsAreNotHandedOver(s *sites) {
	s.put(s.source, "a", "of finance")
	s.put(s.target, "own", "of the target")
	if r := s.try(Config{Source: s.source}); !strings.Contains(r.Error, "--owner finance") || s.mayRead(s.target, s.newTargetKey("finance"), "own") {
		s.Errorf("%+v", r)
	}
	s.set(s.target, client.BucketChange{Owner: new("finance")})
	s.replicate(Config{Source: s.source})
	s.expect(s.target, "a", "of finance")
}

func testRemovedAllowEndsAfterFailback(s *sites) {
	s.put(s.source, "a", "1")
	s.set(s.source, s.openPrefix(""))
	s.replicate(Config{})
	_, promoted := s.promote(s.target)
	s.replicate(Config{Source: s.target, Target: s.source, Rejoin: promoted.Complete})
	_, promoted = s.promote(s.source)
	s.replicate(Config{Rejoin: promoted.Complete})
	if !s.isPublic(s.target, "a") {
		s.Fatal("the second site has lost a policy that the first still has")
	}
	s.set(s.source, s.openPrefix("public/"))
	s.replicate(Config{})
	if s.isPublic(s.target, "a") {
		s.Error("the second site allows what the first no longer does")
	}
	s.promote(s.target)
	if !carry.Policy.Same(s.settings(s.source), s.settings(s.target)) {
		s.Error("the next promotion does not bring the new policy")
	}
}

func testDefaultOwnersCopyIsNotHandedOver(s *sites) {
	s.put(s.source, "a", "of the default owner")
	s.replicate(Config{Source: s.source})
	s.reuseName(s.source)
	s.requireOwnerRefused(Config{Source: s.source, StartOver: true}, s.target)
}
