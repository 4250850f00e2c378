package replicate

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestWhatHasNotArrived(t *testing.T) {
	tier.Need(t, tier.CI)
	s, plain := startSites(t), client.BucketChange{}
	s.with("new bucket", client.BucketChange{Owner: new("finance")}, testNewBucketArrives)
	s.with("never arrived", plain, testMissingBucketIsNamed)
	s.with("unfinished", plain, testUnfinishedCopyIsNamed)
	s.with("failed", plain, testFailedBucketIsNamed)
	s.with("deleted", plain, testDeletedBucketLacksNothing)
	s.with("own website", plain, testOwnWebsiteStays)
	s.with("draft", plain, testDraftIsNotServed)
	s.with("later draft", plain, testLaterDraftIsNotServed)
	s.with("previews", client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true}, testDryRunNamesRefusals)
}

var noFeed = client.BucketChange{FeedKeep: new(time.Duration)}

// promoteAsPlanned fails unless a dry run says the same as the promotion.
func (s *sites) promoteAsPlanned() Promotion {
	s.Helper()
	before := s.settings(s.target).Version
	planned, _, err := Promoter{Target: s.target, DryRun: true}.Promote(s.Context(), s.bucket)
	if s.must(err); s.settings(s.target).Version != before {
		s.Error("the dry run has changed the bucket")
	}
	done, _ := s.promote(s.target)
	for _, p := range []Promotion{planned[0], done} {
		for i, l := range p.Failed {
			p.Failed[i].Why, _, _ = strings.Cut(l.Why, " (request ")
		}
	}
	if !reflect.DeepEqual(planned[0], done) {
		s.Errorf("planned %+v, done %+v", planned[0], done)
	}
	return done
}

func testNewBucketArrives(s *sites) {
	site := s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Replicate)})
	start := client.BucketChange{FeedKeep: new(protocol.DefaultFeedKeepMs * time.Millisecond)}
	refused := func(what string, c *client.Client, change client.BucketChange) {
		if _, err := c.SetBucket(s.Context(), s.bucket, change, client.IfVersion(s.settings(s.source).Version)); !errors.Is(err, client.ErrUnauthorized) {
			s.Errorf("%s: %v", what, err)
		}
	}
	refused("the change of a feed", site, start)
	refused("the end of a feed", site, noFeed)
	s.set(s.source, noFeed)
	refused("a second setting", site, client.BucketChange{FeedKeep: start.FeedKeep, Versioning: client.VersioningEnabled})
	deny := `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"s3:PutBucketNotification","Resource":"arn:aws:s3:::*"}]}`
	refused("a Deny", s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Replicate), Policy: deny}), start)
	for _, s.bucket = range []string{s.bucket, "made-by-a-put"} {
		s.put(s.source, "a", "1")
		before := s.settings(s.source)
		if s.replicate(Config{Source: site, DryRun: true}); !reflect.DeepEqual(before, s.settings(s.source)) {
			s.Error("the dry run has changed the source")
		}
		s.replicate(Config{Source: site})
		s.expect(s.target, "a", "1")
	}
}

func testMissingBucketIsNamed(s *sites) {
	s.set(s.source, noFeed)
	s.put(s.source, "a", "1")
	if r := s.try(Config{DryRun: true}); !strings.Contains(r.Error, "--feed 7d") || s.findings() != nil {
		s.Errorf("%+v, %q", r, s.findings())
	}
	for _, end := range []func(){
		func() { s.must(Forget(s.Context(), s.target, s.bucket)) },
		func() {
			s.must(s.source.Delete(s.Context(), s.bucket, "a"))
			s.check(s.source.DeleteBucket(s.Context(), s.bucket))
			s.check(Run(s.Context(), s.config(Config{Source: s.source, Filter: s.filter(s.bucket+"*", "")})))
			s.put(s.source, "a", "1")
		},
		func() { s.replicate(Config{Source: s.source}); s.promote(s.target) },
	} {
		s.try(Config{})
		if got := s.status(s.target); !got.Missing || !strings.Contains(got.Error, "--feed 7d") || !slices.Equal(s.findings(), []string{"replica-missing"}) || s.metrics()["failed"] != 1 {
			s.Fatalf("%+v, %q", got, s.findings())
		}
		if done := s.promoteAsPlanned(); done.Incomplete == "" || s.settings(s.target).State != client.BucketAbsent {
			s.Errorf("%+v", done)
		}
		if end(); s.findings() != nil {
			s.Error(s.findings())
		}
	}
}

func testUnfinishedCopyIsNamed(s *sites) {
	s.put(s.source, "a", "1")
	s.planned()
	s.check(Promoter{Target: s.target}.endReplication(s.Context(), s.bucket)) // a promotion that was killed
	s.expectGap("initial sync")
}

// expectGap also repeats the promotion.
func (s *sites) expectGap(want string) {
	s.Helper()
	for range 2 {
		if done := s.promoteAsPlanned(); !strings.Contains(done.Incomplete, want) {
			s.Errorf("want %q: %+v", want, done)
		}
	}
}

func testFailedBucketIsNamed(s *sites) {
	s.replicate(Config{})
	service := s.planned()
	s.check(s.source.DeleteBucket(s.Context(), s.bucket))
	s.check(s.source.CreateBucket(s.Context(), s.bucket, client.BucketChange{FeedKeep: new(time.Hour)}))
	s.put(s.source, "a", "1")
	service.run(s.Context())
	service.fail(s.Context(), protocol.PhaseWaiting, errors.New("the source is down"))
	s.expectGap("made again")
}

func testDeletedBucketLacksNothing(s *sites) {
	s.replicate(Config{})
	s.check(s.source.DeleteBucket(s.Context(), s.bucket))
	if r, done := s.try(Config{}), s.promoteAsPlanned(); r.Phase != protocol.PhaseFailed || done.Incomplete != "" {
		s.Errorf("%+v, %+v", r, done)
	}
}

var website = settingOf(pb.SettingKind_SETTING_KIND_WEBSITE, `{"IndexDocument":{"Suffix":"index.html"}}`)

func (s *sites) publish(c *client.Client) {
	s.check(c.CreateSnapshot(s.Context(), s.bucket, "site"))
	s.set(c, client.BucketChange{WebsiteSnapshot: new("site")})
}

func testDraftIsNotServed(s *sites) {
	s.set(s.source, website)
	s.publish(s.source)
	if r := s.replicate(Config{}); !strings.Contains(string(r.Notes), "website stays off") {
		s.Errorf("%+v", r)
	}
	s.set(s.target, website)
	for range 2 {
		if done := s.promoteAsPlanned(); len(done.Failed) != 1 || carry.Website.Has(s.settings(s.target)) {
			s.Errorf("%+v", done)
		}
	}
	s.publish(s.target)
	if done := s.promoteAsPlanned(); len(done.Failed) > 0 || !carry.Website.Has(s.settings(s.target)) {
		s.Errorf("%+v", done)
	}
}

func testOwnWebsiteStays(s *sites) {
	s.set(s.source, website)
	s.publish(s.source)
	s.replicate(Config{})
	s.set(s.target, settingOf(pb.SettingKind_SETTING_KIND_WEBSITE, `{"IndexDocument":{"Suffix":"own.html"}}`))
	for range 2 {
		if done := s.promoteAsPlanned(); len(done.Failed) != 1 || !carry.Website.Has(s.settings(s.target)) {
			s.Errorf("%+v", done)
		}
	}
	done, _, err := Promoter{Target: s.target, Overwrite: true}.Promote(s.Context(), s.bucket)
	if s.must(err); !strings.Contains(done[0].Note, "removed") || carry.Website.Has(s.settings(s.target)) {
		s.Errorf("%+v", done)
	}
}

// testLaterDraftIsNotServed: the second site has had the website since an earlier failover.
func testLaterDraftIsNotServed(s *sites) {
	s.set(s.source, website)
	s.replicate(Config{})
	s.promote(s.target)
	if s.replicate(Config{StartOver: true}); !carry.Website.Has(s.settings(s.target)) {
		s.Fatal("a website without a snapshot has not arrived")
	}
	s.publish(s.source)
	if s.replicate(Config{}); carry.Website.Has(s.settings(s.target)) {
		s.Error("the second site serves the current objects")
	}
}

func testDryRunNamesRefusals(s *sites) {
	ctx := s.Context()
	o := s.put(s.source, "a", "1", client.WithLock(client.LockChange{LegalHold: new(true)}))
	if r := s.try(Config{DryRun: true, Hold: "second"}); !strings.Contains(r.Error, "feed hold") {
		s.Errorf("%+v", r)
	}
	s.replicate(Config{Source: s.source, DryRun: true, Hold: "second"})
	s.check(admin.New(s.source).SetWebhook(ctx, &pb.WebhookSetRequest{Webhook: &pb.Webhook{Name: "hook", Url: "http://" + s.targetAdmin}}))
	s.must(s.source.SetNotifications(ctx, s.bucket, []client.NotificationRule{{ID: "n", Webhook: "hook", Events: []string{"s3:ObjectCreated:*"}, Prefix: "none/"}}))
	s.replicate(Config{})
	s.must(s.source.SetLock(ctx, s.bucket, "a", client.LockChange{LegalHold: new(false)}))
	s.deleteByID(s.source, "a", o.VersionID)
	s.put(s.source, "b", "too much")
	s.set(s.target, client.BucketChange{QuotaBytes: new(int64(2))})
	if r := s.try(Config{DryRun: true, Purge: true}); r.Deletes != 0 || !strings.Contains(string(r.Notes), "locked") || !strings.Contains(string(r.Notes), "quota") {
		s.Errorf("%+v", r)
	}
	if done := s.promoteAsPlanned(); len(done.Failed) != 1 {
		s.Errorf("%+v", done)
	}
}
