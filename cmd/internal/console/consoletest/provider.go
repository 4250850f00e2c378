package consoletest

import (
	"html"
	"net/http"
	"regexp"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Provider is a test OIDC issuer through which users sign in to the console.
type Provider struct {
	*oidctest.Issuer
	Ref     *pb.IdentityRef
	console *Console
}

// AddProvider starts a test OIDC issuer, and registers it in the cluster under name.
func (c *Console) AddProvider(name string) *Provider {
	c.t.Helper()
	issuer := oidctest.Start(c.t)
	made, err := admin.New(c.Client).PutIdentity(c.t.Context(), &pb.IdentityPutRequest{
		Identity: &pb.Identity{
			Kind: identities.Provider, Name: name, Provider: &pb.Provider{Issuer: issuer.URL, Ca: issuer.CA, ClientId: oidctest.ClientID},
		},
		ClientSecret: new(oidctest.ClientSecret),
	})
	Must(c.t, err)
	return &Provider{issuer, identities.Ref(made.GetIdentity()), c}
}

// Mirror maps a group of the OIDC provider to a new local group with grants such as "all:docs".
func (p *Provider) Mirror(group string, grants ...string) {
	t := p.console.t
	t.Helper()
	row := &pb.Identity{Kind: identities.Group, Name: p.Ref.GetName() + "-" + group, Mirror: &pb.Mirror{Provider: p.Ref.GetName(), Group: group}}
	for _, text := range grants {
		g, err := access.ParseGrant(text)
		Must(t, err)
		row.Grants = append(row.Grants, identities.GrantToPB(g))
	}
	_, err := admin.New(p.console.Client).PutIdentity(t.Context(), &pb.IdentityPutRequest{Identity: row})
	Must(t, err)
}

// Begin opens a page that asks for a sign-in, and follows the link to the provider. It returns the address of the
// console to which the provider sends the browser back.
func (p *Provider) Begin(b *Browser, page string, person oidctest.Claims) string {
	b.t.Helper()
	link := regexp.MustCompile(`href="` + regexp.QuoteMeta(b.base) + `(/signin/oidc/[^/]+/` + p.Ref.GetName() + `\?[^"]*)"`).FindStringSubmatch(b.Get(page).Body)
	if link == nil {
		b.t.Fatalf("%s does not offer the provider", page)
	}
	b.HTTP.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	away := b.Get(html.UnescapeString(link[1])).Expect(http.StatusSeeOther)
	b.HTTP.CheckRedirect = nil
	p.SignInAs(person)
	return strings.TrimPrefix(p.Visit(away.Header.Get("Location")).String(), b.base)
}

// Return opens the OIDC callback URL that Begin returned, with the headers of a cross-site navigation.
func (b *Browser) Return(address string) *Page {
	b.t.Helper()
	return b.Do(http.MethodGet, address, nil, "Origin", "", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "document")
}

// SignIn signs a person in with a new browser, and returns the first page.
func (p *Provider) SignIn(subject, name string, groups ...string) (*Browser, *Page) {
	p.console.t.Helper()
	b := NewBrowser(p.console.t, p.console.URL)
	return b, b.Return(p.Begin(b, "/buckets", oidctest.Claims{"sub": subject, "preferred_username": name, "groups": groups}))
}
