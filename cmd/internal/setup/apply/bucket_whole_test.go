package apply

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
)

// exampleSettings has a value for each setting of a bucket, other than its default.
var exampleSettings = map[string]string{
	"trash": "7d", "copies": "2", "code": "2+1", "code-writes": "on", "versioning": "enabled", "quota": "1GiB", "quota-objects": "9",
	"block-size": "2MiB", "cut": "by-content", "compression": "better", "owner": "tenant", "lock": "true", "retention": "governance:1d",
	"feed": "1d", "snapshots": "daily=2", "website-snapshot": "first", "website": "index=index.html",
	"notifications": "[{webhook: hook}]", "lifecycle": "[{expire-after: 9d}]", "tags": "{a: b}", "block-public-access": "true",
	"cors": "[{origins: ['*'], methods: [GET]}]", "ownership": "BucketOwnerEnforced", "acl": "public-read",
	"policy": `{Version: "2012-10-17", Statement: [{Effect: Deny, Principal: "*", Action: "s3:DeleteObject", Resource: "arn:aws:s3:::BUCKET/*"}]}`,
}

// The metaservers refuse the first for a setting of the bucket's row, and the second for its storage.
var refusedSettings = [][2]string{{"website-snapshot", "missing"}, {"code", "6+3"}}

// TestARefusedChangeOfABucketChangesNothing sends each setting beside one that is refused: in a setup file, and through
// the SDK with the parser of the command's flags and the console's forms.
func TestARefusedChangeOfABucketChangesNothing(t *testing.T) {
	w := startWorld(t)
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()
	_, err := w.parse("webhooks: {hook: {url: '"+receiver.URL+"'}}").Apply(t.Context(), w.c)
	w.check(err)
	needs := map[string]string{"code-writes": "code", "retention": "lock"}
	for _, r := range append(bucketSettings(), policySettings("", Surroundings{})...) {
		name := r.title()
		if name == "policy-file" { // It is written as policy is.
			continue
		}
		if exampleSettings[name] == "" {
			t.Errorf("the setting %s needs a value in exampleSettings", name)
			continue
		}
		bucket := "with-" + name
		settings := [][2]string{{name, strings.ReplaceAll(exampleSettings[name], "BUCKET", bucket)}}
		if needed := needs[name]; needed != "" {
			settings = append(settings, [2]string{needed, exampleSettings[needed]})
		}
		w.expectRefusals(bucket, settings, w.c.CreateBucket)
		_, err := w.c.CreateBucket(t.Context(), bucket, client.BucketChange{})
		w.check(err)
		_, err = w.c.CreateSnapshot(t.Context(), bucket, "first")
		w.check(err)
		w.expectRefusals(bucket, settings, func(ctx context.Context, bucket string, change client.BucketChange) (client.Bucket, error) {
			return w.c.SetBucket(ctx, bucket, change)
		})

		// Without the refused one, it is applied. The other two make sure that the request has both kinds of settings.
		for _, other := range [][2]string{{"trash", "1d"}, {"quota", "2GiB"}} {
			if other[0] != name {
				settings = append(settings, other)
			}
		}
		s := w.parse(fileWith(bucket, settings))
		if result, err := s.Apply(t.Context(), w.c); err != nil || len(result.Changes) != len(settings) || w.plan(s) != "" {
			t.Errorf("%s: %v; made:\n%s\nleft:\n%s", name, err, lines(result.Changes), w.plan(s))
		}
	}
}

func fileWith(bucket string, settings [][2]string) string {
	text := fmt.Sprintf("buckets:\n  %s:\n", bucket)
	for _, s := range settings {
		text += fmt.Sprintf("    %s: %s\n", s[0], s[1])
	}
	return text
}

func (w world) expectRefusals(bucket string, settings [][2]string, send func(context.Context, string, client.BucketChange) (client.Bucket, error)) {
	w.Helper()
	describe := func() string {
		b, err := w.c.Bucket(w.Context(), bucket)
		w.check(err)
		return fmt.Sprint(b.State, " at ", b.Version)
	}
	before := describe()
	for _, refused := range refusedSettings {
		// A file must not have a setting twice, nor both copies and a code.
		conflicts := func(s [2]string) bool { return s[0] == refused[0] || s[0] == "copies" && refused[0] == "code" }
		if slices.ContainsFunc(settings, conflicts) {
			continue
		}
		all := append(slices.Clone(settings), refused)
		_, errOfFile := w.parse(fileWith(bucket, all)).Apply(w.Context(), w.c)
		var change client.BucketChange
		for _, s := range all {
			if plain, isPlain := bucketsetting.Find(s[0]); isPlain {
				w.check(plain.ParseFlag(s[1], &change))
			}
		}
		_, errOfSDK := send(w.Context(), bucket, change)
		if after := describe(); errOfFile == nil || errOfSDK == nil || after != before {
			w.Errorf("%v: the bucket was %s, and is %s; the file got %v, and the SDK %v", all, before, after, errOfFile, errOfSDK)
		}
	}
}

func TestARefusedFileLeavesAnImplicitBucketImplicit(t *testing.T) {
	w := startWorld(t)
	_, err := w.c.Put(t.Context(), "docs", "a", strings.NewReader("a"))
	w.check(err)
	if _, err := w.parse("buckets: {docs: {lock: true, website-snapshot: missing}}").Apply(t.Context(), w.c); err == nil {
		t.Error("a missing snapshot is accepted")
	}
	if b, err := w.c.Bucket(t.Context(), "docs"); err != nil || b.State != client.BucketImplicit {
		t.Errorf("the bucket is %v: %v", b.State, err)
	}
	w.apply("buckets: {docs: {trash: 1d}}", "bucket docs: create", "bucket docs: trash: off -> 1d")
}

func TestAServerStartsAlthoughTheMetaserversRefuseABucket(t *testing.T) {
	w := startWorld(t)
	policy := client.PolicySetting(`{"Statement": {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::shop:root"},
		"Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*"}}`)
	_, err := w.c.CreateBucket(t.Context(), "docs", client.BucketChange{Owner: new("shop"), Settings: &client.Settings{policy}})
	w.check(err)
	r, err := w.parse("buckets: {docs: {owner: web, lock: true}, later: {}}").Ensure(t.Context(), w.c)
	if err != nil || lines(r.Changes) != "bucket later: create" || len(r.Skipped) != 2 {
		t.Errorf("%+v, %v", r, err)
	}
}
