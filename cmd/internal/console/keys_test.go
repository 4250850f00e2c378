//go:build scenarios

package console_test

import (
	"fmt"
	"html"
	"net/url"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const keyPolicy = "{\n\"Version\": \"2012-10-17\", \"Statement\": [{\"Effect\": \"Allow\", \"Action\": \"s3:GetObject\", \"Resource\": \"arn:aws:s3:::docs/*\"}]}"

// find returns what the group of a pattern matches in a page.
func find(t *testing.T, p *consoletest.Page, pattern string) string {
	t.Helper()
	found := regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(p.Body)
	if found == nil {
		t.Fatalf("%s has no %s: %s", p.URL, pattern, p.Text())
	}
	return html.UnescapeString(found[1])
}

func copyFrom(t *testing.T, p *consoletest.Page, id string) string {
	t.Helper()
	return find(t, p, `id="`+id+`".*?<pre>(.*?)</pre>`)
}

func copyKey(t *testing.T, p *consoletest.Page) access.Key {
	t.Helper()
	key, err := access.NewKey(copyFrom(t, p.Expect(200), "key-id"), copyFrom(t, p, "key-secret"))
	must(t, err)
	if p.Header.Get("Cache-Control") != "no-store" || strings.Contains(p.URL+fmt.Sprint(p.Header), key.SecretText()) {
		t.Errorf("the secret comes from %s with %v", p.URL, p.Header)
	}
	return key
}

func TestTheKeysOfSignInsAreHidden(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	link, err := web.CreateLink(t.Context(), c.Client, c.URL)
	must(t, err)
	op := consoletest.NewBrowser(t, c.URL)
	op.Post("/signin", "link", consoletest.TokenOf(link), "next", "/signin").Expect(200)
	_, err = web.CreateLink(t.Context(), c.Client, c.URL)
	must(t, err)
	op.Get("/keys").Expect(200, "Not shown: 2 temporary keys", "can get it back for 30 days").ExpectNo("/keys/view")
	op.Get("/keys?all=1").Expect(200, "console session you", "console sign-in").ExpectNo("Not shown")
	op.Get("/keys?q=session").Expect(200, "console session you")

	// The name alone hides no key.
	lasting := c.CreateKeyAs(&pb.KeyCreateRequest{Name: "console session"}, "admin")
	long := c.CreateKeyAs(&pb.KeyCreateRequest{Name: "console session", KeepMs: uint64(2 * web.SignInLifetime.Milliseconds())}, "admin")
	op.Get("/keys").Expect(200, lasting.ID, long.ID, "Not shown: 2 temporary keys")
}

func TestKeys(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	operator := admin.New(c.Client)
	read := func(t *testing.T, id string) report.Key {
		info, err := operator.Key(t.Context(), id)
		must(t, err)
		return report.KeyOf(info, "")
	}
	expectSignIn := func(t *testing.T, key access.Key, status int) {
		t.Helper()
		consoletest.NewBrowser(t, c.URL).Post("/signin", "id", key.ID, "secret", key.SecretText(), "next", "/signin").Expect(status)
	}
	op := c.SignInOperator()
	op.Get("/keys").Expect(200, "No keys yet")

	// A key is created, limited, rotated and revoked.
	key := copyKey(t, op.Post("/keys", "name", "<script>app", "bucket", "docs", "prefix", "a/", "verb", "read", "verb", "list", "expires", "30d", "allow", "admin").
		Expect(200, "the bucket docs, which does not exist yet"))
	if k := read(t, key.ID); !slices.Equal(k.Allow, []string{"read,list:docs/a/"}) || k.EndsUnixMs == 0 {
		t.Fatalf("the key is %+v", k)
	}
	address := func(action string) string { return web.URL("/keys/"+action, "id", key.ID) }
	op.Get("/keys?q=DOCS").Expect(200, "<script>app", "read,list:docs/a/").ExpectNo(key.SecretText())
	op.Get("/keys?q=photos").Expect(200, "No such key")
	view := op.Get(address("view")).Expect(200, "<script>app").ExpectNo(key.SecretText())
	if strings.Contains(view.Body, "<script>app") {
		t.Error("the name has become markup")
	}
	expectSignIn(t, key, 200)

	edit := []string{"version", find(t, view, `name="version" value="(.*?)"`), "name", "app", "owner", "ashlar", "allow", "literal:read:docs/a \r\n\r\nlist:photos\r\n", "policy", keyPolicy}
	view = op.Post(address("edit"), edit...).Expect(200, "Saved the key app", "s3:GetObject")
	if k := read(t, key.ID); !slices.Equal(k.Allow, []string{"read:docs/a ", "list:photos"}) || k.EndsUnixMs == 0 || k.Owner != "" {
		t.Fatalf("after the edit, the key is %+v", k)
	}
	if p := op.Post(address("edit"), edit...); p.Status == 200 || !strings.Contains(p.Text(), "has changed since") {
		t.Errorf("an old form gets %d: %s", p.Status, p.Text())
	}
	op.Post(address("edit"), "version", find(t, view, `name="version" value="(.*?)"`), "name", "app", "owner", "ashlar", "allow", "read:docs", "policy", strings.ReplaceAll(keyPolicy, "\n", "\r\n  ")).Expect(200)
	if k := read(t, key.ID); k.Policy != keyPolicy {
		t.Errorf("white space has changed the policy to %q", k.Policy)
	}

	second := copyKey(t, op.Post(address("rotate"), "keep-old", "1d"))
	op.Get(address("view")).Expect(200, "is still valid")
	expectSignIn(t, key, 200)
	third := copyKey(t, op.Post(address("rotate"), "ends-older", "on"))
	expectSignIn(t, second, 403)
	expectSignIn(t, third, 200)
	op.Post(address("revoke")).Expect(200, "Revoked the key app", "No keys yet")
	expectSignIn(t, third, 403)
	op.Get(address("view")).Expect(404)

	// Bad input makes no key.
	for text, form := range map[string][]string{
		"at least one permission": {"bucket", "docs"},
		"A grant with the prefix": {"verb", "read", "prefix", "a/"},
		"what the key may do":     {"access", "custom", "verb", "read"},
		"must name a bucket":      {"access", "custom", "allow", "read"},
		"a time of at most":       {"verb", "read", "expires", "soon"},
	} {
		op.Post("/keys", form...).Expect(400, text)
	}
	op.Post("/keys", "access", "custom", "policy", "{").Expect(400)
	op.Get("/keys").Expect(200, "No keys yet")

	// Hidden fields give no rights.
	key = copyKey(t, op.Post("/keys", "access", "custom", "verb", "write", "policy", keyPolicy, "owner", "finance"))
	if k := read(t, key.ID); len(k.Allow) != 0 || k.Policy != keyPolicy || k.Owner != "finance" {
		t.Errorf("the key with a policy is %+v", k)
	}
	op.Post("/keys/revoke").Expect(400) // although only one key exists

	// Operators see the new secret of their own key.
	key = copyKey(t, op.Post("/keys", "access", "admin"))
	own := c.SignIn(key)
	own.Get(address("view")).Expect(200, "you are signed out")
	expectSignIn(t, copyKey(t, own.Post(address("rotate"))), 200)

	t.Run("a shell reads the lines as text", func(t *testing.T) {
		if _, err := exec.LookPath("sh"); err != nil {
			t.Skip(err)
		}
		const id, prefix = "a/$HOME&b", "it's $(echo) "
		_, err := operator.ImportKey(t.Context(), &pb.KeyImportRequest{Id: id, Secret: "a long secret text", Grants: []*pb.Grant{{Verbs: uint32(access.All), Bucket: "docs", Prefix: prefix}}})
		must(t, err)
		p := op.Post(web.URL("/keys/rotate", "id", id))
		secret := copyKey(t, p).SecretText()
		script := `rclone() { printf '%s|' "$@"; }` + "\n" + copyFrom(t, p, "for-aws") + "\n" + copyFrom(t, p, "for-rclone") + "\n" + copyFrom(t, p, "for-restic") + "\nenv"
		out, err := exec.CommandContext(t.Context(), "sh", "-c", script).Output()
		must(t, err)
		for _, want := range []string{
			"|access_key_id=" + id + "|secret_access_key=" + secret + "|", "AWS_ENDPOINT_URL=" + c.S3 + "\n", "AWS_ACCESS_KEY_ID=" + id + "\n",
			"AWS_SECRET_ACCESS_KEY=" + secret + "\n", "RESTIC_REPOSITORY=s3:" + c.S3 + "/docs/" + prefix + "\n",
		} {
			if !strings.Contains(string(out), want) {
				t.Errorf("these lines do not give %q:\n%s", want, script)
			}
		}
	})

	// Two pages have each key once.
	for range web.PageRows {
		c.CreateKey("read:paged")
	}
	first := op.Get("/keys").Expect(200, "Next page")
	shown := first.Body + op.Get(find(t, first, `href="([^"]*)" rel="next"`)).Expect(200, "First page").ExpectNo("Next page").Body
	for k, err := range operator.Keys(t.Context()) {
		must(t, err)
		if n := strings.Count(html.UnescapeString(shown), `/keys/view?id=`+url.QueryEscape(k.GetId())+`"`); n != 1 {
			t.Errorf("the key %s is listed %d times", k.GetId(), n)
		}
	}
}

func TestASecondRotationNamesTheSecretThatItEnds(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	op, first := c.SignInOperator(), c.CreateKey("all:docs")
	view, rotate := "/keys/view?id="+first.ID, "/keys/rotate?id="+first.ID
	op.Get(view).Expect(200).ExpectNo("ends-older")
	op.Post(rotate, "keep-old", "7d").Expect(200, "The old secret expires in 7 days")
	op.Post(rotate, "keep-old", "7d").Expect(409, "would end the older one")
	c.SignIn(first)
	op.Get(view).Expect(200, "End the secret from before the last rotation now")
	op.Post(rotate, "keep-old", "7d", "ends-older", "on").Expect(200)
}

func TestEditChangesTheExpiry(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	op, key := c.SignInOperator(), c.CreateKeyAs(&pb.KeyCreateRequest{Name: "app", KeepMs: 1}, "all:docs")
	view := "/keys/view?id=" + key.ID
	edit(op, op.Await(view, "This key has expired"), "expires", "7d").Expect(200, "Expires in 7 days")
	c.SignIn(key)
	edit(op, op.Get(view), "name", "renamed").Expect(200, "Saved the key renamed", "Expires in 7 days")
	edit(op, op.Get(view), "expires", "never").Expect(200, "Expires never")
}
