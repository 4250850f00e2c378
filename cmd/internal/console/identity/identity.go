// Package identity has the console's pages for users, groups, roles, named policies and providers: a list and a page
// for each kind, and the forms that create, change and delete one. They are for operators, and do what `ashlar user`
// and its like do.
//
// All five kinds share the same handlers and templates. Package identitysetting says which fields each one has.
package identity

import (
	"embed"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/protocol/pb"
)

//go:embed templates assets
var files embed.FS

// pages serves the pages of one kind of identity.
type pages struct{ *identitysetting.Kind }

// tabs has the kinds in the order of the navigation.
var tabs = []pages{{identitysetting.Users}, {identitysetting.Groups}, {identitysetting.Roles}, {identitysetting.Policies}, {identitysetting.Providers}}

// Section returns the routes and templates of the identity pages. An identity's name goes in the query string, because
// a provider's name may contain slashes.
func Section() web.Section {
	section := web.Section{Files: files, Funcs: map[string]any{"capital": capitalize}}
	for _, p := range tabs {
		section.Routes = append(section.Routes, []web.Route{
			{Pattern: "GET " + p.path(), Handle: p.list, Operator: true},
			{Pattern: "POST " + p.path(), Handle: p.create, Operator: true},
			{Pattern: "GET " + p.path() + "/view", Handle: p.show, Subject: p.findID, Operator: true},
			{Pattern: "POST " + p.path() + "/edit", Handle: p.edit, Subject: p.findID, Operator: true},
			{Pattern: "POST " + p.path() + "/delete", Handle: p.delete, Subject: p.findID, Operator: true},
		}...)
		if p.HasSessions {
			section.Routes = append(section.Routes, web.Route{Pattern: "POST " + p.path() + "/revoke", Handle: p.revokeSessions, Subject: p.findID, Operator: true})
		}
	}
	section.Routes = append(section.Routes,
		web.Route{Pattern: "GET " + madeKeysPath, Handle: showMadeKeys, Operator: true},
		web.Route{Pattern: "POST " + madeKeysPath, Handle: revokeMadeKeys, Operator: true})
	return section
}

func (p pages) path() string { return "/" + p.Plural }

// address returns the URL of an action on an identity, such as view.
func (p pages) address(action, owner, name string) string {
	return web.URL(p.path()+"/"+action, "owner", owner, "name", name)
}

func linkTo(x *pb.Identity) web.Link {
	return web.Link{Text: x.GetName(), URL: pages{identitysetting.KindOf(x)}.address("view", x.GetOwner(), x.GetName())}
}

// read returns the identity that the request's URL names.
func (p pages) read(r *web.Request) (*pb.Identity, error) {
	return p.Find(r.Context(), r.Admin, r.URL.Query().Get("owner"), r.URL.Query().Get("name"))
}

func (p pages) findID(r *web.Request) (string, error) {
	x, err := p.read(r)
	return x.GetId(), err
}

func capitalize(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
