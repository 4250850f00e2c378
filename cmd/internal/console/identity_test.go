//go:build scenarios

package console_test

import (
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	keepPolicy  = " {\"Version\": \"2012-10-17\",\n\"Statement\": [{\"Effect\": \"Deny\", \"Action\": \"s3:DeleteObject\", \"Resource\": \"arn:aws:s3:::docs/*\"}]}\n"
	trustPolicy = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "arn:aws:iam::ashlar:user/ann"}}]}`
)

var (
	editForm = regexp.MustCompile(`(?s)<dialog id="edit".*?action="(.*?)"(.*?)</form>`)
	inputs   = regexp.MustCompile(`(?s)<input ([^>]*?)name="(.*?)"(?: value="(.*?)")?([^>]*)>|<textarea name="(.*?)"[^>]*>(.*?)</textarea>`)
)

// edit sends the form of a page as a browser does, with some fields changed.
func edit(b *consoletest.Browser, p *consoletest.Page, changed ...string) *consoletest.Page {
	form := editForm.FindStringSubmatch(p.Body)
	fields := slices.Clone(changed) // the first value counts
	for _, m := range inputs.FindAllStringSubmatch(form[2], -1) {
		if !strings.Contains(m[1], "checkbox") || strings.Contains(m[4], "checked") {
			fields = append(fields, m[2]+m[5], strings.ReplaceAll(html.UnescapeString(m[3]+m[6]), "\n", "\r\n"))
		}
	}
	return b.Post(html.UnescapeString(form[1]), fields...)
}

func TestIdentities(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	operator, op := admin.New(c.Client), c.SignInOperator()
	read := func(kind pb.IdentityKind, name string) *pb.Identity {
		t.Helper()
		x, err := operator.Identity(t.Context(), &pb.IdentityRef{Kind: kind, Name: name})
		must(t, err)
		return x
	}
	create := func(kinds, name string, fields ...string) *consoletest.Page {
		t.Helper()
		return op.Post("/"+kinds, append(fields, "name", name, "owner", "ashlar")...)
	}
	for _, kinds := range []string{"users", "groups", "roles", "policies", "providers"} {
		op.Get("/"+kinds).Expect(200, "No "+kinds+" yet")
	}

	policy := create("policies", "keep", "document", keepPolicy).Expect(200, "Created the policy keep", "s3:DeleteObject")
	create("groups", "staff", "allow", "all:docs\r\nliteral:read:photos/a \r\n", "attach", "keep").Expect(200, "all:docs")
	role := create("roles", "ci", "trust", trustPolicy, "attach", "readonly", "max-session", "").Expect(200, ":role/ci", "1h")
	user := create("users", "ann", "groups", " staff ", "description", "<script>a").Expect(200, "<script>a")
	if strings.Contains(user.Body, "<script>a") {
		t.Error("the description has become markup")
	}
	if prefix := read(identities.Group, "staff").GetGrants()[1].GetPrefix(); prefix != "a /" {
		t.Errorf("the prefix has become %q", prefix)
	}
	op.Get("/groups/view?name=staff").Expect(200, "Members user ann")
	op.Get("/policies/view?name=readonly").Expect(200, "s3:GetObject", "role ci").ExpectNo("Delete")
	op.Get("/users?q=STAFF").Expect(200, "ann")
	op.Get("/users?q=finance").Expect(200, "No such user")

	// A key of the user works until the user is disabled.
	made := op.Post("/keys", "access", "user", "user", "ann", "owner", "ashlar", "name", "laptop").Expect(200, "all rights of its user")
	key, err := access.NewKey(find(t, made, `id="key-id".*?<pre>(.*?)</pre>`), find(t, made, `id="key-secret".*?<pre>(.*?)</pre>`))
	must(t, err)
	op.Post("/keys", "access", "user", "owner", "ashlar", "allow", "all:*").Expect(400, "Name the user")
	op.Get("/keys?q=ann").Expect(200, "laptop", "user ann")
	ann := c.SignIn(key)
	ann.Get("/users").Expect(403)
	ann.Post("/groups/edit?name=staff", "allow", "all:*").Expect(403)
	edit(op, user, "disabled", "true").Expect(200, "This user is disabled", "laptop")
	if p := ann.Get("/buckets"); !strings.HasPrefix(p.URL, "/signin") {
		t.Errorf("a disabled user is at %s", p.URL)
	}
	if p := edit(op, user, "description", "b"); p.Status == 200 || !strings.Contains(p.Text(), "has changed since") {
		t.Errorf("an old form gets %d: %s", p.Status, p.Text())
	}
	op.Get("/audit?who=ann").Expect(200, "user ann; disabled").ExpectNo("group staff")

	// A form that is sent as it came changes nothing, also not what it has no field for.
	before, err := operator.UpdateIdentity(t.Context(), identities.Ref(read(identities.User, "ann")), func(x *pb.Identity) error {
		x.Path, x.Tags, x.InlinePolicies = "/a/", []*pb.Meta{{Key: "k", Value: "v"}}, []*pb.InlinePolicy{{Name: "own", Document: keepPolicy}}
		return nil
	})
	must(t, err)
	user = edit(op, op.Get(user.URL)).Expect(200, "Saved", "Inline policy own")
	if after := read(identities.User, "ann"); after.GetVersion().GetCounter() != before.GetVersion().GetCounter() {
		t.Errorf("the user has become %v", after)
	}
	edit(op, user, "policy own", "", "name", "anna").Expect(200, "Saved the user anna").ExpectNo("Inline policy own")
	policy = edit(op, policy, "document", strings.Replace(keepPolicy, "Delete", "Put", 1)).Expect(200, "Version 1")
	edit(op, policy, "default-version", "1").Expect(200, "Version 2")
	edit(op, role, "trust", "{").Expect(400, "Trust policy")
	op.Post("/roles/revoke?name=ci").Expect(200, "Revoked the sessions of the role ci")

	// The client secret stays, and is on no page.
	provider := create("providers", "company", "issuer", "https://127.0.0.1:1", "client-id", "console", "client-secret", "hush-hush")
	provider.Expect(200, "/signin/oidc/ashlar/company/callback").ExpectNo("hush-hush")
	edit(op, provider, "scopes", "groups").Expect(200, "(secret)").ExpectNo("hush-hush")

	create("roles", "other").Expect(400, "needs its trust policy")
	create("users", "bob", "groups", "nothing").Expect(404, "nothing")
	op.Post("/groups/delete?name=staff", "confirm", "staff").Expect(409, "still uses")
	op.Post("/users/delete?name=anna").Expect(400, "to confirm")
	op.Post("/users/delete?name=anna", "confirm", "anna").Expect(200, "Deleted the user anna", "No users yet")
	op.Get("/keys").Expect(200, "No keys yet")

	// Two pages have each user once.
	for i := range web.PageRows + 1 {
		_, err := operator.PutIdentity(t.Context(), &pb.IdentityPutRequest{Identity: &pb.Identity{Kind: identities.User, Name: fmt.Sprintf("u%03d", i)}})
		must(t, err)
	}
	first := op.Get("/users").Expect(200, "u000", "u099", "Next page").ExpectNo("u100")
	op.Get(find(t, first, `href="([^"]*)" rel="next"`)).Expect(200, "u100").ExpectNo("u099", "Next page")
	op.Get("/users?q=u100").Expect(200, "u100 ashlar").ExpectNo("Next page")
}

func TestMistypedBucketsAndOwners(t *testing.T) {
	t.Parallel()
	s := openSite(t, "photos", client.BucketChange{})
	alertOf := func(p *consoletest.Page) string { return find(t, p.Expect(200), `data-alert="(.*?)"`) }
	for _, c := range []struct{ name, owner, allow, want string }{
		{"ann", "finance", "all:photos", ""},
		{"bob", "finance", "all:photos", ""},
		{"cid", "ashlar", "all:phtos", "did you mean photos?"},
		{"dan", "ashlr", "", "did you mean ashlar?"},
		{"eve", "fniance", "", "did you mean finance?"},
	} {
		alert := alertOf(s.Post("/users", "name", c.name, "owner", c.owner, "allow", c.allow))
		if !strings.HasSuffix(alert, c.want) || c.want == "" && alert != "" {
			t.Errorf("%+v: %q", c, alert)
		}
	}
	if alert := alertOf(edit(s.Browser, s.Get("/users/view?owner=ashlar&name=cid"), "allow", "read:potos")); !strings.Contains(alert, "did you mean photos?") {
		t.Errorf("after an edit: %q", alert)
	}
	s.Post("/keys", "access", "custom", "allow", "all:*", "owner", "ashlra").Expect(200, "did you mean ashlar?")
}

func TestTheKeyOfAUser(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	op := c.SignInOperator()
	ann := op.Post("/users", "name", "ann", "owner", "ashlar", "allow", "all:docs").Expect(200)
	key := c.CreateKeyAs(&pb.KeyCreateRequest{User: "ann"})
	c.SignIn(key).Await("/buckets", `<span class="person"><bdi class="name">ann</bdi>`)
	op.Get("/keys").Expect(200, key.ID).ExpectNo("disabled")
	edit(op, ann, "disabled", "true").Expect(200)
	op.Get("/keys").Expect(200, key.ID+" user disabled")
	op.Get("/keys/view?id="+key.ID).Expect(200, "because its user is disabled")
}
