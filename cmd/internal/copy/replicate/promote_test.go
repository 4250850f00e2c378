package replicate

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

func TestNothingIsLeftOutInSilence(t *testing.T) {
	tier.Need(t, tier.CI)
	s := startSites(t)
	plain, versioned := client.BucketChange{}, client.BucketChange{Versioning: client.VersioningEnabled}
	locked := client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true}
	s.with("protection", versioned, testProtectionFollows)
	s.with("hidden", locked, testHiddenParts)
	s.with("hidden table", client.BucketChange{Owner: new("web")}, testHiddenPartTable)
	s.with("earlier release", locked, testRepairsEarlierRelease)
	s.with("purge later", versioned, testPurgeCatchesUp)
	s.with("purge locked", locked, testPurgeWaitsForLock)
	s.with("purge left", locked, testLockedPurgeIsLeftToOtherRuns)
	s.with("purge retried", locked, func(s *sites) { testServiceRetriesLockedPurge(s, false) })
	s.with("purge of a comparison retried", locked, func(s *sites) { testServiceRetriesLockedPurge(s, true) })
	s.with("dormant", plain, testSettingsWaitForPromotion)
	s.with("older rules", plain, testOlderRules)
	s.with("own settings", plain, testOwnSettingsStay)
	s.with("settings come back", plain, testSettingsComeBack)
	s.with("deleted after failover", plain, testRejoinNamesDeletedBucket)
	s.with("name reused", client.BucketChange{Owner: new("finance")}, testNameReusedAfterFailover)
	s.with("name in the trash", plain, testNameHeldByTrash)
	s.with("name reused with a key", plain, testNameReusedWithKey)
	s.with("dormant name reused", client.BucketChange{Owner: new("finance")}, testNameReusedAtSource)
	s.with("never carried", plain, testFailBackFromEarlierRelease)
	s.with("tenants", client.BucketChange{Owner: new("finance")}, testOtherOwners)
	s.with("damaged", plain, testMendsDamage)
}

var publicRead = client.ACL{{Grantee: protocol.Everybody, Permission: protocol.PermissionRead}}

func (s *sites) settings(c *client.Client) client.Bucket {
	s.Helper()
	b, err := c.Bucket(s.Context(), s.bucket, carry.AllSettings())
	s.must(err)
	return b
}

func (s *sites) set(c *client.Client, change client.BucketChange) {
	s.Helper()
	s.check(c.SetBucket(s.Context(), s.bucket, change))
}

func settingOf(kind pb.SettingKind, value string) client.BucketChange {
	return client.BucketChange{Settings: &client.Settings{{Kind: kind, Value: []byte(value), Remove: value == ""}}}
}

func (s *sites) openPrefix(prefix string) client.BucketChange {
	return settingOf(pb.SettingKind_SETTING_KIND_POLICY,
		fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::%s/%s*"}]}`, s.bucket, prefix))
}

func (s *sites) expireAfter(c *client.Client, days int64) {
	s.Helper()
	s.must(c.SetLifecycle(s.Context(), s.bucket, lifecycle.Config{Rules: []lifecycle.Rule{{ID: "old", Days: days}}}))
}

func (s *sites) requireSameSettings() {
	s.Helper()
	for _, p := range carry.Replicate.Bucket.Differing(s.settings(s.source), s.settings(s.target), carry.Carried, carry.Conditional) {
		s.Errorf("the sites differ in: %s", p.Name)
	}
}

func (s *sites) stat(c *client.Client, name string) client.Object {
	s.Helper()
	o, err := c.Stat(s.Context(), s.bucket, name)
	s.must(err)
	return o
}

func testProtectionFollows(s *sites) {
	defer s.start(s.config(Config{Every: time.Millisecond}))()
	for _, change := range []client.BucketChange{
		{Versioning: client.VersioningSuspended},
		{Versioning: client.VersioningEnabled},
		{Versioning: client.VersioningSuspended},
		{Versioning: client.VersioningEnabled, ObjectLock: true, DefaultRetention: &client.DefaultRetention{Mode: client.Compliance, Days: 30}},
		{DefaultRetention: &client.DefaultRetention{Mode: client.Governance, Days: 1}},
		{DefaultRetention: &client.DefaultRetention{}},
	} {
		s.set(s.source, change)
		wait.Until(s, fmt.Sprintf("%+v arrives", change), func() bool {
			return len(carry.Replicate.Bucket.Differing(s.settings(s.source), s.settings(s.target), carry.Carried)) == 0
		})
	}
}

func (s *sites) putProtected() {
	hold := client.LockChange{LegalHold: new(true), Retention: &client.Retention{Mode: client.Compliance, Until: time.Now().Add(time.Hour)}}
	s.put(s.source, "a", "1", client.WithLock(hold), client.WithACL(publicRead), client.WithOwner("eve"))
}

func (s *sites) requireSameObject(name string) {
	s.Helper()
	for _, p := range carry.Replicate.Version.Differing(s.stat(s.source, name), s.stat(s.target, name), carry.Carried) {
		s.Errorf("the copies of %s differ in: %s", name, p.Name)
	}
}

func testHiddenParts(s *sites) {
	s.putProtected()
	s.set(s.source, s.openPrefix("public/"))
	without := func(action string) Config {
		policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"` + action + `","Resource":"arn:aws:s3:::*"}]}`
		return Config{Source: s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Read | access.List), Policy: policy})}
	}
	for _, action := range []string{"s3:GetObjectRetention", "s3:GetObjectLegalHold"} {
		if r := s.try(without(action)); r.Phase != protocol.PhaseFailed || !strings.Contains(r.Error, action) {
			s.Errorf("without %s: %+v", action, r)
		}
	}
	noACL := without("s3:GetObject*Acl")
	for range 2 {
		if r := s.try(noACL); r.Failures != 1 || !strings.Contains(s.status(s.target).LeftOut[0].Why, "ACL") {
			s.Errorf("%+v", r)
		}
	}
	s.expect(s.target, "a", "1")
	if r := s.try(without("s3:GetBucketPolicy")); r.IsComplete() || r.Failures != 0 || !strings.Contains(string(r.Lacks), "policy") || !slices.Contains(s.findings(), "replica-lacks") {
		s.Errorf("%+v, %q", r, s.findings())
	}
	s.requireSameObject("a")
	if done, _ := s.promote(s.target); len(done.Failed) != 1 || done.Failed[0].Name != "policy" {
		s.Errorf("%+v", done)
	}
}

func testHiddenPartTable(s *sites) {
	table := fmt.Sprintf("%s%s/%x/id", protocol.PartTablePrefix, s.bucket, sha256.Sum256([]byte("a")))
	s.check(s.source.Put(s.Context(), protocol.GatewayBucket, table, strings.NewReader(s.random(8<<10))))
	s.put(s.source, "a", "1", client.WithUserMetadata(map[string]string{"s3:part-table": "@id"}))
	tenant := Config{Source: s.withKey(&pb.KeyCreateRequest{Owner: "web", Grants: grants(access.Read | access.List)})}
	for range 2 {
		if r := s.try(tenant); r.Failures != 1 || !strings.Contains(s.status(s.target).LeftOut[0].Why, carry.Parts.Name) {
			s.Errorf("%+v", r)
		}
	}
	s.expect(s.target, "a", "1")
	s.replicate(Config{Source: s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Replicate)})})
	s.check(s.target.Stat(s.Context(), protocol.GatewayBucket, table))
}

// forgetLevel4 leaves the target's bucket as 206c23f9 would have made it with a key that reads no lock.
func (s *sites) forgetLevel4(name string) {
	ctx, o := s.Context(), s.stat(s.source, name)
	s.check(s.target.Pull(ctx, s.source, client.Source{Bucket: s.bucket, Name: name}, s.bucket, name, func(client.Object) ([]client.Option, error) {
		return []client.Option{client.Importing(client.Import{VersionID: o.VersionID, Modified: o.Modified})}, nil
	}))
	c, err := readCursors(ctx, s.target, s.bucket)
	s.must(err)
	c.head.Thorough, c.head.Position, c.head.Complete = false, pbversion.To(o.Version), pbversion.To(o.Version)
	s.must(c.storeHead(ctx, s.target))
	s.set(s.target, settingOf(kindStandby, ""))
}

func testRepairsEarlierRelease(s *sites) {
	s.replicate(Config{})
	s.putProtected()
	s.forgetLevel4("a")
	if r := s.replicate(Config{}); r.Updates != 1 || r.Versions != 0 || s.isPublic(s.target, "a") {
		s.Errorf("%+v", r)
	}
	s.requireSameObject("a")
}

func testPurgeCatchesUp(s *sites) {
	for range 2 {
		old := s.put(s.source, "a", "old")
		s.put(s.source, "a", "new")
		s.replicate(Config{})
		s.deleteByID(s.source, "a", old.VersionID)
		s.replicate(Config{})
		if r := s.replicate(Config{Purge: true}); r.Deletes != 1 {
			s.Errorf("%+v", r)
		}
		s.requireEqual()
	}
}

func testPurgeWaitsForLock(s *sites) {
	ctx, cfg := s.Context(), Config{Purge: true}
	o := s.put(s.source, "a", "1", client.WithLock(client.LockChange{LegalHold: new(true)}))
	s.replicate(cfg)
	release := client.LockChange{LegalHold: new(false)}
	s.must(s.source.SetLock(ctx, s.bucket, "a", release))
	s.deleteByID(s.source, "a", o.VersionID)
	if r := s.replicate(cfg); !strings.Contains(string(r.Notes), "locked") {
		s.Errorf("%+v", r)
	}
	s.expect(s.target, "a", "")
	s.must(s.target.SetLock(ctx, s.bucket, "a", release, client.WithVersionID(o.VersionID)))
	if r := s.replicate(cfg); r.Deletes != 1 || r.Notes != "" {
		s.Errorf("%+v", r)
	}
	s.requireEqual()
}

func testSettingsWaitForPromotion(s *sites) {
	s.put(s.source, "by-acl", "1", client.WithACL(publicRead))
	s.put(s.source, "by-policy", "2")
	s.replicate(Config{})
	s.set(s.source, s.openPrefix("by-policy"))
	s.set(s.source, settingOf(pb.SettingKind_SETTING_KIND_CORS, "[]"))
	s.set(s.source, client.BucketChange{QuotaBytes: new(int64(1 << 20)), TrashKeep: new(time.Hour), BlockSize: new(1 << 20), SnapshotSchedule: &client.SnapshotSchedule{Every: time.Hour, Last: 1}})
	s.expireAfter(s.source, 1)
	if r := s.replicate(Config{}); !strings.Contains(string(r.Notes), "snapshots") {
		s.Errorf("%+v", r)
	}
	planned, _, err := Promoter{Target: s.target, DryRun: true}.Promote(s.Context(), s.bucket)
	s.must(err)
	for _, p := range carry.Replicate.Bucket.With(carry.Conditional) {
		if p.Has(s.settings(s.target)) {
			s.Errorf("before the promotion, the target has: %s", p.Name)
		}
	}
	if s.isPublic(s.target, "by-acl") || s.isPublic(s.target, "by-policy") {
		s.Error("the target is public before the promotion")
	}
	done, _ := s.promote(s.target)
	if !slices.Equal(slices.Sorted(slices.Values(done.Activated)), slices.Sorted(slices.Values(planned[0].Activated))) || len(done.Activated) != 8 || len(done.Failed)+len(done.Kept) > 0 {
		s.Errorf("planned %+v, done %+v", planned, done)
	}
	s.requireSameSettings()
	if !s.isPublic(s.target, "by-acl") || !s.isPublic(s.target, "by-policy") {
		s.Error("the target is private after the promotion")
	}
	// Neither a replicator nor another promotion undoes what clients do now.
	s.set(s.target, settingOf(pb.SettingKind_SETTING_KIND_POLICY, ""))
	s.try(Config{})
	if again, _ := s.promote(s.target); again.Activated != nil || s.isPublic(s.target, "by-policy") || !s.isPublic(s.target, "by-acl") {
		s.Errorf("%+v", again)
	}
}

// testOlderRules: the public access block came after the public policy, and would refuse it now.
func testOlderRules(s *sites) {
	s.set(s.source, s.openPrefix(""))
	block, err := (&pb.PublicAccessBlock{BlockPublicPolicy: true, RestrictPublicBuckets: true}).MarshalVT()
	s.must(err)
	s.set(s.source, settingOf(pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK, string(block)))
	s.replicate(Config{})
	s.promote(s.target)
	s.requireSameSettings()
}

func testOwnSettingsStay(s *sites) {
	s.set(s.source, s.openPrefix(""))
	s.expireAfter(s.source, 1)
	s.replicate(Config{})
	s.expireAfter(s.target, 90)
	block, err := (&pb.PublicAccessBlock{BlockPublicPolicy: true}).MarshalVT()
	s.must(err)
	s.set(s.target, settingOf(pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK, string(block)))
	own := s.settings(s.target)
	s.replicate(Config{})
	done := s.promoteAsPlanned()
	if !slices.Equal(done.Kept, []string{"public access block", "lifecycle rules"}) || len(done.Failed) != 1 || done.Failed[0].Name != "policy" ||
		!carry.Lifecycle.Same(own, s.settings(s.target)) || s.isPublic(s.target, "a") {
		s.Errorf("%+v", done)
	}
	_, _, err = Promoter{Target: s.target, Overwrite: true}.Promote(s.Context(), s.bucket)
	s.must(err)
	s.requireSameSettings()
}

func testSettingsComeBack(s *sites) {
	s.put(s.source, "old", "1", client.WithACL(publicRead))
	s.set(s.source, s.openPrefix("first/"))
	s.set(s.source, settingOf(pb.SettingKind_SETTING_KIND_CORS, "[]"))
	s.expireAfter(s.source, 1)
	s.replicate(Config{})
	_, promoted := s.promote(s.target)
	s.set(s.target, s.openPrefix("second/"))
	s.set(s.target, settingOf(pb.SettingKind_SETTING_KIND_CORS, ""))
	s.must(s.target.SetAttributes(s.Context(), s.bucket, "old", client.AttributeChange{ReplaceACL: true}))

	s.replicate(Config{Source: s.target, Target: s.source, Rejoin: promoted.Complete})
	if s.isPublic(s.source, "second/a") {
		s.Error("the first site is opened before its promotion")
	}
	done, promoted := s.promote(s.source)
	if !slices.Equal(done.Activated, []string{"policy", "no CORS rules"}) || s.isPublic(s.source, "old") {
		s.Errorf("%+v", done)
	}
	s.requireSameSettings()

	// The second site must not continue deleting by rules that the first has given up.
	s.replicate(Config{Rejoin: promoted.Complete})
	s.expireAfter(s.source, 365)
	if s.replicate(Config{}); carry.Lifecycle.Has(s.settings(s.target)) {
		s.Error("the second site still has the earlier lifecycle rules")
	}
}

// reuseName deletes the bucket with its object a, and makes it again for another owner.
func (s *sites) reuseName(c *client.Client) {
	s.must(c.Delete(s.Context(), s.bucket, "a"))
	s.check(c.DeleteBucket(s.Context(), s.bucket))
	s.check(c.CreateBucket(s.Context(), s.bucket, client.BucketChange{Owner: new("web"), FeedKeep: new(time.Hour)}))
	s.put(c, "b", "of web")
}

func (s *sites) requireOwnerRefused(cfg Config, target *client.Client) {
	s.Helper()
	r := s.try(cfg)
	if _, err := target.Stat(s.Context(), s.bucket, "b"); !errors.Is(err, client.ErrNotFound) || !strings.Contains(r.Error, "--owner web") {
		s.Fatalf("%v, %+v", err, r)
	}
}

func testNameReusedAfterFailover(s *sites) {
	s.put(s.source, "a", "of finance")
	s.set(s.source, s.openPrefix(""))
	s.expireAfter(s.source, 1)
	s.replicate(Config{Source: s.source})
	_, promoted := s.promote(s.target)
	s.reuseName(s.target)
	back := Config{Source: s.target, Target: s.source, Rejoin: promoted.Complete}
	s.requireOwnerRefused(back, s.source)

	s.set(s.source, client.BucketChange{Owner: new("web")})
	back.StartOver, back.Overwrite = true, true
	if s.try(back); carry.Lifecycle.Has(s.settings(s.source)) {
		s.Error("the former bucket's rules expire the new one's objects")
	}
	if done, _ := s.promote(s.source); len(done.Kept) > 0 || s.isPublic(s.source, "b") {
		s.Errorf("%+v", done)
	}
	s.expect(s.source, "b", "of web")
}

func testNameHeldByTrash(s *sites) {
	s.check(s.target.CreateBucket(s.Context(), s.bucket, client.BucketChange{Owner: new("web"), TrashKeep: new(time.Hour)}))
	s.put(s.target, "a", "of web")
	s.must(s.target.Delete(s.Context(), s.bucket, "a"))
	s.check(s.target.DeleteBucket(s.Context(), s.bucket))
	if r := s.try(Config{}); !strings.Contains(r.Error, "exclude it, or run `ashlar trash empty") {
		s.Errorf("%+v", r)
	}
}

// testNameReusedWithKey fails back with the key of the manual, which may not list cursors.
func testNameReusedWithKey(s *sites) {
	first, second := s.target, s.source
	s.check(first.CreateBucket(s.Context(), s.bucket, client.BucketChange{Owner: new("web"), FeedKeep: new(time.Hour)}))
	s.put(first, "a", "former")
	s.set(first, s.openPrefix(""))
	s.replicate(Config{Source: first, Target: second})
	_, promoted := s.promote(second)
	s.reuseName(second)
	s.try(Config{Source: s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Replicate)}), Rejoin: promoted.Complete, StartOver: true, Overwrite: true})
	if done, _ := s.promote(first); len(done.Kept) > 0 || carry.Policy.Has(s.settings(first)) {
		s.Errorf("the former bucket's policy holds for the new one: %+v", done)
	}
	s.expect(first, "b", "of web")
}

func testNameReusedAtSource(s *sites) {
	s.put(s.source, "a", "of finance")
	s.replicate(Config{Source: s.source})
	s.reuseName(s.source)
	s.requireOwnerRefused(Config{Source: s.source, StartOver: true}, s.target)
	s.set(s.target, client.BucketChange{Owner: new("web")})
	s.replicate(Config{Source: s.source, StartOver: true})
	s.expect(s.target, "b", "of web")
}

// testFailBackFromEarlierRelease: the first site keeps what the second one never got.
func testFailBackFromEarlierRelease(s *sites) {
	s.replicate(Config{})
	s.set(s.source, s.openPrefix("public/"))
	s.put(s.source, "a", "1", client.WithACL(publicRead))
	s.forgetLevel4("a")
	done, promoted := s.promote(s.target)
	if !done.Unknown {
		s.Errorf("%+v", done)
	}
	s.replicate(Config{Source: s.target, Target: s.source, Rejoin: promoted.Complete})
	if done, _ = s.promote(s.source); !slices.Contains(done.Kept, "policy") || !s.isPublic(s.source, "a") || !s.isPublic(s.source, "public/a") {
		s.Errorf("%+v", done)
	}
}

func testOtherOwners(s *sites) {
	ctx := s.Context()
	s.put(s.source, "a", s.random(8<<10))
	cfg := s.config(Config{Filter: s.filter("tena*", "")})
	if done, err := Run(ctx, cfg); err != nil || len(done.Buckets) > 0 || !strings.Contains(string(done.Lacks), "other owners") || strings.Contains(fmt.Sprint(done), s.bucket) {
		s.Errorf("%+v, %v", done, err)
	}
	cfg.VisibleOnly = true
	if done, err := Run(ctx, cfg); err != nil || done.Lacks != "" || !strings.Contains(string(done.Notes), "does not see") {
		s.Errorf("%+v, %v", done, err)
	}
	site := s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Replicate)})
	s.replicate(Config{Source: site, Filter: cfg.Filter})
	s.requireEqual()
	_, put := site.Put(ctx, s.bucket, "b", strings.NewReader("no"))
	_, other := site.Stat(ctx, protocol.GatewayBucket, "other")
	for i, err := range []error{put, other, site.Delete(ctx, s.bucket, "a")} {
		if !errors.Is(err, client.ErrUnauthorized) {
			s.Errorf("request %d with the grant replicate: %v", i, err)
		}
	}
	if r := s.try(Config{Source: s.withKey(&pb.KeyCreateRequest{Owner: "finance", Grants: grants(access.Read | access.List)}), Filter: s.filter("absent", "")}); !strings.Contains(r.Error, "has no bucket") {
		s.Errorf("%+v", r)
	}
	before := s.settings(s.target).Owner
	if s.promote(s.target); before != "finance" || s.settings(s.target).Owner != "finance" {
		s.Errorf("the owner was %q, and is %q", before, s.settings(s.target).Owner)
	}
}

// loseBlock removes all files of a block at the source.
func (s *sites) loseBlock(content string) {
	hash := protocol.HashOf([]byte(content))
	// A file exists before its upload has ended, and that upload would store it again.
	wait.Until(s, "all copies are counted", func() bool {
		block, err := s.source.StatBlock(s.Context(), hash)
		return err == nil && len(block.Copies) == len(s.servers.BlockEndpoints())
	})
	digits := hash.String()
	for i := range s.servers.BlockEndpoints() {
		s.must(os.Remove(filepath.Join(s.servers.BlockDir(i), "data", digits[:2], digits[2:4], digits)))
	}
}

func testMendsDamage(s *sites) {
	both, one := s.random(8<<10), s.random(8<<10)
	s.put(s.source, "at both sites", both)
	s.replicate(Config{})
	s.put(s.source, "at one site", one)
	_, promoted := s.promote(s.target)
	s.loseBlock(both)
	s.loseBlock(one)
	back := Config{Source: s.target, Target: s.source, Rejoin: promoted.Complete}
	for _, mended := range []uint64{1, 0} { // A later run without a flag must not forget the damage.
		if r := s.try(back); r.IsComplete() || r.MendedBlocks != mended || r.DamagedObjects != 1 || !strings.Contains(string(r.Lacks), "at one site") {
			s.Errorf("%+v", r)
		}
		back.Rejoin = client.Version{}
	}
	s.expect(s.source, "at both sites", both)
	s.must(s.source.Delete(s.Context(), s.bucket, "at one site"))
	s.replicate(back)
}

func testRejoinNamesDeletedBucket(s *sites) {
	s.replicate(Config{})
	_, promoted := s.promote(s.target)
	back := s.config(Config{Source: s.target, Target: s.source, Rejoin: promoted.Complete, Purge: true, DryRun: true, Filter: s.filter(s.bucket+"*", "")})
	for _, isDeleted := range []bool{false, true} {
		if isDeleted {
			s.check(s.target.DeleteBucket(s.Context(), s.bucket))
		}
		if done, err := Run(s.Context(), back); err != nil || strings.Contains(string(done.Notes), s.bucket) != isDeleted {
			s.Errorf("deleted: %v: %+v, %v", isDeleted, done, err)
		}
	}
}

func TestKeys(t *testing.T) {
	startSites(t).with("keys", client.BucketChange{}, testKeys)
}

func testKeys(s *sites) {
	ctx := s.Context()
	newKey := func(name string) access.Key {
		return s.createKey(s.source, &pb.KeyCreateRequest{Name: name, Owner: "finance", Grants: grants(access.All), KeepMs: 1 << 30})
	}
	works := func(c *client.Client, key access.Key) bool {
		q := &pb.KeyImportRequest{Id: key.ID, Secret: key.SecretText(), Update: true, KeepName: true, KeepGrants: true, DryRun: true}
		resp, err := admin.New(c).ImportKey(ctx, q)
		return err == nil && resp.GetBefore().GetOwner() == "finance" && resp.GetBefore().GetEndsUnixMs() != 0
	}
	rotate := func(c *client.Client, key access.Key) access.Key {
		resp, err := admin.New(c).RotateKey(ctx, key.ID, 0)
		s.must(err)
		key, err = access.NewKey(key.ID, resp.GetSecret())
		s.must(err)
		return key
	}
	app, leaver, gone, taken := newKey("app"), newKey("leaver"), newKey("gone"), newKey("taken")
	operator := s.createKey(s.source, &pb.KeyCreateRequest{Name: "operator", Grants: grants(access.Admin)})
	s.check(admin.New(s.target).ImportKey(ctx, &pb.KeyImportRequest{Id: taken.ID, Secret: gone.SecretText(), Grants: grants(access.Read)}))
	s.check(s.source.CreateBucket(ctx, "keys-too", client.BucketChange{FeedKeep: new(time.Hour)}))

	cfg := s.config(Config{Keys: true, Filter: s.filter("keys*", ""), Source: s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Replicate)})})
	if done, err := Run(ctx, cfg); err != nil || !strings.Contains(string(done.Lacks), "secrets") || done.Keys != 0 {
		s.Fatalf("without the grant: %+v, %v", done, err)
	}
	site := s.createKey(s.source, &pb.KeyCreateRequest{Grants: grants(access.Replicate, access.Secrets)})
	cfg.Source = s.open(trust.Client, site)
	run := func(cfg Config, keys int) {
		s.Helper()
		if done, err := Run(ctx, cfg); err != nil || done.Lacks != "" || done.Keys != keys {
			s.Fatalf("%+v, %v", done, err)
		}
	}
	run(cfg, 5)
	app = rotate(s.source, app)
	s.must(admin.New(s.source).RevokeKey(ctx, gone.ID))
	run(cfg, 4)
	if done, err := Run(ctx, s.config(Config{})); err != nil || !strings.Contains(string(done.Notes), "stale") {
		s.Errorf("without Keys: %+v, %v", done, err)
	}
	if err := cfg.Source.Ask(ctx, protocol.PathKeyExport, &pb.KeyExportRequest{Id: operator.ID}, &pb.KeyExportAnswer{}); !errors.Is(err, client.ErrUnauthorized) {
		s.Errorf("the secret of an operator: %v", err)
	}
	var audit pb.AuditAnswer
	s.must(s.source.Ask(ctx, protocol.PathAudit, &pb.AuditRequest{Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_KEY_EXPORTED}}, &audit))
	if rows := audit.GetRows(); len(rows) != 5+1 || rows[0].GetByKey() != site.ID {
		s.Errorf("the audit has %v", rows)
	}

	if got := s.promoteKeys(s.target, "keys-too"); got[app.ID] != KeyWaiting || works(s.target, app) {
		s.Errorf("with a bucket left: %v", got)
	}
	if got := s.promoteKeys(s.target, s.bucket); len(got) != 4 || got[taken.ID] != protocol.KeyKept || !works(s.target, app) || works(s.target, gone) || works(s.target, taken) {
		s.Errorf("%v", got)
	}

	rotated := rotate(s.target, app)
	s.must(admin.New(s.target).RevokeKey(ctx, leaver.ID))
	cfg.Source, cfg.Target, cfg.Rejoin = s.target, s.source, s.status(s.target).Complete
	if run(cfg, 3); works(s.source, leaver) || works(s.source, rotated) {
		s.Error("a revocation waits for the promotion, or a new secret does not")
	}
	if got := s.promoteKeys(s.source, s.bucket, "keys-too"); got[app.ID] != protocol.KeyChanged || !works(s.source, rotated) {
		s.Errorf("%v", got)
	}
}
