package replicate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/twins"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestReplicate(t *testing.T) {
	s := startSites(t)
	plain, versioned := client.BucketChange{}, client.BucketChange{Versioning: client.VersioningEnabled}
	s.with("keeps everything", client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true}, testKeepsEverything)
	s.with("sends only new blocks", plain, testSendsOnlyNewBlocks)
	s.with("coded writes", plain, testCodedWrites)
	s.with("compression", client.BucketChange{Compression: new(client.CompressionOff)}, testCompression)
	s.with("dry run", plain, testDryRun)
	s.with("filters", plain, testFilters)
	s.with("conflicts", plain, testConflicts)
	s.with("source destroys no version", versioned, testSourceDestroysNoVersion)
	s.with("source destroys no object", plain, testSourceDestroysNoObject)
	s.with("taken", client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true}, testSourceTakesNoBucket)
	s.with("deleted at the target", versioned, testDeletedAtTarget)
	s.with("expired cursor", plain, testExpiredCursor)
	s.with("buckets are apart", plain, testBucketsAreApart)
	s.with("hold", plain, testHold)
	s.with("fork", plain, testFork)
	s.with("stale run", plain, testStaleRun)
	s.with("fail over", plain, testFailOverAndBack)
	s.with("fail over with versions", versioned, testFailOverAndBack)
	s.with("promoted too early", plain, testPromotedTooEarly)
	s.with("batches", versioned, testBatches)
	s.with("restored versions", versioned, testRestoredVersions)
	s.with("lane ahead", versioned, testLaneAheadOfComparison)
	s.with("restored before a comparison", versioned, testRestoredBeforeComparison)
	s.with("promoted version", versioned, testPromotedVersion)
	s.with("changing versioning", plain, testChangingVersioning)
	s.with("lifecycle", versioned, testLifecycle)
	s.with("random", plain, testRandomHistory)
	s.with("random with versions", versioned, testRandomHistory)
	s.with("lost block", plain, testLostBlock)
	s.with("lost current object", plain, testLostCurrent)
	s.with("lost current version", versioned, testLostCurrent)
	s.with("last copy without a trash", plain, func(s *sites) { testLastReadableCopy(s, 0, "outdated", "no trash") })
	s.with("last copy in the trash", plain, func(s *sites) { testLastReadableCopy(s, DefaultTrash, "", "`ashlar undelete "+s.bucket+"/a`") })
	s.with("deletes count once", plain, func(s *sites) { testDeletesCountOnce(s, false) })
	s.with("purges count once", versioned, func(s *sites) { testDeletesCountOnce(s, true) })
	s.with("killed comparison", versioned, testKilledComparison)
	s.with("import at the source", versioned, testImportAtSource)
	s.with("pass during an import", versioned, testPassDuringImport)
	s.with("purged during a pass", versioned, testPurgedDuringPass)
	s.with("senders", versioned, testSendersStayAtTheSource)
	s.with("undone uploads", versioned, testUndoneUploads)
	s.with("undone without a trash", versioned, testUndoneWithoutTrash)
	locked := client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true}
	s.with("current at random", locked, func(s *sites) { testCurrentAtRandom(s, Config{Trash: DefaultTrash}) })
	s.with("current at random with purge", locked, func(s *sites) { testCurrentAtRandom(s, Config{Purge: true}) })
	s.with("current mutant", locked, testCurrentMutant)
}

func testKeepsEverything(s *sites) {
	ctx, until := s.Context(), time.Now().Add(time.Hour)
	retain := func(mode client.LockMode, d time.Duration) client.LockChange {
		return client.LockChange{Retention: &client.Retention{Mode: mode, Until: until.Add(d)}}
	}
	// The first round arrives by the comparison, the second by the feed.
	for _, dir := range []string{"listed/", "followed/"} {
		s.put(s.source, dir+"a", "one", client.WithContentType("text/plain"), client.WithTags(client.Tags{"k": "v"}))
		s.put(s.source, dir+"a", s.random(9000), client.WithBlockSize(2048), client.WithLock(retain(client.Governance, 0)))
		s.put(s.source, dir+"gone ä+%", "", client.WithUserMetadata(map[string]string{"colour": "red"}))
		s.must(s.source.Delete(ctx, s.bucket, dir+"gone ä+%"))
		s.put(s.source, dir+"held", "held", client.WithLock(client.LockChange{LegalHold: new(true)}), client.WithACL(client.ACL{{Grantee: protocol.Everybody, Permission: protocol.PermissionRead}}))
		part := client.Source{Bucket: s.bucket, Name: dir + "a"}
		s.check(s.source.Compose(ctx, s.bucket, dir+"no digest", []client.Source{part, part}))
		if r := s.replicate(Config{}); r.Versions != 5 || r.Deletes != 1 {
			s.Errorf("%s: %+v", dir, r)
		}
		s.requireEqual()
	}
	s.must(s.source.SetAttributes(ctx, s.bucket, "listed/a", client.AttributeChange{Tags: client.Tags{"new": "tag"}}))
	s.must(s.source.SetLock(ctx, s.bucket, "listed/a", retain(client.Governance, time.Hour)))
	s.must(s.source.SetLock(ctx, s.bucket, "followed/a", retain(client.Compliance, 0), client.BypassingGovernance()))
	s.must(s.source.SetLock(ctx, s.bucket, "listed/held", client.LockChange{LegalHold: new(false)}))
	s.replicate(Config{})
	s.requireEqual()
	if s.isPublic(s.target, "listed/held") || !s.isPublic(s.source, "listed/held") {
		s.Error("the source has made an object public")
	}
	if r := s.replicate(Config{Compare: true}); r != (Result{Bucket: s.bucket, Phase: protocol.PhaseDone}) {
		s.Errorf("a comparison of equal buckets has done %+v", r)
	}
	if got := s.status(s.target); got.Current.IsZero() || got.Complete.IsZero() || got.Phase != protocol.PhaseDone || s.findings() != nil {
		s.Errorf("%+v, %q", got, s.findings())
	}
}

// The target has no TLS, so the replicator is anonymous there.
func testSendersStayAtTheSource(s *sites) {
	s.put(s.withKey(&pb.KeyCreateRequest{Name: "laptop", Grants: grants(access.Write)}), "a", "1")
	s.replicate(Config{})
	for want, site := range map[string]*client.Client{"laptop": s.source, "anonymous": s.target} {
		o, err := site.Stat(s.Context(), s.bucket, "a", client.WithSenders())
		s.must(err)
		if !strings.Contains(o.By.String(), want) {
			s.Errorf("the sender is %q, not %s", o.By, want)
		}
	}
}

func testCodedWrites(s *sites) {
	code := client.Code(2<<8 | 1)
	setCode := func(c *client.Client, change client.BucketChange) {
		wait.Until(s, "the code is accepted", func() bool {
			_, err := c.SetBucket(s.Context(), s.bucket, change)
			return err == nil
		})
	}
	setCode(s.source, client.BucketChange{Code: &code, CodeWrites: new(true)})
	if s.replicate(Config{}); s.settings(s.target).CodeWrites {
		s.Error("the setting has come to a bucket without a code")
	}
	setCode(s.target, client.BucketChange{Code: &code})
	s.put(s.source, "a", s.random(4*protocol.MinCodedSize), client.WithBlockSize(protocol.MinCodedSize))
	s.replicate(Config{})
	if got := s.target.Stats(); !s.settings(s.target).CodeWrites || got.BytesCoded == 0 {
		s.Errorf("the first copy has brought no stripes: %+v", got)
	}
	s.requireEqual()
	s.set(s.source, client.BucketChange{CodeWrites: new(false)})
	if s.replicate(Config{}); s.settings(s.target).CodeWrites {
		s.Error("the end of the setting has not followed")
	}
}

func testSendsOnlyNewBlocks(s *sites) {
	const blocks = protocol.MaxBlocksPerPage + 10
	content := s.random(blocks << 10)
	fetched := func(what string, want int64) {
		s.Helper()
		before := s.reader.Stats().BlocksFetched
		s.replicate(Config{}) // without a trash
		if got := s.reader.Stats().BlocksFetched - before; got != want {
			s.Errorf("%s: fetched %d blocks, not %d", what, got, want)
		}
	}
	s.put(s.source, "a", content, client.WithBlockSize(1<<10))
	s.check(s.source.Copy(s.Context(), client.Source{Bucket: s.bucket, Name: "a"}, s.bucket, "copy"))
	fetched("two objects with the same blocks", blocks)

	s.must(s.source.Delete(s.Context(), s.bucket, "copy"))
	s.check(s.source.Move(s.Context(), client.Source{Bucket: s.bucket, Name: "a"}, s.bucket, "b"))
	fetched("a rename", 0)

	s.put(s.source, "b", s.random(1<<10)+content[1<<10:], client.WithBlockSize(1<<10))
	fetched("a changed block", 1)

	s.put(s.source, "c", s.random(8<<10), client.WithBlockSize(1<<10))
	killed := errors.New("killed before the commit")
	_, err := s.target.Pull(s.Context(), s.reader, client.Source{Bucket: s.bucket, Name: "c"}, s.bucket, "c", func(client.Object) ([]client.Option, error) { return nil, killed })
	if !errors.Is(err, killed) {
		s.Fatal(err)
	}
	fetched("an interrupted transfer", 0)

	s.put(s.source, "d", content[:4<<10]+s.random(2<<10), client.WithBlockSize(1<<10))
	var throttled atomic.Int64
	count := client.WithThrottle(func(_ context.Context, n int) error { throttled.Add(int64(n)); return nil })
	s.put(s.source, "e", "inline")
	for _, name := range []string{"d", "e"} {
		s.check(s.target.Pull(s.Context(), s.reader, client.Source{Bucket: s.bucket, Name: name}, "throttled", name, nil, count))
	}
	if throttled.Load() != 2<<10+int64(len("inline")) {
		s.Errorf("the throttle has seen %d bytes", throttled.Load())
	}
	fetched("blocks of another bucket", 0)
	s.requireEqual()
}

func testDryRun(s *sites) {
	s.put(s.source, "a", "12345")
	s.put(s.source, "b", "123")
	for round, want := range []Result{{Versions: 2, Bytes: 8}, {Versions: 1, Bytes: 2, Deletes: 1}} {
		want.Bucket, want.Phase = s.bucket, protocol.PhaseDone
		before, err := s.target.Bucket(s.Context(), s.bucket)
		s.must(err)
		if got := s.replicate(Config{DryRun: true}); got != want {
			s.Errorf("round %d plans %+v", round, got)
		}
		if after, err := s.target.Bucket(s.Context(), s.bucket); after.State != before.State || err != nil {
			s.Errorf("a dry run has made the bucket: %v", err)
		}
		want.Sent = want.Bytes
		if got := s.replicate(Config{}); got != want {
			s.Errorf("round %d does %+v", round, got)
		}
		if round == 0 {
			s.put(s.source, "a", "12")
			s.must(s.source.Delete(s.Context(), s.bucket, "b"))
		}
	}
}

func testFilters(s *sites) {
	narrow := Config{Filter: s.filter("filters/a/ filters/a/tmp/keep* filters/c*", "filters/a/tmp/")}
	for _, content := range []string{"listed", "followed"} {
		for _, name := range []string{"a/1", "a/tmp/1", "a/tmp/keep", "b", "c"} {
			s.put(s.source, name, content)
		}
		s.replicate(narrow)
		for name, want := range map[string]string{"a/1": content, "a/tmp/1": "", "a/tmp/keep": content, "b": "", "c": content} {
			s.expect(s.target, name, want)
		}
	}
	s.replicate(Config{})
	s.requireEqual()
}

func testConflicts(s *sites) {
	for _, name := range []string{"replaced", "deleted", "calm"} {
		s.put(s.source, name, "old")
	}
	s.replicate(Config{})
	for _, name := range []string{"replaced", "deleted", "own"} {
		s.put(s.target, name, "local")
	}
	s.put(s.source, "replaced", "new")
	s.put(s.source, "calm", "new")
	s.must(s.source.Delete(s.Context(), s.bucket, "deleted"))
	// The last run has nothing to do, and still reports them.
	for _, cfg := range []Config{{DryRun: true}, {}, {}} {
		if r := s.try(cfg); r.Conflicts != 2 || r.IsComplete() {
			s.Fatalf("%+v", r)
		}
	}
	s.expect(s.target, "replaced", "local")
	s.expect(s.target, "deleted", "local")
	s.expect(s.target, "calm", "new")
	if got := s.status(s.target); got.Conflicts != 2 || len(got.LeftOut) == 0 || !slices.Equal(s.findings(), []string{"replica-incomplete"}) {
		s.Errorf("%+v, %q", got, s.findings())
	}
	s.replicate(Config{Overwrite: true})
	s.expect(s.target, "replaced", "new")
	s.expect(s.target, "own", "local")
	if got := s.findings(); got != nil {
		s.Error(got)
	}
}

func (s *sites) deleteByID(c *client.Client, name, id string) {
	s.Helper()
	s.must(c.Delete(s.Context(), s.bucket, name, client.WithVersionID(id)))
}

func (s *sites) mark(name string) (id string) {
	s.Helper()
	done, err := s.source.DeleteVersions(s.Context(), s.bucket, []client.Deletion{{Name: name}})
	s.must(err)
	return done[0].VersionID
}

func testSourceDestroysNoVersion(s *sites) {
	purged, expired := s.put(s.source, "purged", "1"), s.put(s.source, "expired", "2")
	s.put(s.source, "undone", "3")
	last, lower, upper := s.mark("expired"), s.mark("undone"), s.mark("undone")
	s.replicate(Config{})
	s.deleteByID(s.source, "purged", purged.VersionID)
	s.deleteByID(s.source, "expired", expired.VersionID) // as a lifecycle rule does: first the version, then its marker
	s.deleteByID(s.source, "expired", last)
	s.deleteByID(s.source, "undone", upper)
	s.deleteByID(s.source, "undone", lower)
	for _, cfg := range []Config{{}, {Compare: true}} {
		s.replicate(cfg)
		s.expect(s.target, "purged", "")
		s.check(s.target.Stat(s.Context(), s.bucket, "purged", client.WithVersionID(purged.VersionID)))
		s.expect(s.target, "expired", "")
		s.expect(s.target, "undone", "3")
		s.check(s.target.Stat(s.Context(), s.bucket, "expired", client.WithVersionID(expired.VersionID)))
	}
	s.replicate(Config{Compare: true, Purge: true})
	s.requireEqual()
}

func testSourceDestroysNoObject(s *sites) {
	ctx, cfg := s.Context(), Config{Trash: DefaultTrash}
	s.put(s.source, "a", "precious")
	s.put(s.source, "b", "precious")
	s.replicate(cfg)
	s.must(s.source.Delete(ctx, s.bucket, "a"))
	s.replicate(cfg)
	s.expect(s.target, "a", "")
	s.check(s.target.Undelete(ctx, s.bucket, "a"))

	s.must(s.source.Delete(ctx, s.bucket, "b"))
	s.check(s.source.DeleteBucket(ctx, s.bucket))
	if r := s.try(cfg); !strings.Contains(r.Error, "any more") || r.Phase != protocol.PhaseFailed {
		s.Errorf("%+v", r)
	}
	s.check(s.source.CreateBucket(ctx, s.bucket, client.BucketChange{FeedKeep: new(time.Hour)}))
	s.put(s.source, "c", "new")
	if r := s.try(cfg); !strings.Contains(r.Error, "--start-over") || !slices.Equal(s.findings(), []string{"replica-failed"}) {
		s.Errorf("%+v, %q", r, s.findings())
	}
	if got := s.metrics(); got["failed"] != 1 {
		s.Errorf("%v", got)
	}
	s.replicate(Config{StartOver: true})
	s.expect(s.target, "b", "precious")
	s.expect(s.target, "c", "new")
}

func testSourceTakesNoBucket(s *sites) {
	s.put(s.target, "own", "local")
	s.put(s.source, "planted", "theirs", client.WithUserMetadata(map[string]string{"s3:owner": "intruder"}))
	unnamed := Config{Filter: s.filter(s.bucket+"*", "")}
	if r := s.try(unnamed); r.Phase != protocol.PhaseFailed || !strings.Contains(r.Error, "--include "+s.bucket) {
		s.Errorf("%+v", r)
	}
	s.expect(s.target, "planted", "")
	if b, err := s.target.Bucket(s.Context(), s.bucket); err != nil || b.ObjectLock {
		s.Errorf("%+v, %v", b, err)
	}
	s.replicate(Config{})
	s.replicate(unnamed)
	s.expect(s.target, "own", "local")
	intruder := s.createKey(s.target, &pb.KeyCreateRequest{Owner: "intruder", Grants: grants(access.Read)})
	if s.mayRead(s.target, intruder.ID, "planted") {
		s.Error("the source has given an object to another owner")
	}
	if s.promote(s.target); !s.mayRead(s.target, intruder.ID, "planted") {
		s.Error("after the promotion, the owner cannot read its object")
	}
}

func testDeletedAtTarget(s *sites) {
	old := s.put(s.source, "a", "old")
	s.put(s.source, "a", "new")
	s.replicate(Config{})
	s.deleteByID(s.target, "a", old.VersionID)
	s.must(s.source.SetAttributes(s.Context(), s.bucket, "a", client.AttributeChange{Tags: client.Tags{"k": "v"}}, client.WithVersionID(old.VersionID)))
	s.deleteByID(s.source, "b", s.put(s.source, "b", "gone before it was read").VersionID)
	for _, cfg := range []Config{{}, {Compare: true}} {
		if r := s.replicate(cfg); r.Versions != 0 {
			s.Errorf("%+v", r)
		}
		s.expect(s.target, "a", "new")
	}
}

func testExpiredCursor(s *sites) {
	for _, name := range []string{"replaced", "deleted", "tagged", "same"} {
		s.put(s.source, name, "old")
	}
	s.replicate(Config{})
	s.put(s.source, "replaced", "new")
	s.must(s.source.Delete(s.Context(), s.bucket, "deleted"))
	s.must(s.source.SetAttributes(s.Context(), s.bucket, "tagged", client.AttributeChange{Tags: client.Tags{"k": "v"}}))
	s.expireFeed()
	if r := s.replicate(Config{}); r.Versions != 1 || r.Deletes != 1 || r.Updates != 1 {
		s.Errorf("%+v", r)
	}
	s.requireEqual()
}

func testBucketsAreApart(s *sites) {
	ctx := s.Context()
	s.put(s.source, "a", "fine")
	s.check(s.source.CreateBucket(ctx, "apart-no-feed", client.BucketChange{}))
	s.check(s.source.CreateBucket(ctx, "apart-quota", client.BucketChange{FeedKeep: new(time.Hour)}))
	s.check(s.source.Put(ctx, "apart-quota", "a", strings.NewReader("too much")))
	s.check(s.target.CreateBucket(ctx, "apart-quota", client.BucketChange{QuotaBytes: new(int64(1))}))
	cfg := s.config(Config{Filter: s.filter("apart-* apart-absent "+s.bucket, "")})
	done, err := Run(ctx, cfg)
	results := done.Buckets
	if err != nil || len(results) != 4 || !results[3].IsComplete() {
		s.Fatalf("%+v, %v", results, err)
	}
	for i, want := range []string{"has no bucket", "--feed 7d", "quota"} {
		if r := results[i]; r.Phase != protocol.PhaseFailed || !strings.Contains(r.Error, want) {
			s.Errorf("%+v", r)
		}
	}

	// A service continues by itself when the cause is gone, and finds new buckets.
	var failed atomic.Bool
	cfg.Every, cfg.Pause = 10*time.Millisecond, 5*time.Millisecond
	cfg.Progress = func(r Result) {
		failed.CompareAndSwap(false, r.Bucket == "apart-quota" && r.Phase == protocol.PhaseFailed)
	}
	defer s.start(cfg)()
	wait.Until(s, "the quota stops the service", failed.Load)
	s.check(s.target.SetBucket(ctx, "apart-quota", client.BucketChange{QuotaBytes: new(int64(0))}))
	s.check(s.source.CreateBucket(ctx, "apart-new", client.BucketChange{FeedKeep: new(time.Hour)}))
	s.check(s.source.Put(ctx, "apart-new", "a", strings.NewReader("new")))
	for _, bucket := range []string{"apart-quota", "apart-new"} {
		wait.Until(s, bucket+" arrives", func() bool { _, err := s.target.Stat(ctx, bucket, "a"); return err == nil })
	}
}

// start runs a replicator until stop is called.
func (s *sites) start(cfg Config) (stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	running.Go(func() { _, _ = Run(ctx, cfg) })
	s.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

func testHold(s *sites) {
	ctx, cfg := s.Context(), Config{Hold: "second"}
	held := func() (names []string) {
		for e, err := range s.source.PreviewLifecycle(ctx, s.bucket, &lifecycle.Config{Rules: []lifecycle.Rule{{ID: "all", Days: 1}}}, 3) {
			if s.must(err); e.Reader != "" {
				names = append(names, e.Name)
			}
		}
		return names
	}
	s.put(s.source, "a", "1")
	if r := s.try(cfg); !strings.Contains(r.Error, "ashlar feed hold hold second") {
		s.Fatalf("%+v", r)
	}
	s.must(s.source.AddFeedReader(ctx, s.bucket, cfg.Hold, s.readerKey))
	s.replicate(cfg)
	s.put(s.source, "b", "2")
	s.put(s.target, "b", "local")
	if s.try(cfg); !slices.Equal(held(), []string{"b"}) {
		s.Errorf("with a conflict, the source holds %q", held())
	}
	cfg.Overwrite = true
	if s.replicate(cfg); held() != nil {
		s.Errorf("the source still holds %q", held())
	}
}

// testStaleRun: a run stands still between reading the source and its commit, while another continues.
func testStaleRun(s *sites) {
	for i, meanwhile := range []func(){
		func() { s.replicate(Config{}) },
		func() { s.expireFeed(); s.replicate(Config{}) },
		func() { s.promote(s.target) },
	} {
		s.replicate(Config{})
		o, stale := s.put(s.source, "a", "deleted soon"), s.planned()
		stale.progress = sync.OnceFunc(func() { // when it has the content
			s.must(s.source.Delete(s.Context(), s.bucket, "a"))
			meanwhile()
		})
		late := &turn{bucket: stale, lane: &stale.lanes[laneOf("a")], step: step{kind: stepBring, name: "a", version: carry.VersionOf(o, false), endsEvent: o.Version}}
		late.step.Modified = time.Now()
		if err := late.run(s.Context()); !errors.Is(err, client.ErrChanged) {
			s.Errorf("case %d: %v", i, err)
		}
		s.expect(s.target, "a", "")
	}
}

func testFailOverAndBack(s *sites) {
	ctx, first, second := s.Context(), s.source, s.target
	for _, name := range []string{"same", "replaced", "deleted", "tagged", "both"} {
		s.put(first, name, "old")
	}
	s.replicate(Config{})
	s.put(first, "both", "never replicated")

	_, promoted := s.promote(second)
	if r := s.try(Config{}); !strings.Contains(r.Error, "promoted") {
		s.Errorf("%+v", r)
	}
	s.put(second, "replaced", "from the second site")
	s.put(second, "both", "from the second site")
	s.put(second, "new", "from the second site")
	s.must(second.Delete(ctx, s.bucket, "deleted"))
	s.must(second.SetAttributes(ctx, s.bucket, "tagged", client.AttributeChange{Tags: client.Tags{"k": "v"}}))

	back := Config{Source: second, Target: first, Rejoin: promoted.Complete, Purge: true}
	if r := s.try(back); r.Conflicts != 1 || s.status(first).LeftOut[0].Name != "both" {
		s.Fatalf("%+v", r)
	}
	s.expect(first, "both", "never replicated")
	s.expect(first, "replaced", "from the second site")
	s.expect(first, "deleted", "")
	lost, err := first.Stat(ctx, s.bucket, "both")
	s.must(err)
	s.deleteByID(first, "both", lost.VersionID)
	back.Compare = true
	s.replicate(back)
	s.requireEqual()

	_, promoted = s.promote(first)
	s.put(first, "new", "home again")
	s.must(first.Delete(ctx, s.bucket, "replaced")) // the second site has written it
	s.replicate(Config{Rejoin: promoted.Complete})
	s.requireEqual()
}

// testRandomHistory: two replicators at once are stopped at random while the source changes.
func testRandomHistory(s *sites) {
	ctx := s.Context()
	s.check(s.target.CreateBucket(ctx, s.bucket, client.BucketChange{FeedKeep: new(time.Hour)}))
	cfg := s.config(Config{Purge: true, Every: time.Millisecond})
	stops := []func(){s.start(cfg), s.start(cfg)}
	for range tier.Sample(60, 1500, 20_000) {
		if err := s.changeAtRandom(); !errors.Is(err, client.ErrNotFound) {
			s.must(err)
		}
		if i := s.rng.IntN(40); i < len(stops) {
			stops[i]()
			stops[i] = s.start(cfg)
		} else if i == len(stops) && s.rng.IntN(3) == 0 {
			s.expireFeed()
		}
	}
	for _, stop := range stops {
		stop()
	}
	s.replicate(Config{Purge: true})
	s.requireEqual()
	twins.RequireOnce(s.T, s.target, s.bucket)
}

func (s *sites) changeAtRandom() error {
	ctx, name, other := s.Context(), fmt.Sprint(s.rng.IntN(12)), fmt.Sprint(12+s.rng.IntN(4))
	switch s.rng.IntN(10) {
	case 0:
		return s.source.Delete(ctx, s.bucket, name)
	case 1:
		return s.source.SetAttributes(ctx, s.bucket, name, client.AttributeChange{ReplaceTags: true, Tags: client.Tags{"k": other}})
	case 2:
		_, err := s.source.Move(ctx, client.Source{Bucket: s.bucket, Name: name}, s.bucket, other)
		return err
	case 3:
		for e, err := range s.source.ListVersions(ctx, s.bucket, client.WithPrefix(name)) {
			if err != nil || s.rng.IntN(2) == 0 {
				return cmp.Or(err, s.source.Delete(ctx, s.bucket, e.Name, client.WithVersionID(e.VersionID)))
			}
		}
	case 4:
		s.put(s.source, name, s.random(5000), client.WithBlockSize(2048))
	default:
		s.put(s.source, name, s.random(8))
	}
	return nil
}
