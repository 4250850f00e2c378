package apply

import (
	"bytes"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

type world struct {
	*testing.T
	c *client.Client
}

func startWorld(t *testing.T) world {
	tier.Need(t, tier.CI)
	return world{t, ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()}
}

func (w world) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w world) parse(text string) *Setup {
	w.Helper()
	s, err := parse(text)
	w.check(err)
	return s
}

func lines(changes []Change) string {
	var out []string
	for _, c := range changes {
		out = append(out, c.String())
	}
	return strings.Join(out, "\n")
}

func (w world) plan(s *Setup) string {
	w.Helper()
	p, err := s.Plan(w.Context(), w.c)
	w.check(err)
	return lines(p.Changes())
}

// apply expects these changes, and none in a second plan.
func (w world) apply(text string, want ...string) {
	w.Helper()
	s := w.parse(text)
	r, err := s.Apply(w.Context(), w.c)
	w.check(err)
	if got := lines(r.Changes); got != strings.Join(want, "\n") {
		w.Errorf("%s made the changes:\n%s", text, got)
	}
	if again := w.plan(s); again != "" {
		w.Errorf("%s is still to do:\n%s", text, again)
	}
}

// refused expects that Apply changes nothing, and that Ensure warns. Both must name the command.
func (w world) refused(text, command string) {
	w.Helper()
	s := w.parse(text)
	before := w.plan(s)
	if _, err := s.Apply(w.Context(), w.c); protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(err.Error(), command) || w.plan(s) != before {
		w.Errorf("%s: %v; want %s", text, err, command)
	}
	r, err := s.Ensure(w.Context(), w.c)
	if err != nil || !strings.Contains(strings.Join(r.Warnings, "\n"), command) {
		w.Errorf("%s in a server: %v, %v", text, r.Warnings, err)
	}
	if left := w.plan(s); !strings.Contains(left, command) || strings.Contains(left, "\n") {
		w.Errorf("a server must make all changes but the refused one, and has left:\n%s", left)
	}
}

// get sends a request to a new gateway, which remembers no key.
func (w world) get(key s3.OneKey, path, query string) string {
	w.Helper()
	keys, err := s3.NewClusterKeys(w.Context(), w.c)
	w.check(err)
	gateway, err := s3.New(s3.Config{Client: w.c, Keys: keys})
	w.check(err)
	server := httptest.NewServer(gateway)
	defer server.Close()
	values, err := url.ParseQuery(query)
	w.check(err)
	resp, err := (&s3test.Client{Endpoint: server.URL, Key: key}).Do(w.Context(), s3test.Request{Method: "GET", Path: path, Query: values})
	w.check(err)
	return string(resp.Body)
}

func (w world) shows(key s3.OneKey, path, query, want string) {
	w.Helper()
	if got := w.get(key, path, query); !strings.Contains(got, want) {
		w.Errorf("%s?%s has no %s: %s", path, query, want, got)
	}
}

// TestExample: three machines apply the example at once. One of them gets the secret that is made, and S3 clients
// see all that the file says.
func TestExample(t *testing.T) {
	w := startWorld(t)
	example, err := ReadFile("../../../../deploy/setup.example.yaml", lookUp)
	w.check(err)
	if plan := w.plan(example); plan == "" || plan != w.plan(example) || strings.Contains(plan, hush) {
		t.Errorf("the plan is empty, changes something or shows a secret:\n%s", plan)
	}
	var results [3]Result
	var machines sync.WaitGroup
	for i := range results {
		machines.Go(func() {
			var err error
			isUnexpected := func(warning string) bool { return !strings.Contains(warning, "applies this rate limit") }
			if results[i], err = example.Ensure(t.Context(), w.c); err != nil || slices.ContainsFunc(results[i].Warnings, isUnexpected) {
				t.Errorf("%v, %v", results[i].Warnings, err)
			}
		})
	}
	machines.Wait()
	secrets := append(append(results[0].Secrets, results[1].Secrets...), results[2].Secrets...)
	if left := w.plan(example); left != "" || len(secrets) != 1 {
		t.Fatalf("%d secrets were made, and this is left:\n%s", len(secrets), left)
	}
	app, backup := s3.OneKey{ID: "photo-app", Secret: hush}, s3.OneKey{ID: secrets[0].ID, Secret: secrets[0].Secret}
	w.shows(app, "/", "", "<Name>photos</Name>")
	w.shows(app, "/photos", "tagging", "<Key>team</Key><Value>web</Value>")
	w.shows(app, "/photos", "cors", "<AllowedOrigin>https://app.example.com</AllowedOrigin><AllowedHeader>*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>3600<")
	w.shows(app, "/backups", "", "AccessDenied")
	w.shows(backup, "/backups", "", "ListBucketResult")
	if b, err := w.c.Bucket(t.Context(), "backups"); err != nil || b.TrashKeep != 30*24*time.Hour {
		t.Errorf("%v, %v", b, err)
	}

	w.apply("keys: {renamed: {id: photo-app, allow: 'all:*'}}", "key renamed: name: app -> renamed", "key renamed: allow: all:photos read,list:logs/app/ -> all:*")
	w.shows(app, "/backups", "publicAccessBlock", "<IgnorePublicAcls>true<")
	w.shows(app, "/backups", "ownershipControls", "BucketOwnerEnforced")
	w.apply("buckets: {photos: {tags: {}, acl: public-read}}", "bucket photos: tags: team=web -> none", "bucket photos: acl: private -> public-read")
	w.shows(app, "/photos", "tagging", "NoSuchTagSet")
	w.shows(app, "/photos", "acl", "AllUsers")
	w.shows(app, "/photos", "cors", "app.example.com")

	// A new secret replaces the present one, which no older file brings back.
	w.apply("keys: {renamed: {id: photo-app, secret-env: OTHER_SECRET, allow: 'all:*'}}", "key renamed: secret: (secret) -> (another secret)")
	w.refused("keys: {app: {id: photo-app, secret-env: APP_SECRET_KEY, allow: admin}}", "ashlar key import --replace")
	w.shows(app, "/photos", "", "SignatureDoesNotMatch")
	app.Secret, _ = lookUp("OTHER_SECRET")
	w.shows(app, "/photos", "", "ListBucketResult")

	// Keys stay as an operator has left them.
	first, err := Load(Sources{AccessKey: app.ID, SecretKey: app.Secret})
	w.check(err)
	if plan := w.plan(first); plan != "" {
		t.Errorf("the first key of a server changes a key that exists:\n%s", plan)
	}
	w.check(admin.New(w.c).RevokeKey(t.Context(), app.ID))
	w.check(admin.New(w.c).RevokeKey(t.Context(), backup.ID))
	w.refused("keys: {app: {id: photo-app, secret-env: APP_SECRET_KEY, allow: admin}}", "was revoked")
	w.refused("keys: {backup: {allow: admin}}", "was revoked")
	w.shows(app, "/photos", "", "InvalidAccessKeyId")
}

// TestDiscardsNothing: a setting may fall only while no data depends on it.
func TestDiscardsNothing(t *testing.T) {
	w := startWorld(t)
	ctx := t.Context()
	w.apply("buckets: {docs: {trash: 30d}}", "bucket docs: create", "bucket docs: trash: off -> 30d")
	w.apply("buckets: {docs: {trash: 7d}}", "bucket docs: trash: 30d -> 7d")
	w.apply("cluster: {copies: 1, quorum: 1}", "cluster: copies: 3 -> 1", "cluster: quorum: 2 -> 1")
	w.apply("cluster: {copies: 3, quorum: 3}", "cluster: copies: 1 -> 3", "cluster: quorum: 1 -> 3")
	w.refused("cluster: {copies: 2}", "quorum")
	w.refused("cluster: {copies: 4}", "nodes")
	w.apply("cluster: {quorum: auto}", "cluster: quorum: 3 -> auto")
	for i, name := range []string{"docs", "other", "kept"} {
		_, err := w.c.Put(ctx, name, "a", bytes.NewReader(bytes.Repeat([]byte{byte(i)}, 100<<10)))
		w.check(err)
	}
	w.check(w.c.Delete(ctx, "docs", "a"))
	w.check(w.c.Delete(ctx, "other", "a"))
	wait.Until(t, "garbage", func() bool {
		status, err := w.c.Status(ctx)
		return err == nil && status.GetCounters().GetUnreferencedBlocks() > 0
	})
	w.refused("buckets: {first: {}, docs: {trash: 1d}}", "ashlar bucket set docs --trash 1d")
	w.refused("buckets: {docs: {trash: off}}", "ashlar bucket set docs --trash off")
	w.refused("cluster: {gc-grace: 1s}", "ashlar gc set --grace 1s")
	w.refused("cluster: {copies: 2}", "`ashlar cluster set --copies 2 --accept-less-redundancy`")
	if plan := w.plan(w.parse("cluster: {copies: 1, quorum: 1}")); !strings.Contains(plan, "`ashlar cluster set --copies 1 --quorum 1 --accept") {
		t.Errorf("the command lacks the quorum:\n%s", plan)
	}
	w.apply("buckets: {docs: {trash: 8d}, kept: }", "bucket docs: trash: 7d -> 8d", "bucket kept: create")
	_, err := w.c.Stat(ctx, "kept", "a")
	w.check(err)
}

// During a rolling upgrade, no leader adopts until the last server has started.
func TestAServerStartsWhileABucketAwaitsItsAdoption(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	w := startWorld(t)
	_, err := w.c.Put(t.Context(), s3.StateBucket, "bucket/old", strings.NewReader(""))
	w.check(err)
	r, err := w.parse("buckets: {old: {}, new: {}}").Ensure(t.Context(), w.c)
	if err != nil || lines(r.Changes) != "bucket new: create" || !strings.Contains(lines(r.Skipped), "not adopted yet") {
		t.Errorf("%+v, %v", r, err)
	}
}
