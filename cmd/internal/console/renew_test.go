//go:build scenarios

package console_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/protocol/pb"
)

// tokenLife is longer than a sign-in with a refresh token goes on without the provider.
const tokenLife = 6 * time.Minute

func (c *company) hasKey(name string) bool {
	for key, err := range c.operator.Keys(c.t.Context()) {
		must(c.t, err)
		if key.GetName() == name {
			return true
		}
	}
	return false
}

func (c *company) expectAdminKey(b *consoletest.Browser, name string, isMade bool) *consoletest.Page {
	c.t.Helper()
	page := b.Post("/keys", "name", name, "access", "admin")
	if c.hasKey(name) != isMade {
		c.t.Errorf("the key %s is made: %t; the page says %s", name, !isMade, page.Text())
	}
	return page
}

func TestTheProviderHasTheLastWord(t *testing.T) {
	c := startCompany(t)
	b, reader := c.signIn("one", "ops"), c.signIn("one", "ops")
	c.expectAdminKey(b, "employed", true)

	c.Advance(tokenLife)
	asked := c.provider.Requests("/token")
	var pages sync.WaitGroup
	for range 4 {
		pages.Go(func() { reader.Get("/keys").Expect(200, "employed") })
	}
	pages.Wait()
	if n := c.provider.Requests("/token") - asked; n != 1 {
		t.Errorf("parallel pages have caused %d renewals", n)
	}

	c.provider.Replace("/token", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	c.expectAdminKey(reader, "outage", false).Expect(http.StatusPreconditionFailed, "must confirm", "Sign out")
	reader.Get("/keys").Expect(200, "employed")
	b.Get("/keys").Expect(http.StatusPreconditionFailed)
	c.provider.Replace("/token", nil)
	c.expectAdminKey(b, "after-outage", true)

	c.provider.Change("one", nil)
	c.expectAdminKey(b, "dismissed", false).Expect(200, "You were signed out")
	c.Advance(tokenLife)
	reader.Get("/keys").Expect(200, "You were signed out")

	b = c.signIn("two", "ops", "staff")
	own := c.createOwnKey(b)
	c.provider.Change("two", oidctest.Claims{"groups": "staff"})
	c.expectAdminKey(b, "demoted", false).Expect(403)
	c.provider.Change("two", oidctest.Claims{"groups": "sales"})
	b.Post("/buckets/docs/object/share?name=plan", "for", "1h").Expect(200, "You were signed out")
	if c.mayRead(own, "docs") {
		t.Error("the key outlasts the last group")
	}

	c.update(c.provider.Ref, func(row *pb.Identity) { row.Provider.Claims = []string{"team"} })
	for _, claim := range []string{"sub", "team"} {
		b = c.signIn("three", "ops")
		c.provider.Change("three", oidctest.Claims{"groups": "ops", claim: "other"})
		c.expectAdminKey(b, "other-"+claim, false).Expect(200, "You were signed out")
	}

	b = c.signIn("four", "ops")
	c.provider.Omit("id_token")
	c.provider.SetUserInfo(oidctest.Claims{"groups": "ops"})
	c.expectAdminKey(b, "by-userinfo", true)
	c.provider.SetUserInfo(nil)
	c.expectAdminKey(b, "unknown-groups", false)
}

func TestSignInWithoutRefreshToken(t *testing.T) {
	c := startCompany(t)
	c.provider.Omit("refresh_token")
	b, dismissed := c.signIn("one", "ops"), c.signIn("two", "ops")
	c.expectAdminKey(b, "fresh", true)
	c.provider.Change("two", nil)
	c.expectAdminKey(dismissed, "dismissed", false)
	c.Advance(web.FreshSignIn)
	c.expectAdminKey(b, "late", false).Expect(403, "offline_access")
	b.Post("/buckets/docs/folder", "name", "drafts").Expect(200, "drafts")
	c.Advance(time.Hour)
	b.Get("/keys").Expect(200, "You were signed out")
}

func TestProviderAsksAfterSignOut(t *testing.T) {
	c := startCompany(t)
	b := c.signIn("one", "staff")
	expectPrompt := func(want bool) {
		t.Helper()
		b.HTTP.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		if to := b.Get("/signin/oidc/ashlar/corp").Header.Get("Location"); strings.Contains(to, "prompt=login") != want {
			t.Errorf("the browser goes to %s", to)
		}
		b.HTTP.CheckRedirect = nil
	}
	signIn := func(authenticated time.Time) *consoletest.Page {
		return b.Return(c.provider.Begin(b, "/buckets", oidctest.Claims{"sub": "one", "groups": "staff", "auth_time": authenticated.Unix()}))
	}
	expectPrompt(false)
	b.Post("/signout")
	expectPrompt(true)
	signIn(time.Now().Add(-time.Hour)).Expect(400, "sign out at the provider")
	expectPrompt(true)
	signIn(time.Now()).Expect(200, "docs")
	expectPrompt(false)
}

func TestDismissalOffersTheKeysMadeForOthers(t *testing.T) {
	c := startCompany(t)
	op := c.signIn("two", "ops")
	c.expectAdminKey(c.signIn("one", "ops"), "left-behind", true)
	c.expectAdminKey(op, "unrelated", true)
	op.Post("/users/revoke?name=one").Expect(200, "may know the secrets", "left-behind").ExpectNo("unrelated")
	page := op.Post("/users/delete?name=one", "confirm", "one").Expect(200, "left-behind")
	if !strings.Contains(page.Body, "remove them there too") {
		t.Error("the deletion does not warn that the provider still admits the person")
	}
	op.Post(page.URL).Expect(200, "No valid key")
	if c.hasKey("left-behind") || !c.hasKey("unrelated") {
		t.Error("other keys were revoked than those of the deleted user")
	}
}
