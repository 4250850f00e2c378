//go:build scenarios

package console_test

import (
	"html"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

// settingsSite is one bucket in the operator's browser.
type settingsSite struct {
	*testing.T
	*consoletest.Browser
	console *consoletest.Console
	client  *client.Client
	bucket  string
}

func TestSettings(t *testing.T) {
	tier.Need(t, tier.CI)
	c := consoletest.Start(t)
	op := c.SignInOperator()
	for _, part := range []struct {
		bucket string
		run    func(settingsSite)
	}{
		{"plain", testPlainSettings},
		{"coded", testCode},
		{"convert", testRedundancyPlan},
		{"lock", testLock},
		{"dry-run", testDryRunFirst},
		{"hidden", testExpiryWithVersions},
		{"kept", testNothingIsDropped},
		{"stale", testNoLostUpdate},
		{"policy", testPolicy},
		{"public", testPublicReading},
		{"cors", testCORS},
		{"rights", testRights},
	} {
		t.Run(part.bucket, func(t *testing.T) {
			b := consoletest.NewBrowser(t, c.URL)
			b.HTTP = op.HTTP
			s := settingsSite{t, b, c, c.Client, part.bucket}
			_, err := c.Client.CreateBucket(t.Context(), s.bucket, client.BucketChange{})
			s.must(err)
			part.run(s)
		})
	}
}

func (s settingsSite) must(err error) {
	if s.Helper(); err != nil {
		s.Fatal(err)
	}
}

func (s settingsSite) url(suffix string, query ...string) string {
	return web.BucketURL(s.bucket, "/settings"+suffix, query...)
}

func (s settingsSite) put(name string) {
	_, err := s.client.Put(s.Context(), s.bucket, name, strings.NewReader("12345"))
	s.must(err)
}

func (s settingsSite) settings() client.Bucket {
	b, err := s.client.Bucket(s.Context(), s.bucket)
	s.must(err)
	return b
}

func (s settingsSite) expectRules(want lifecycle.Config) {
	s.Helper()
	if got, err := s.client.Lifecycle(s.Context(), s.bucket); err != nil || !reflect.DeepEqual(got, want) {
		s.Fatalf("the rules are %+v, not %+v: %v", got, want, err)
	}
}

var (
	editor    = regexp.MustCompile(`(?s)<form class="card editor" method="post" action="([^"]*)".*?</form>`)
	input     = regexp.MustCompile(`<input [^>]*name="([^"]*)"(?: value="([^"]*)")?[^>]*>`)
	textInput = regexp.MustCompile(`(?s)<textarea [^>]*>\n(.*)</textarea>`)
)

// submit sends the page's editor as a browser would, after these fields were changed.
func (s settingsSite) submit(p *consoletest.Page, changes ...string) *consoletest.Page {
	s.Helper()
	found := editor.FindStringSubmatch(p.Expect(200).Body)
	form := url.Values{}
	for _, m := range input.FindAllStringSubmatch(found[0], -1) {
		if !strings.Contains(m[0], "checkbox") || strings.Contains(m[0], " checked") {
			form.Add(m[1], strings.ReplaceAll(html.UnescapeString(m[2]), "\n", ""))
		}
	}
	if m := textInput.FindStringSubmatch(found[0]); m != nil {
		form.Set("text", strings.ReplaceAll(html.UnescapeString(m[1]), "\n", "\r\n"))
	}
	for pair := range slices.Chunk(changes, 2) {
		form.Set(pair[0], pair[1])
	}
	return s.Do("POST", html.UnescapeString(found[1]), strings.NewReader(form.Encode()), "Content-Type", "application/x-www-form-urlencoded")
}

func testPlainSettings(s settingsSite) {
	change := func(name, value, shown string) {
		before := s.settings()
		s.Post(s.url("/"+name), "value", "").Expect(400)
		s.Post(s.url("/"+name), "value", "-1").Expect(400)
		if s.settings() != before {
			s.Errorf("a wrong value has changed %s", name)
		}
		s.Post(s.url("/"+name), "value", value).Expect(200, shown)
	}
	// An empty bucket needs no plan.
	change("copies", "4", "Changed the replication factor")
	change("copies", "5", "5 copies need 5 blockservers")
	s.put("a")
	s.Get(s.url("")).Expect(200, "Total 5 B 1 object", "Nothing expires", "has no policy")
	change("versioning", "enabled", "Enabled")
	change("versioning", "suspended", "Suspended")
	change("trash", " 7d ", "Keeps 7d")
	change("snapshots", "daily=7", "every=1d,daily=7")
	change("quota", "10B", "50% of 10 B")
	change("quota-objects", "1", "has reached its quota")
	change("feed", "2d", "Keeps 2d")
	if b := s.settings(); b.TrashKeep != 7*24*time.Hour || b.FeedKeep != 48*time.Hour || b.Redundancy != 5 || b.Quota != (client.Amount{Objects: 1, Bytes: 10}) {
		s.Errorf("the bucket has %+v", b)
	}
	s.Get("/buckets/missing/settings").Expect(404)

	_, err := s.client.Put(s.Context(), s3.StateBucket, "bucket/marked", strings.NewReader(""))
	s.must(err)
	_, err = s.client.Put(s.Context(), "marked", "a", strings.NewReader(""))
	s.must(err)
	if p := s.Get("/buckets/marked/settings"); !strings.Contains(p.Text(), "being migrated") {
		s.Errorf("%d: %s", p.Status, p.Text())
	}
	s.Get("/buckets/marked/object?name=a").Expect(200, "unknown until the bucket is migrated")
}

func testCode(s settingsSite) {
	s.Post(s.url("/code"), "value", "6").Expect(400, "data blocks")
	s.Post(s.url("/code"), "value", "off", "accept-zone-loss", "on").Expect(400, "together with an erasure code")
	s.Post(s.url("/code"), "value", "2+1").Expect(200, "2+1: 1.5 times the size").ExpectNo("/settings/copies")
	s.Post(s.url("/copies"), "value", "default").Expect(400, "turn it off first")
	s.Post(s.url("/trash"), "value", "6m").Expect(400, "6m is ambiguous")
	s.Post(s.url("/trash"), "value", "7d").Expect(200)
	if code := s.settings().Code; code.String() != "2+1" {
		s.Errorf("other settings have changed the code to %s", code)
	}
	s.Post(s.url("/code"), "value", "off").Expect(200).ExpectNo("times the size")
	s.Post(s.url("/copies"), "value", "2").Expect(200, "2 copies")
	s.Post(s.url("/block-size"), "value", "9MiB").Expect(400, "128 KiB to 8 MiB")
	s.Post(s.url("/block-size"), "value", "4MiB").Expect(200, "whole block. 4 MiB")
	s.Post(s.url("/compression"), "value", "on").Expect(400, "off, fast or better")
	s.Post(s.url("/compression"), "value", "better").Expect(200, "for space. better")
	s.Post(s.url("/cut"), "value", "on").Expect(400, "by-content or fixed")
	s.Post(s.url("/cut"), "value", "by-content").Expect(200, "earlier versions. Content-defined")
}

// testRedundancyPlan: a change that converts objects shows its plan first, and one that weakens them needs the bucket's name.
func testRedundancyPlan(s settingsSite) {
	stored, err := s.client.Put(s.Context(), s.bucket, "a", strings.NewReader(strings.Repeat("content ", 10_000)))
	s.must(err)
	before := s.settings()
	plan := s.Post(s.url("/copies"), "value", "1").Expect(200, "from 3 copies to 1 copy", "of no node afterwards", "frees about", "to confirm")
	s.submit(plan).Expect(400, "to confirm")
	s.submit(plan, "confirm", "other").Expect(400, "to confirm")
	// This is the form of a plan that weakened nothing when it was shown.
	s.Post(s.url("/copies"), "value", "1", "planned", "yes").Expect(412, "of no node afterwards")
	if s.settings() != before {
		s.Errorf("without a confirmation, the bucket has got %+v", s.settings())
	}
	s.submit(plan, "confirm", s.bucket).Expect(200, "Changed the replication factor")
	wait.Until(s, "the conversion in place", func() bool {
		o, err := s.client.Stat(s.Context(), s.bucket, "a")
		return err == nil && o.Redundancy == 1 && o.Version == stored.Version
	})

	plan = s.Post(s.url("/code"), "value", "2+1").Expect(200, "from 1 copy to the erasure code 2+1", "which fits").ExpectNo("to confirm")
	if code := s.settings().Code; code != 0 {
		s.Errorf("the plan has set the code %s", code)
	}
	s.submit(plan).Expect(200, "2+1: 1.5 times the size")
}

func testLock(s settingsSite) {
	s.Post(s.url("/lock"), "value", "true").Expect(400, "to confirm")
	s.Post(s.url("/lock"), "value", "true", "confirm", s.bucket).Expect(200, "No default retention", "Fixed by the lock")
	s.Post(s.url("/retention"), "value", "governance", "period", "30", "unit", "d").Expect(200, "30 days in governance mode")
	s.Post(s.url("/retention"), "value", "compliance", "period", "1", "unit", "y").Expect(400, "to confirm")
	s.Post(s.url("/retention"), "value", "compliance", "period", "1", "unit", "y", "confirm", s.bucket).Expect(200, "1 year in compliance mode")
	s.Post(s.url("/retention"), "value", "none", "period", "1", "unit", "y").Expect(200, "No default retention")
}

func testDryRunFirst(s settingsSite) {
	s.put("logs/<b>")
	s.put("other")
	empty := s.Get(s.url("/rule"))
	s.submit(empty, "id", "logs").Expect(400, "the rule has no action")
	s.submit(empty, "id", "logs", "expire-after", "0").Expect(400, "1 or more")
	s.submit(empty, "id", "logs", "expire-after", "3", "tag-value", "without a key").Expect(400)

	tried := s.submit(empty, "id", "logs", "prefix", "logs/", "expire-after", "3", "save", "", "confirm", s.bucket).Expect(200, "Nothing was saved", "Nothing would expire now", "no trash")
	wider := s.submit(tried, "prefix", "", "save", "").Expect(200, "Nothing was saved")
	ahead := s.submit(wider, "prefix", "logs/", "days", "5").Expect(200, "1 item would be due within 5 days", "logs/<b> delete object").ExpectNo("Nothing was saved")
	s.submit(ahead, "save", "").Expect(400, "to confirm")
	s.submit(tried, "days", "5", "save", "").Expect(200, "Nothing was saved", "1 item")
	s.expectRules(lifecycle.Config{})

	s.submit(ahead, "save", "", "confirm", s.bucket).Expect(200, "Saved the rule", "prefix logs/ objects after 3 days")
	s.expectRules(lifecycle.Config{Rules: []lifecycle.Rule{{ID: "logs", Prefix: "logs/", Days: 3}}})
	s.Get(s.url("/dry-run", "days", "30")).Expect(200, "logs delete object 1 5 B")
	s.Get(s.url("/dry-run", "days", "-1")).Expect(400)
	s.Post(s.url("/rule/remove", "id", "logs", "version", s.settings().Lifecycle.String())).Expect(200, "Nothing expires")
	s.Get(s.url("/dry-run")).Expect(404, "has no lifecycle rules")

	yaml := s.submit(s.Get(s.url("/lifecycle")), "text", "- abort-uploads-after: 7d")
	s.submit(yaml, "save", "").Expect(200, "the whole bucket unfinished uploads after 7 days")
}

func testExpiryWithVersions(s settingsSite) {
	_, err := s.client.SetBucket(s.Context(), s.bucket, client.BucketChange{Versioning: client.VersioningEnabled})
	s.must(err)
	tried := s.submit(s.Get(s.url("/rule")), "id", "logs", "expire-after", "3").Expect(200, "only hides").ExpectNo("permanently")
	s.submit(tried, "save", "").Expect(200, "Saved the rule", "frees no space")
	s.submit(s.Get(s.url("/rule", "id", "logs")), "expire-noncurrent-after", "7").Expect(200, "permanently").ExpectNo("only hides")
	counted := s.submit(s.Get(s.url("/rule")), "id", "last3", "keep-noncurrent", "3").Expect(200, "a stolen key can destroy")
	s.submit(counted, "save", "").Expect(200, "versions at risk")
}

func testNothingIsDropped(s settingsSite) {
	rules := lifecycle.Config{TransitionMinimum: "varies_by_storage_class", Rules: []lifecycle.Rule{
		{
			ID: `"><script>`, Prefix: " a&b ", Tags: []lifecycle.Tag{{Key: "a", Value: ""}, {Key: "b", Value: "c d"}}, LargerThan: new(int64(0)), SmallerThan: new(int64(1<<30 + 1)),
			Date: time.Date(2999, 1, 31, 0, 0, 0, 0, time.UTC), NoncurrentDays: 9, NewerVersions: 2, Spelling: lifecycle.WithAnd | lifecycle.WithPrefix,
		},
		{ID: "markers", Disabled: true, ExpiredMarkers: true, UploadDays: 4},
		{ID: "odd", Prefix: "two\nlines", Days: 1},
	}}
	s.must(s.client.SetLifecycle(s.Context(), s.bucket, rules))
	s.Get(s.url("")).Expect(200, `two\nlines`, "larger than 0 B", "2999-01-31 00:00:00+00:00", "except the newest 2")
	save := func(p *consoletest.Page, changes ...string) {
		s.Helper()
		s.submit(s.submit(p, changes...), "save", "").Expect(200, "Saved")
	}
	for _, rule := range rules.Rules[:2] {
		save(s.Get(s.url("/rule", "id", rule.ID)).ExpectNo("cannot show"))
		s.expectRules(rules)
	}
	save(s.Get(s.url("/rule", "id", "markers")), "abort-uploads-after", "5")
	rules.Rules[1].UploadDays = 5
	s.expectRules(rules)

	save(s.Get(s.url("/rule", "id", "odd")).Expect(200, "cannot show all of the rule odd"))
	got, err := s.client.Lifecycle(s.Context(), s.bucket)
	s.must(err)
	for i := range got.Rules {
		rules.Rules[i].Spelling = got.Rules[i].Spelling // JSON has to choose one
	}
	s.expectRules(rules)
}

func testNoLostUpdate(s settingsSite) {
	rule := s.submit(s.Get(s.url("/rule")), "id", "mine", "expire-after", "1")
	policy := s.Get(s.url("/policy"))
	theirs := lifecycle.Config{Rules: []lifecycle.Rule{{ID: "theirs", Days: 9}}}
	s.must(s.client.SetLifecycle(s.Context(), s.bucket, theirs))
	s.must(s.client.SetBucketPolicy(s.Context(), s.bucket, s.policy("Deny")))

	s.submit(rule, "save", "").Expect(412, "has changed this")
	s.Post(s.url("/rule/remove", "id", "theirs", "version", "0.0")).Expect(412)
	s.submit(policy, "text", s.policy("Deny")+"\n").Expect(412, "has changed this")
	s.Post(s.url("/policy/remove", "version", "0.0")).Expect(412)
	s.expectRules(theirs)
	s.expectPolicy(s.policy("Deny"))
}

func (s settingsSite) policy(effect string) string {
	return "\n{\"Version\": \"2012-10-17\",\n\t\"Statement\": [{\"Effect\": \"" + effect + `", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::` + s.bucket + `/</textarea>&amp;*"}]}`
}

func (s settingsSite) expectPolicy(want string) {
	s.Helper()
	if got, err := s.client.BucketPolicy(s.Context(), s.bucket); err != nil || got != want {
		s.Fatalf("the policy is %q, not %q: %v", got, want, err)
	}
}

func testPolicy(s settingsSite) {
	empty := s.Get(s.url("/policy"))
	s.submit(empty, "text", " ").Expect(400, "is empty")
	s.submit(empty, "text", s.policy("Perhaps")).Expect(400, "line 3")
	s.submit(empty, "text", s.policy("Allow")).Expect(400, "access to anybody")
	s.expectPolicy("")
	s.submit(empty, "text", s.policy("Allow"), "public", "on").Expect(200, "Bucket policy Public")
	page := s.submit(s.Get(s.url("/policy"))).Expect(200, "Saved the policy")
	s.expectPolicy(s.policy("Allow"))
	s.Post(html.UnescapeString(regexp.MustCompile(`/buckets/[^"]*/policy/remove[^"]*`).FindString(page.Body))).Expect(200, "has no policy")

	example := regexp.MustCompile(`(?s)<pre>(.*)</pre>`).FindStringSubmatch(empty.Body)[1]
	s.submit(empty, "text", html.UnescapeString(example), "public", "on").Expect(200, "Bucket policy Public")
}

func testRights(s settingsSite) {
	s.must(s.client.SetBucketPolicy(s.Context(), s.bucket, s.policy("Deny")))
	signIn := func(grant string) *consoletest.Browser {
		b := consoletest.NewBrowser(s.T, s.console.URL)
		b.HTTP = s.console.SignIn(s.console.CreateKey(grant)).HTTP
		return b
	}
	signIn("all:rights/part/").Get(s.url("")).Expect(200, "may not see these settings")
	reader := signIn("read,list:rights")
	reader.Get(s.url("")).Expect(200, "Usage", "s3:GetObject", "Operators only")
	reader.Post(s.url("/versioning"), "value", "enabled").Expect(403)
	owner := signIn("all,configure:rights")
	owner.Post(s.url("/versioning"), "value", "enabled").Expect(200, "Enabled", "s3:GetObject")
	owner.Post(s.url("/quota"), "value", "1GB").Expect(403)
	owner.Post(s.url("/code"), "value", "2+1").Expect(403)
	owner.Post(s.url("/block-size"), "value", "4MiB").Expect(403)
	owner.Post(s.url("/compression"), "value", "off").Expect(403)
	owner.Post(s.url("/cut"), "value", "by-content").Expect(403)

	const hidden = `{"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:GetBucketPolicy", "Resource": "arn:aws:s3:::rights"}]}`
	s.must(s.client.SetBucketPolicy(s.Context(), s.bucket, hidden))
	owner.Get(s.url("")).Expect(200, "may not read the policy", "Nothing expires").ExpectNo("Add policy", "Deny")
}
