//go:build scenarios

package console_test

import (
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// company has the buckets docs and private. Its provider's group staff may use docs, and ops are operators.
type company struct {
	*consoletest.Console
	t        *testing.T
	operator *admin.Client
	provider *consoletest.Provider
}

func startCompany(t *testing.T) *company {
	t.Parallel()
	c := &company{Console: consoletest.Start(t), t: t}
	for _, bucket := range []string{"docs", "private"} {
		_, err := c.Client.Put(t.Context(), bucket, "plan", strings.NewReader("the plan"))
		must(t, err)
	}
	c.operator, c.provider = admin.New(c.Client), c.AddProvider("corp")
	c.provider.Mirror("staff", "all:docs")
	c.provider.Mirror("ops", "admin")
	return c
}

func user(name string) *pb.IdentityRef { return &pb.IdentityRef{Kind: identities.User, Name: name} }

func (c *company) update(ref *pb.IdentityRef, edit func(*pb.Identity)) {
	c.t.Helper()
	_, err := c.operator.UpdateIdentity(c.t.Context(), ref, func(row *pb.Identity) error { edit(row); return nil })
	must(c.t, err)
}

func (c *company) listUsers() (names []string) {
	for row, err := range c.operator.Identities(c.t.Context(), &pb.IdentityListRequest{Kind: identities.User}) {
		must(c.t, err)
		names = append(names, row.GetName())
	}
	return names
}

// signIn signs in the person whose subject is also the name.
func (c *company) signIn(name string, groups ...string) *consoletest.Browser {
	c.t.Helper()
	b, page := c.provider.SignIn(name, name, groups...)
	page.Expect(200, "Signed in as "+name)
	return b
}

var shownKey = regexp.MustCompile(`Access key ID (\S+) Secret access key (\S+)`)

func (c *company) createOwnKey(b *consoletest.Browser, fields ...string) access.Key {
	c.t.Helper()
	shown := shownKey.FindStringSubmatch(b.Post("/my-keys", append(fields, "name", "laptop", "access", "all")...).Expect(200, "Access key ID").Text())
	key, err := access.NewKey(shown[1], shown[2])
	must(c.t, err)
	return key
}

// as runs fn with a client that shows key.
func (c *company) as(key access.Key, fn func(*client.Client) error) error {
	own, err := c.Config.OpenWithKey(c.t.Context(), key)
	if err != nil {
		return err
	}
	return errors.Join(fn(own), own.Close())
}

func (c *company) mayRead(key access.Key, bucket string) bool {
	c.t.Helper()
	err := c.as(key, func(own *client.Client) error {
		_, err := own.Stat(c.t.Context(), bucket, "plan")
		return err
	})
	if protocol.KindOf(err) != protocol.Unauthorized {
		must(c.t, err)
	}
	return err == nil
}

func TestSignInAtProvider(t *testing.T) {
	c := startCompany(t)
	b := consoletest.NewBrowser(t, c.URL)
	page := b.Return(c.provider.Begin(b, "/buckets/docs?q=p", oidctest.Claims{"sub": "1", "email": "one@example.com", "email_verified": true, "groups": []string{"staff", "other"}}))
	if page.Expect(200, "plan", "My keys", "one@example.com").ExpectNo("Audit"); page.URL != "/buckets/docs?q=p" {
		t.Errorf("the sign-in leads to %s", page.URL)
	}
	b.Get("/buckets/private").Expect(200, "may not list").ExpectNo("plan")
	b.Get("/buckets/private/object?name=plan").Expect(403)
	b.Get("/keys").Expect(403)

	t.Run("the subject finds the user again", func(t *testing.T) {
		_, page := c.provider.SignIn("1", "renamed", "ops")
		page.Expect(200, "Signed in as one@example.com", "an operator")
		b.Get("/keys").Expect(200)
		c.provider.SignIn("1", "renamed", "staff")
		b.Get("/keys").Expect(403)
	})

	t.Run("a name finds nobody", func(t *testing.T) {
		_, page := c.provider.SignIn("2", "ONE@example.com", "staff")
		page.Expect(200, "Signed in as ONE@example.com-")
		_, page = c.provider.SignIn("3", "a b/<i>", "staff")
		page.Expect(200, "Signed in as a_b__i_-")
		_, page = c.provider.SignIn("4", "名前", "staff")
		page.Expect(200, "Signed in as user-")
		other := c.AddProvider("other")
		_, page = other.SignIn("1", "one@example.com", "ops")
		page.Expect(403, "none of your groups")
		other.Mirror("staff", "read:private")
		_, page = other.SignIn("1", "one@example.com", "staff")
		page.Expect(200, "Signed in as one@example.com-")
	})

	t.Run("thousands of groups at UserInfo, and an unverified address", func(t *testing.T) {
		groups := []string{"staff"}
		for i := range 3000 {
			groups = append(groups, strconv.Itoa(i))
		}
		c.provider.SetUserInfo(oidctest.Claims{"groups": groups, "email": "six@example.com", "email_verified": false})
		defer c.provider.SetUserInfo(nil)
		b := consoletest.NewBrowser(t, c.URL)
		b.Return(c.provider.Begin(b, "/buckets", oidctest.Claims{"sub": "6"})).Expect(200, "docs", "Signed in as user-").ExpectNo("an operator")
	})

	t.Run("without a group", func(t *testing.T) {
		before := c.listUsers()
		stranger, page := c.provider.SignIn("5", "five", "<b>sales")
		page.Expect(403, "none of your groups", "<b>sales", "--mirror", "preferred_username five")
		bare := oidctest.Claims{"sub": "5", "access": map[string]any{"roles": []string{"staff"}}}
		stranger.Return(c.provider.Begin(stranger, "/buckets", bare)).Expect(403, "no groups in the claim groups", "--groups-claim", "access.roles staff")
		if strings.Contains(page.Body, "<b>") || isSignedIn(stranger) || !slices.Equal(c.listUsers(), before) {
			t.Errorf("the users are %q after %s", c.listUsers(), page.Body)
		}
		c.update(c.provider.Ref, func(row *pb.Identity) { row.Provider.GroupsClaim = "access.roles" })
		stranger.Return(c.provider.Begin(stranger, "/buckets", bare)).Expect(200, "docs")
	})
}

func TestOnlyTheBrowserThatBeganSignsIn(t *testing.T) {
	c := startCompany(t)
	person := oidctest.Claims{"sub": "1", "groups": "staff"}
	b, other := consoletest.NewBrowser(t, c.URL), consoletest.NewBrowser(t, c.URL)
	c.AddProvider("other")
	back := c.provider.Begin(b, "/signin?next=//elsewhere.invalid", person)
	const refusal = "sign in again"
	other.Return(back).Expect(403, refusal)
	own, err := url.Parse(c.provider.Begin(other, "/buckets", person))
	must(t, err)
	other.Return(back).Expect(403, refusal)
	b.Return(strings.Replace(back, "state=", "state=x", 1)).Expect(403, refusal)
	b.Return(strings.Replace(back, "/corp/", "/other/", 1)).Expect(403, refusal)
	if n := c.provider.Requests("/token"); n != 0 {
		t.Errorf("%d codes were redeemed", n)
	}
	b.Return(back).Expect(200, "docs")
	b.Return(back).Expect(403, refusal)

	// A code of another attempt fails by PKCE, although the state is right.
	b.Post("/signout")
	foreign, err := url.Parse(c.provider.Begin(b, "/buckets", person))
	must(t, err)
	other.Return(web.URL(own.Path, "state", own.Query().Get("state"), "code", foreign.Query().Get("code"))).Expect(400, "invalid_grant")

	other.Return(c.provider.Begin(other, "/buckets", nil)).Expect(403, "access_denied")
	late := c.provider.Begin(other, "/buckets", person)
	c.Advance(web.AttemptLifetime)
	if other.Return(late).Expect(403, refusal); isSignedIn(other) {
		t.Error("the other browser has signed in")
	}
	other.Get("/signin/oidc/ashlar/missing").Expect(404, "sign-in page")
	other.Return("/signin/oidc/ashlar/corp?next=/buckets").Expect(200, "Sign in with corp") // a link on another site
}

func TestSignInsEnd(t *testing.T) {
	c := startCompany(t)
	disable := func(ref *pb.IdentityRef, disabled bool) {
		c.update(ref, func(row *pb.Identity) { row.Disabled = disabled })
	}
	for _, group := range []string{"staff", "ops"} {
		for _, ref := range []*pb.IdentityRef{user(group), c.provider.Ref} {
			b := c.signIn(group, group)
			key, idle := c.createOwnKey(b), c.signIn(group, group)
			late := consoletest.NewBrowser(t, c.URL)
			back := c.provider.Begin(late, "/buckets", oidctest.Claims{"sub": group, "groups": group})
			disable(ref, true)
			if page := late.Return(back); page.Status/100 != 4 || isSignedIn(b) || c.as(key, func(own *client.Client) error { _, err := own.Status(t.Context()); return err }) == nil {
				t.Errorf("%s is disabled, and %s is accepted: %s", ref.GetName(), group, page.Text())
			}
			if isOffered := strings.Contains(b.Get("/signin").Body, "/signin/oidc/"); isOffered == (ref == c.provider.Ref) {
				t.Errorf("%s is disabled, and the provider is offered: %t", ref.GetName(), isOffered)
			}
			if disable(ref, false); isSignedIn(idle) {
				t.Errorf("enabling %s has revived a sign-in", ref.GetName())
			}
		}
	}
	b, other := c.signIn("staff", "staff"), c.signIn("ops", "ops")
	must(t, c.operator.RevokeSessions(t.Context(), &pb.SessionsRevokeRequest{Identity: user("staff")}))
	if isSignedIn(b) || !isSignedIn(other) {
		t.Error("a revocation has not ended exactly its user's sign-ins")
	}
	must(t, c.operator.RevokeSessions(t.Context(), &pb.SessionsRevokeRequest{All: true}))
	if isSignedIn(other) {
		t.Error("a sign-in has outlasted its epoch")
	}

	b = c.signIn("staff", "staff")
	key := c.createOwnKey(b)
	back := c.provider.Begin(other, "/buckets", oidctest.Claims{"sub": "ops", "groups": "ops"})
	c.provider.Stop()
	other.Return(back).Expect(http.StatusPreconditionFailed, "cannot use the provider")
	if !isSignedIn(b) || !isSignedIn(c.SignIn(key)) || !isSignedIn(c.SignInOperator()) {
		t.Error("a provider that is down locks somebody out")
	}
}

func TestOwnKeys(t *testing.T) {
	tier.Need(t, tier.CI)
	c := startCompany(t)
	c.provider.Mirror("board", "read:private")
	b, other := c.signIn("one", "staff", "board", "ops"), c.signIn("two", "staff")
	key, narrow := c.createOwnKey(b), c.createOwnKey(other, "access", "objects", "verb", "read", "bucket", "private")
	if !c.mayRead(key, "docs") || !c.mayRead(key, "private") || c.mayRead(narrow, "docs") || c.mayRead(narrow, "private") {
		t.Error("a key has other rights than both its person and its limit allow")
	}
	b.Get("/my-keys").Expect(200, key.ID).ExpectNo(narrow.ID, key.SecretText())
	b.Post("/my-keys/revoke?id=" + narrow.ID).Expect(404)
	c.SignIn(key).Get("/keys").Expect(403)
	c.SignIn(key).Post("/my-keys", "access", "all").Expect(403)
	if err := c.as(key, func(own *client.Client) error {
		_, err := admin.New(own).CreateOwnKey(t.Context(), &pb.KeyCreateRequest{})
		return err
	}); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("a key makes another: %v", err)
	}
	other.Post("/buckets/docs/object/share?name=plan", "for", "1h").Expect(200, "X-Amz-Signature")
	other.Get("/my-keys").Expect(200, "shared-from-console")

	b.Get("/audit").Expect(200, "user/one", "user/two")
	b.Get("/audit?key="+key.ID).Expect(200, "user/one", "console").ExpectNo("user/two")

	if c.signIn("one", "staff"); !c.mayRead(key, "docs") || c.mayRead(key, "private") {
		t.Error("the key does not follow the groups of the last sign-in")
	}
	if _, page := c.provider.SignIn("one", "one"); page.Status != 403 || c.mayRead(key, "docs") {
		t.Error("the key outlasts the last group")
	}
	b = c.signIn("one", "staff")

	pauseAfter := func(ms uint64) {
		_, err := c.operator.IdentitySettings(t.Context(), &pb.IdentitySettingsRequest{PauseKeysAfterMs: &ms})
		must(t, err)
	}
	pauseAfter(1000)
	if !wait.For(func() bool { return !c.mayRead(key, "docs") }) || !isSignedIn(b) {
		t.Fatal("the key does not pause, or the sign-in does")
	}
	if !wait.For(func() bool { b = c.signIn("one", "staff"); return c.mayRead(key, "docs") }) {
		t.Fatal("a sign-in does not resume the key")
	}
	pauseAfter(0)

	b.Post("/my-keys/revoke?id="+key.ID).Expect(200, "Revoked", "No keys yet")
	if c.mayRead(key, "docs") {
		t.Error("the key outlasts its revocation")
	}
}
