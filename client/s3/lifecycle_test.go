package s3_test

import (
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

func rulesXML(rules ...string) string {
	return `<LifecycleConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Rule>` + strings.Join(rules, "</Rule><Rule>") + "</Rule></LifecycleConfiguration>"
}

const (
	enabledRule = "<Status>Enabled</Status>"
	afterOneDay = enabledRule + "<Expiration><Days>1</Days></Expiration>"
	taggedOld   = "<Tag><Key>old</Key><Value>yes</Value></Tag>"
)

// spellings are read back as they are written, or Terraform would wait for ever.
var spellings = []string{
	"<ID>none</ID>" + afterOneDay,
	"<ID>old</ID><Prefix>a</Prefix>" + afterOneDay,
	"<ID>old and empty</ID><Prefix></Prefix>" + afterOneDay,
	"<ID>empty</ID><Filter></Filter>" + afterOneDay,
	"<ID>empty prefix</ID><Filter><Prefix></Prefix></Filter>" + afterOneDay,
	"<ID>tag</ID><Filter>" + taggedOld + "</Filter>" + afterOneDay,
	"<ID>size</ID><Filter><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></Filter>" + afterOneDay,
	"<ID>and of one</ID><Filter><And><Prefix>a</Prefix></And></Filter>" + afterOneDay,
	"<ID>and</ID><Filter><And><Prefix> a </Prefix><ObjectSizeGreaterThan>1</ObjectSizeGreaterThan><ObjectSizeLessThan>9</ObjectSizeLessThan>" +
		taggedOld + "<Tag><Key>a</Key><Value></Value></Tag></And></Filter>" + afterOneDay,
	"<ID>date</ID><Filter></Filter><Status>Disabled</Status><Expiration><Date>2030-01-31T00:00:00.000Z</Date><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration>",
	"<ID>rest</ID><Filter></Filter>" + enabledRule + "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>" +
		"<NoncurrentVersionExpiration><NoncurrentDays>2</NoncurrentDays><NewerNoncurrentVersions>3</NewerNoncurrentVersions></NoncurrentVersionExpiration>" +
		"<AbortIncompleteMultipartUpload><DaysAfterInitiation>4</DaysAfterInitiation></AbortIncompleteMultipartUpload>",
}

// TestLifecycle runs its parts against one cluster, whose leader hardly rests between walks.
func TestLifecycle(t *testing.T) {
	tier.Need(t, tier.CI)
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1), func(c *embedded.Config) {
		c.Timing.TrashTick, c.Timing.ExpiryRest = 20*time.Millisecond, time.Millisecond
	})
	shared := &world{t: t, cluster: cluster, c: cluster.Client(), key: s3.OneKey{ID: "main", Secret: "mainsecret"}}
	shared.server = shared.serve(s3.Config{})
	for i, part := range []func(*testing.T, *world){testRuleSpellings, testRuleRefusals, testExpirationHeader, testRealExpiry} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			w := *shared
			w.t = t
			part(t, &w)
		})
	}
}

func testRuleSpellings(t *testing.T, w *world) {
	const minimum = "X-Amz-Transition-Default-Minimum-Object-Size"
	w.must(200, "PUT", "/spellings", "")
	for sent, want := range map[string]string{"": "all_storage_classes_128K", "varies_by_storage_class": "varies_by_storage_class"} {
		put := w.must(200, "PUT", "/spellings?lifecycle", rulesXML(spellings...), minimum, sent)
		got := w.must(200, "GET", "/spellings?lifecycle", "")
		if !strings.HasSuffix(strings.TrimSpace(got.body), rulesXML(spellings...)) || got.header.Get(minimum) != want || put.header.Get(minimum) != want {
			t.Errorf("read back %v\n%s", got.header, got.body)
		}
	}
	rules, err := w.c.Lifecycle(t.Context(), "spellings")
	if err != nil {
		t.Fatal(err)
	}
	text, _ := s3.FormatLifecycle(rules)
	if again, err := s3.ParseLifecycle(text); err != nil || !reflect.DeepEqual(again.Rules, rules.Rules) {
		t.Errorf("%s was read as %+v, %v", text, again, err)
	}
	w.must(204, "DELETE", "/spellings?lifecycle", "")
	w.must(404, "GET", "/spellings?lifecycle", "")
}

func testRuleRefusals(t *testing.T, w *world) {
	w.must(200, "PUT", "/refused", "")
	w.must(200, "PUT", "/refused?lifecycle", rulesXML(spellings[1]))
	for _, c := range []struct{ code, field, rule string }{
		{"MalformedXML", "Filter: unknown field", "<Filter><Prefx>a</Prefx></Filter>" + afterOneDay},
		{"MalformedXML", "Filter: expected fields", "<Filter>logs/</Filter>" + afterOneDay},
		{"MalformedXML", "Filter: put several", "<Filter><Prefix>a</Prefix>" + taggedOld + "</Filter>" + afterOneDay},
		{"MalformedXML", "Prefix: it appears twice", "<Prefix>a</Prefix><Prefix></Prefix>" + afterOneDay},
		{"MalformedXML", "Prefix: expected a value", "<Prefix><Value>a</Value></Prefix>" + afterOneDay},
		{"MalformedXML", "Prefix: a rule with a Filter", "<Prefix>a</Prefix><Filter></Filter>" + afterOneDay},
		{"MalformedXML", "Status", "<Status>enabled</Status>"},
		{"MalformedXML", "Days", enabledRule + "<Expiration><Days>1.5</Days></Expiration>"},
		{"InvalidArgument", "Days", enabledRule + "<Expiration><Days>0</Days></Expiration>"},
		{"InvalidArgument", "Date", enabledRule + "<Expiration><Date>2030-01-31T00:00:00+01:00</Date></Expiration>"},
		{"InvalidArgument", "Tag", "<Filter><Tag></Tag></Filter>" + afterOneDay},
		{"NotImplemented", "Transition", afterOneDay + "<Transition><Days>1</Days><StorageClass>GLACIER</StorageClass></Transition>"},
	} {
		got := w.do("PUT", "/refused?lifecycle", rulesXML(spellings[0], c.rule+"<ID>wrong</ID>"))
		if got.code() != c.code || !strings.Contains(got.body, "lifecycle rule 2 (&#34;wrong&#34;), "+c.field) {
			t.Errorf("%s: %s", c.rule, got.body)
		}
	}
	if got := w.must(200, "GET", "/refused?lifecycle", ""); !strings.Contains(got.body, rulesXML(spellings[1])) {
		t.Errorf("refused rules have changed the stored ones: %s", got.body)
	}
}

func testExpirationHeader(t *testing.T, w *world) {
	const header = "X-Amz-Expiration"
	w.must(200, "PUT", "/dated", "")
	w.must(200, "PUT", "/dated?lifecycle", rulesXML(
		"<ID>a b</ID><Filter>"+taggedOld+"</Filter>"+enabledRule+"<Expiration><Date>2999-01-31T00:00:00Z</Date></Expiration>",
		"<ID>days</ID><Prefix>days</Prefix>"+afterOneDay+"<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>",
	))
	id := w.beginUpload("/dated/parts", "X-Amz-Tagging", "old=yes")
	for i, got := range []reply{
		w.must(200, "PUT", "/dated/a", "x", "X-Amz-Tagging", "old=yes"), w.must(200, "GET", "/dated/a", ""), w.must(200, "HEAD", "/dated/a", ""),
		w.must(200, "PUT", "/dated/copy", "", "X-Amz-Copy-Source", "dated/a"),
		w.must(200, "POST", "/dated/parts?uploadId="+id, completion(w.putPart("/dated/parts", id, 1, "x"))),
	} {
		if want := `expiry-date="Thu, 31 Jan 2999 00:00:00 GMT", rule-id="a%20b"`; got.header.Get(header) != want {
			t.Errorf("answer %d has %q", i, got.header.Get(header))
		}
	}
	if got := w.must(200, "PUT", "/dated/other", "x").header.Get(header); got != "" {
		t.Errorf("an object without a rule has %q", got)
	}
	w.must(200, "PUT", "/dated/days", "x")
	o, err := w.c.Stat(t.Context(), "dated", "days")
	due := time.UnixMilli(lifecycle.DueDate(o.Modified.UnixMilli(), 1)).UTC().Format(http.TimeFormat)
	if got := w.must(200, "HEAD", "/dated/days", "").header.Get(header); err != nil || got != `expiry-date="`+due+`", rule-id="days"` {
		t.Errorf("an object of %v has %q, %v", o.Modified, got, err)
	}
	if got := w.must(200, "POST", "/dated/days?uploads", "").header.Get("X-Amz-Abort-Rule-Id"); got != "days" {
		t.Errorf("an upload ends by the rule %q", got)
	}
	for days, want := range map[int]string{0: "", 3: "object days; upload days"} {
		if got := w.preview("dated", nil, days); got != want {
			t.Errorf("in %d days: %q", days, got)
		}
	}
}

func (w *world) preview(bucket string, rules *lifecycle.Config, days int) string {
	w.t.Helper()
	var lines []string
	for e, err := range w.c.PreviewLifecycle(w.t.Context(), bucket, rules, days) {
		if err != nil {
			w.t.Fatal(err)
		}
		lines = append(lines, string(e.Action)+" "+e.Name)
	}
	return strings.Join(lines, "; ")
}

// testRealExpiry uses the rules that need no day to pass.
func testRealExpiry(t *testing.T, w *world) {
	ctx := t.Context()
	if _, err := w.c.CreateBucket(ctx, "real", client.BucketChange{TrashKeep: new(time.Hour), Versioning: client.VersioningEnabled}); err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"kept", "old/a", "versions", "versions", "versions"} {
		w.must(200, "PUT", "/real/"+name, text(5000+i))
	}
	rules := lifecycle.Config{Rules: []lifecycle.Rule{{Prefix: "old/", Date: time.Unix(0, 0)}, {Prefix: "versions", NewerVersions: 1}}}
	if got := w.preview("real", &rules, 0); got != "hide old/a; noncurrent versions" {
		t.Errorf("the dry run found %q", got)
	}
	w.must(200, "HEAD", "/real/old/a", "")
	if err := w.c.SetLifecycle(ctx, "real", rules); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "all has expired", func() bool { return w.preview("real", nil, 0) == "" })
	w.must(404, "HEAD", "/real/old/a", "")
	w.must(200, "HEAD", "/real/kept", "")
	w.must(200, "PUT", "/real/old/b", "x")
	wait.Until(t, "a later walk finds a new object", func() bool {
		_, err := w.c.Stat(ctx, "real", "old/b")
		return errors.Is(err, client.ErrNotFound)
	})

	if err := w.c.SetLifecycle(ctx, "real", lifecycle.Config{}); err != nil {
		t.Fatal(err)
	}
	var trash []string
	for d, err := range w.c.ListDeleted(ctx, "real") {
		trash = append(trash, fmt.Sprint(d.Name, " ", d.Cause, " ", err))
	}
	if got := strings.Join(trash, "; "); got != "versions expired <nil>" {
		t.Fatalf("the trash has %q", got)
	}
	if _, err := w.c.Undelete(ctx, "real", "versions", client.KeepingID()); err != nil {
		t.Fatal(err)
	}
	if got := w.preview("real", &rules, 0); got != "noncurrent versions" {
		t.Errorf("after the undelete, the dry run found %q", got)
	}
}

// TestLifecycleRights uses a gateway that has only the grant gateway.
func TestLifecycleRights(t *testing.T) {
	g := newGranted(t)
	testExpirationHeader(t, g.world)

	reader := g.as(g.newKey("", "read:ruled"))
	g.must(200, "PUT", "/ruled", "")
	g.must(200, "PUT", "/ruled/a", "x")
	g.must(200, "PUT", "/ruled?lifecycle", rulesXML(spellings[0]))
	reader.must(403, "GET", "/ruled?lifecycle", "")
	// A new gateway has nothing in its cache.
	reader.server = g.listen(g.gateway(s3.Config{}))
	if got := reader.must(200, "GET", "/ruled/a", "").header.Get("X-Amz-Expiration"); !strings.HasSuffix(got, `rule-id="none"`) {
		t.Errorf("a client that may not read the rules is told %q", got)
	}
	released := g.as(g.newKey("", "all:*"))
	released.must(403, "PUT", "/ruled?lifecycle", rulesXML(spellings[1]))
	released.must(403, "DELETE", "/ruled?lifecycle", "")

	deny := func(action string) string {
		return `{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Action": "s3:` + action + `", "Resource": "*"}]}`
	}
	for _, c := range []struct {
		owner, allow, policy string
		stored, given        bool
	}{
		{"", "list,configure:ruled", "", true, true},
		{"", "all:*", "", true, false},
		{"", "configure:ruled", "", false, false},
		{"", "all,configure:other", "", false, false},
		{"", "list:ruled/a", "", false, false},
		{"", "gateway", "", false, false},
		{"eve", everything, "", false, false},
		{"", everything, deny("ListBucketVersions"), false, false},
		{"", everything, deny("ListBucketMultipartUploads"), false, false},
		{"", everything, deny("GetLifecycleConfiguration"), false, true},
	} {
		sdk := g.connect(g.newKeyWithPolicy(c.owner, c.policy, c.allow))
		for rules, allowed := range map[*lifecycle.Config]bool{nil: c.stored, {Rules: []lifecycle.Rule{{Days: 1}}}: c.given} {
			if err := firstError(sdk.PreviewLifecycle(t.Context(), "ruled", rules, 3)); allowed && err != nil || !allowed && !errors.Is(err, client.ErrUnauthorized) {
				t.Errorf("%+v, dry run of the rules %v: %v", c, rules, err)
			}
		}
	}
}

// FuzzParseLifecycle: whatever is accepted is written so that it means the same.
func FuzzParseLifecycle(f *testing.F) {
	f.Add(`{"Rules":[{"ID":"a","Status":"Enabled","Filter":{"And":{"Prefix":"p","Tags":[{"Key":"k","Value":"v"}],"ObjectSizeLessThan":5}},"Expiration":{"Date":"2030-01-31"}}]}`)
	f.Add(`{"Rules":[{"Status":"Disabled","Prefix":"","Transitions":[],"NoncurrentVersionExpiration":{"NoncurrentDays":1}}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		rules, err := s3.ParseLifecycle([]byte(text))
		if err != nil {
			return
		}
		written, _ := s3.FormatLifecycle(rules)
		if again, err := s3.ParseLifecycle(written); err != nil || !reflect.DeepEqual(again.Rules, rules.Rules) {
			t.Fatalf("%s became %s, %v", text, written, err)
		}
	})
}
