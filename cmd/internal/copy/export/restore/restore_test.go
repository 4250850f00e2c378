//go:build scenarios

package restore

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/twins"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestImport(t *testing.T) {
	start := func() *client.Client {
		return ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1)).Client()
	}
	from, to := start(), start()
	run := func(name string, test func(*bed)) {
		t.Run(name, func(t *testing.T) { test(&bed{t, from, to, name, t.TempDir()}) })
	}
	run("created", testKilledAfterCreation) // first, because others leave closed buckets
	run("resumed", testClosedUntilComplete)
	run("settings", testSettingsComeLast)
	run("damaged", testDamagedFiles)
	run("in-use", testBucketInUse)
	run("history", testHistoryInUse)
	run("renamed", testEarlierRunIntoAnotherBucket)
	run("empty", testEmptyBucket)
	run("emptied", testEmptiedBucketKeepsItsSettings)
	run("catalog", testDamagedCatalog)
	run("edited", testEditedManifest)
	run("old-keys", testOldKeys)
	run("revoked", testRevokedKeyNeedsConsent)
	run("prefixes", testRecordOfSeveralPrefixes)
	run("ambiguous", testAmbiguousName)
	run("locks", testWeakerLockMode)
	run("covered", testCoveredProvisionalMarker)
	run("unfinished", testExportOfUnfinishedImport)
	run("open", testOpenBucketHidesOlderVersions)
}

// testClosedUntilComplete stops the import after every version.
func testClosedUntilComplete(b *bed) {
	ctx := b.Context()
	b.create(client.BucketChange{Settings: b.publicPolicy()})
	b.put(b.from, "a", "the null version", client.WithACL(client.ACL{{Grantee: protocol.Everybody, Permission: protocol.PermissionRead}}))
	b.must(b.from.SetBucket(ctx, b.bucket, client.BucketChange{Versioning: client.VersioningEnabled, BlockSize: new(256 << 10)}))
	b.put(b.from, "a", strings.Repeat("no digest ", 30_000), client.WithoutDigest(), client.WithOwner("bob"))
	b.must(nil, b.from.Delete(ctx, b.bucket, "a"))
	b.put(b.from, "b", "", client.WithACL(client.ACL{}), client.WithTags(client.Tags{"k": "v"}))
	b.export()
	key, operator := b.newKey(b.to, access.All, b.bucket), b.newKey(b.to, access.Admin, "")
	b.expectImport(Config{DryRun: true}, 4)
	for n := range 4 {
		stopping, stop := context.WithCancel(ctx)
		_, problems, err := b.try(stopping, Config{Progress: func(p s3.ImportProgress) {
			if p.Copied > 0 {
				stop()
			}
		}})
		if stop(); err == nil && n > 0 { // A commit can overtake the stop.
			break
		}
		if len(problems) > 0 || b.may("", "s3:GetObject", "a") || b.may(key, "s3:GetObject", "a") || b.may(key, "s3:PutObject", "a") ||
			!b.may(operator, "s3:GetObject", "a") {
			b.Fatalf("after stop %d, only operators should have access; problems: %q, error: %v", n, problems, err)
		}
		b.expectImport(Config{Places: []s3.ImportPlace{{Bucket: b.bucket, Prefix: "b"}}}, 0, "closed for another import")
	}
	for range 2 {
		b.expectImport(Config{}, 0)
	}
	if twins.RequireEqual(b, b.from, b.to, b.bucket); !b.may("", "s3:GetObject", "b") || !b.may(key, "s3:PutObject", "b") {
		b.Error("the bucket is still closed")
	}
	if cursors, err := b.to.Cursors(ctx, b.bucket); err != nil || len(cursors) != 1 {
		b.Errorf("doctor would still report the import: %+v, %v", cursors, err)
	}
}

func testSettingsComeLast(b *bed) {
	ctx := b.Context()
	b.create(client.BucketChange{Owner: new("alice"), Versioning: client.VersioningEnabled, ObjectLock: true})
	b.put(b.from, "free", "1")
	b.put(b.from, "locked", "2", client.WithLock(client.Lock{Mode: client.Compliance, Until: time.Now().Add(time.Hour), LegalHold: true}.ToChange()))
	rules, err := client.LifecycleSetting(lifecycle.Config{Rules: []lifecycle.Rule{{ID: "old", Days: 1}}})
	b.must(nil, err)
	b.must(b.from.SetBucket(ctx, b.bucket, client.BucketChange{
		QuotaObjects: new(int64(1)), DefaultRetention: &client.DefaultRetention{Mode: client.Compliance, Days: 1}, Settings: &client.Settings{rules},
	}))
	key := b.newKey(b.from, access.Read, b.bucket)
	limits := map[*pb.IdentityRef]*pb.Limit{identities.OwnerLimit("alice"): {QuotaObjects: 1}, identities.KeyLimit(key): {RequestsPerSecond: 7}}
	for ref, limit := range limits {
		_, _, err := admin.New(b.from).SetLimit(ctx, ref, func(l *pb.Limit) { proto.Merge(l, limit) })
		b.must(nil, err)
	}
	b.export()
	encrypted := b.runAt("")
	encrypted.EncryptionRequired = true
	if _, _, err := b.try(ctx, Config{Run: encrypted}); !errors.Is(err, client.ErrPreconditionFailed) {
		b.Fatalf("encrypted content for plain disks: %v", err)
	}
	b.expectImport(Config{Keys: true, Progress: func(p s3.ImportProgress) {
		if here, err := b.to.Bucket(ctx, b.bucket); err != nil || here.Lifecycle.IsZero() == p.Done {
			b.Errorf("at %+v, the lifecycle rules have the version %s: %v", p, here.Lifecycle, err)
		}
	}}, 2)
	if twins.RequireEqual(b, b.from, b.to, b.bucket); !b.may(key, "s3:GetObject", "free") || b.may(key, "s3:PutObject", "free") {
		b.Error("the key has other rights than at the source")
	}
	for ref, limit := range limits {
		if got, err := admin.New(b.to).Identity(ctx, ref); err != nil || !proto.Equal(got.GetLimit(), limit) {
			b.Errorf("the limit %v is %v: %v", ref, got, err)
		}
	}
}

func testDamagedFiles(b *bed) {
	b.create(client.BucketChange{Versioning: client.VersioningEnabled, Settings: b.publicPolicy(), BlockSize: new(256 << 10)})
	large := strings.Repeat("several blocks ", 50_000)
	b.put(b.from, "flipped", large)
	b.put(b.from, "missing", "outdated")
	b.put(b.from, "missing", "current")
	b.put(b.from, "sse-c", "ciphertext", client.WithUserMetadata(map[string]string{protocol.EncryptedKey: "x"}))
	b.export()
	b.expectDamage()
	b.flipBit(filepath.Join(b.folder, b.bucket, "flipped"))
	b.must(nil, os.Remove(filepath.Join(b.folder, b.bucket, "missing")))
	b.expectDamage("damaged/flipped", "damaged/missing")
	b.expectImport(Config{Keys: true}, 2, "is damaged", "is missing", "only operators", "no key")
	b.expectGap("ashlar import --forget")
	if b.may("", "s3:GetObject", "missing") {
		b.Error("an outdated version is public")
	}
	b.expectImport(Config{SkipFailed: true}, 0, "is damaged", "is missing")
	b.expectContent("missing", "")
	if b.expectContent("sse-c", "ciphertext"); !b.may("", "s3:GetObject", "sse-c") {
		b.Error("the bucket is still closed")
	}
	b.flipBit(filepath.Join(b.folder, b.bucket, "flipped"))
	b.expectImport(Config{}, 1, "missing: ")
	b.expectContent("flipped", large)
}

func testBucketInUse(b *bed) {
	for _, name := range []string{"a", "b", "raced"} {
		b.put(b.from, name, "exported")
	}
	b.export()
	b.must(b.to.CreateBucket(b.Context(), b.bucket, client.BucketChange{Settings: b.publicPolicy()}))
	b.expectImport(Config{Overwrite: true}, 0, "differs from the export in its policy")
	b.put(b.to, "a", "local")
	b.put(b.to, "own", "local")
	var race sync.Once
	b.expectImport(Config{AcceptWiderAccess: true, Progress: func(p s3.ImportProgress) {
		if p.Bytes > int64(len("exported")) { // The second object is read, and not yet committed.
			race.Do(func() { b.put(b.to, "raced", "local") })
		}
	}}, 1, "a: restoring it would replace", "raced: a client has changed")
	b.expectContent("a", "local")
	b.expectContent("raced", "local")
	b.expectImport(Config{AcceptWiderAccess: true, Overwrite: true}, 2)
	b.expectContent("a", "exported")
	b.expectContent("own", "local")
}

func testHistoryInUse(b *bed) {
	b.create(client.BucketChange{Versioning: client.VersioningEnabled})
	b.put(b.from, "a", "good", client.WithTags(client.Tags{"k": "v"}))
	b.put(b.from, "b", "1")
	b.put(b.from, "b", "2")
	b.export()
	b.expectImport(Config{Places: []s3.ImportPlace{{Bucket: b.bucket, Prefix: "a"}}}, 1)
	b.expectImport(Config{}, 2)
	twins.RequireEqual(b, b.from, b.to, b.bucket)

	b.must(nil, b.to.SetAttributes(b.Context(), b.bucket, "a", client.AttributeChange{ReplaceTags: true}))
	b.put(b.to, "a", "ransom")
	b.expectImport(Config{}, 0, "differs in its tags", "a newer one hides it")
	b.expectImport(Config{Overwrite: true}, 1)
	b.expectContent("a", "good")
	b.expectImport(Config{}, 0)
}

func testEarlierRunIntoAnotherBucket(b *bed) {
	b.create(client.BucketChange{Settings: b.publicPolicy()})
	b.put(b.from, "in/a", "first")
	b.put(b.from, "out", "first")
	b.export()
	b.put(b.from, "in/a", "second")
	b.export()
	for at, kind := range map[string]protocol.Kind{
		"3": protocol.NotFound, "1h": protocol.NotFound, "soon": protocol.InvalidArgument, "2999-01-01": protocol.InvalidArgument,
		time.Now().Format(time.DateOnly): 0,
	} {
		if _, err := ChooseRun(b.open(), at, time.Now()); protocol.KindOf(err) != kind {
			b.Errorf("--at %s: %v", at, err)
		}
	}
	b.expectImport(Config{Places: []s3.ImportPlace{{Bucket: b.bucket, Prefix: "typo/"}}}, 0, "no name that begins")
	cfg := Config{Run: b.runAt("1"), Places: []s3.ImportPlace{{Bucket: b.bucket, Prefix: "in/", Into: "other"}}}
	b.expectImport(cfg, 1)
	b.bucket = "other"
	b.expectContent("in/a", "first")
	if b.expectContent("out", ""); b.may("", "s3:GetObject", "in/a") {
		b.Error("the bucket is public under its new name")
	}
	cfg.AcceptWiderAccess = true
	if b.expectImport(cfg, 0); !b.may("", "s3:GetObject", "in/a") {
		b.Error("the policy has not followed the name")
	}
}

func testDamagedCatalog(b *bed) {
	b.put(b.from, "a", "1")
	b.export()
	pages, err := filepath.Glob(filepath.Join(b.folder, ".ashlar", "catalog", b.bucket, "*.jsonl"))
	b.must(nil, err)
	b.flipBit(pages[0])
	b.expectDamage("its other copy is intact")
	b.expectImport(Config{DryRun: true}, 1)
	b.flipBit(filepath.Join(filepath.Dir(pages[0]), "copy", filepath.Base(pages[0])))
	b.expectDamage(filepath.Base(pages[0]))
	b.expectImport(Config{}, 0, filepath.Base(pages[0]), "only operators")
}

func testEmptyBucket(b *bed) {
	describe := func() client.Bucket {
		here, err := b.to.Bucket(b.Context(), b.bucket)
		b.must(nil, err)
		return here
	}
	b.create(client.BucketChange{Owner: new("carol")})
	b.export()
	b.must(b.to.CreateBucket(b.Context(), b.bucket, client.BucketChange{BlockSize: new(256 << 10)}))
	b.expectImport(Config{}, 0, "ashlar bucket rm")
	b.must(b.to.SetBucket(b.Context(), b.bucket, client.BucketChange{Owner: new("carol")}))
	if b.expectImport(Config{}, 0); describe().Owner != "carol" || describe().BlockSize != 256<<10 {
		b.Errorf("a prepared bucket must keep its own settings: %+v", describe())
	}
	before := describe().Version
	if b.expectImport(Config{}, 0); describe().Version != before {
		b.Error("a repeated import has changed the bucket")
	}

	b.put(b.from, "a", "1")
	b.export()
	b.expectImport(Config{}, 1)
	b.must(b.to.SetBucket(b.Context(), b.bucket, client.BucketChange{Settings: &client.Settings{client.PolicySetting(
		`{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject*","Resource":"` + arnOf(b.bucket) + `/*"}]}`)}}))
	b.expectImport(Config{AcceptWiderAccess: true}, 0, "unauthorized")
}

func testEmptiedBucketKeepsItsSettings(b *bed) {
	ctx := b.Context()
	cors := client.Setting{Kind: pb.SettingKind_SETTING_KIND_CORS, Value: []byte("[]")}
	b.create(client.BucketChange{Settings: new(append(*b.publicPolicy(), cors))})
	b.put(b.from, "a", "1")
	b.export()
	b.expectImport(Config{}, 1)
	for _, p := range []*carry.BucketProperty{carry.CORS, carry.Policy} {
		b.must(b.to.SetBucket(ctx, b.bucket, carry.Change(client.Bucket{}, p)))
		b.must(nil, b.to.Delete(ctx, b.bucket, "a"))
		b.expectImport(Config{Places: []s3.ImportPlace{{Bucket: b.bucket, Prefix: "a"}}}, 1)
		if here, err := b.to.Bucket(ctx, b.bucket, carry.AllSettings()); err != nil || p.Has(here) {
			b.Errorf("the import has brought back the %s: %v", p.Name, err)
		}
		b.must(b.to.SetBucket(ctx, b.bucket, client.BucketChange{Settings: &client.Settings{cors}}))
	}
}

func testEditedManifest(b *bed) {
	b.put(b.from, "a", "1")
	b.export()
	reserved := Config{Places: []s3.ImportPlace{{Bucket: b.bucket, Into: protocol.GatewayBucket}}}
	if _, _, err := b.try(b.Context(), reserved); protocol.KindOf(err) != protocol.InvalidArgument {
		b.Errorf("an import into the gateways' bucket: %v", err)
	}
	path := filepath.Join(b.folder, ".ashlar", "manifest.json")
	data, err := os.ReadFile(path)
	var file struct{ Export map[string]json.RawMessage }
	b.must(nil, errors.Join(err, json.Unmarshal(data, &file)))
	delete(file.Export, "catalogs")
	data, err = json.Marshal(file.Export)
	b.must(nil, err)
	b.must(nil, os.WriteFile(path, fmt.Appendf(nil, `{"format":1,"sha256":"%x","export":%s}`+"\n", sha256.Sum256(data), data), 0o600))
	b.expectDamage("lists 0 versions")
	b.expectImport(Config{}, 0, "lists 0 versions", "only operators")
}

func testOldKeys(b *bed) {
	ctx, source := b.Context(), admin.New(b.from)
	b.put(b.from, "a", "1")
	key := b.newKey(b.from, access.Read, b.bucket)
	b.export()
	cfg := Config{Run: b.runAt("1"), Keys: true}
	b.newKey(b.from, access.Read, b.bucket)
	b.export()
	b.expectImport(Config{Run: cfg.Run, Keys: true, DryRun: true}, 1)
	for i, change := range []func(){func() { b.must(source.RotateKey(ctx, key, 0)) }, func() { b.must(nil, source.RevokeKey(ctx, key)) }} {
		change()
		b.export()
		if _, _, err := b.try(ctx, cfg); !errors.Is(err, client.ErrPreconditionFailed) {
			b.Fatalf("after change %d of the key: %v", i, err)
		}
	}
	cfg.AcceptOldKeys = true
	if b.expectImport(cfg, 1); !b.may(key, "s3:GetObject", "a") {
		b.Error("the accepted key is not valid")
	}
}

func testRecordOfSeveralPrefixes(b *bed) {
	expectUnfinished := func(want bool) {
		b.Helper()
		if cursors, err := b.to.Cursors(b.Context(), b.bucket); err != nil || (len(cursors) > 1) != want {
			b.Fatalf("doctor should report the import: %v; the cursors are %+v, %v", want, cursors, err)
		}
	}
	for _, name := range []string{"a", "b", "c"} {
		b.put(b.from, name, "1")
	}
	b.export()
	two := Config{Places: []s3.ImportPlace{{Bucket: b.bucket, Prefix: "a"}, {Bucket: b.bucket, Prefix: "b"}}}
	b.flipBit(filepath.Join(b.folder, b.bucket, "b"))
	b.expectImport(two, 1, "is damaged", "only operators")
	b.flipBit(filepath.Join(b.folder, b.bucket, "b"))
	b.expectImport(two, 1)
	expectUnfinished(false)
	b.flipBit(filepath.Join(b.folder, b.bucket, "c"))
	b.expectImport(Config{}, 0, "is damaged")
	b.expectImport(two, 0)
	expectUnfinished(true)
}

func testWeakerLockMode(b *bed) {
	ctx, until := b.Context(), time.Now().Add(time.Hour).Truncate(time.Second)
	b.create(client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true})
	b.put(b.from, "a", "1", client.WithLock(client.Lock{Mode: client.Compliance, Until: until}.ToChange()))
	b.export()
	o, err := b.from.Stat(ctx, b.bucket, "a")
	b.must(nil, err)
	b.must(b.to.CreateBucket(ctx, b.bucket, client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true}))
	b.put(b.to, "a", "1", client.Importing(client.Import{VersionID: o.VersionID, Modified: o.Modified}),
		client.WithLock(client.Lock{Mode: client.Governance, Until: until, LegalHold: true}.ToChange()))
	b.expectImport(Config{}, 0, "differs in its")
	b.expectImport(Config{Overwrite: true}, 0, "governance retention") // An import never bypasses a retention.
	if o, err = b.to.Stat(ctx, b.bucket, "a"); err != nil || !o.Lock.Until.Equal(until) || !o.Lock.LegalHold {
		b.Errorf("the lock is %+v: %v", o.Lock, err)
	}
}

func testRevokedKeyNeedsConsent(b *bed) {
	b.put(b.from, "a", "1")
	key, places := b.newKey(b.from, access.Read, b.bucket), []s3.ImportPlace{{Bucket: b.bucket}}
	b.export()
	expect := func(cfg Config, kind protocol.Kind, wantValid bool) {
		b.Helper()
		_, _, err := b.try(b.Context(), cfg)
		isValid := false
		for k, err := range admin.New(b.to).Keys(b.Context()) {
			b.must(nil, err)
			isValid = isValid || k.GetId() == key
		}
		if protocol.KindOf(err) != kind || isValid != wantValid {
			b.Fatalf("the key is valid: %v, want %v; the error is %v", isValid, wantValid, err)
		}
	}
	expect(Config{Keys: true, Places: places}, protocol.InvalidArgument, false)
	b.expectContent("a", "")
	expect(Config{Keys: true, AllKeys: true, Places: places}, 0, true)
	b.must(nil, admin.New(b.to).RevokeKey(b.Context(), key))
	expect(Config{Keys: true, AcceptOldKeys: true}, 0, false)
	expect(Config{Keys: true, Overwrite: true}, protocol.InvalidArgument, false)
	expect(Config{Keys: true, Overwrite: true, AcceptOldKeys: true}, 0, true)
}

// testKilledAfterCreation runs only the steps that precede the import's cursors.
func testKilledAfterCreation(b *bed) {
	ctx := b.Context()
	expectFinding := func(want bool) {
		b.Helper()
		resp, err := admin.New(b.to).Findings(ctx, false)
		namesBucket := func(f *pb.Finding) bool { return strings.HasSuffix(f.GetWhat(), "operators: "+b.bucket) }
		if b.must(nil, err); slices.ContainsFunc(resp.GetFindings(), namesBucket) != want {
			b.Fatalf("doctor should name the closed bucket: %v; it reports %v", want, resp.GetFindings())
		}
	}
	b.create(client.BucketChange{Owner: new("dora"), Versioning: client.VersioningEnabled, ObjectLock: true, Settings: b.publicPolicy()})
	b.put(b.from, "a", "1")
	b.export()
	chosen, err := Config{Client: b.to, Export: b.open(), Run: b.runAt("")}.chooseBuckets(ctx)
	b.must(nil, err)
	killed := chosen[0]
	b.must(nil, killed.readSource(ctx))
	policy, err := killed.denyAllButOperators(ctx)
	b.must(nil, errors.Join(err, killed.create(ctx, policy)))
	expectFinding(true)
	b.must(nil, killed.prepare(ctx))
	expectFinding(true)
	b.expectImport(Config{}, 1)
	expectFinding(false)
	if twins.RequireEqual(b, b.from, b.to, b.bucket); !b.may("", "s3:GetObject", "a") {
		b.Error("the bucket is still closed")
	}
}

func testAmbiguousName(b *bed) {
	for _, name := range []string{"1", "10", "100", "20", "3", "3/a", "30", "31"} {
		b.put(b.from, name, "exported")
		b.put(b.to, name, "newer")
	}
	b.put(b.to, "2", "only here")
	b.export()
	b.runAt(time.Now().Format(time.DateOnly))
	choose := func(match string, names ...string) Config {
		cfg := Config{Overwrite: true, Match: match}
		for _, name := range names {
			cfg.Places = append(cfg.Places, s3.ImportPlace{Bucket: b.bucket, Prefix: name})
		}
		return cfg
	}
	b.expectImport(choose("", "2"), 0, "run 1 has no")
	b.expectImport(choose("", "3", "3/a"), 2)
	b.expectContent("30", "newer")
	b.expectImport(choose("", "3", "3*"), 2)
	b.expectImport(choose(MatchExact, "2"), 0, "has no object")
	b.expectImport(choose(MatchExact, "1", "100"), 2)
	b.expectContent("10", "newer")
	b.expectImport(choose(MatchPrefix, "1"), 1)
	b.expectImport(choose("", "20"), 1)
}
