package identity

import (
	"encoding/base64"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxSearched is how many identities one page load searches before it stops and offers a link to continue.
const maxSearched = 20 * protocol.MaxIdentityPage

type listView struct {
	Kind        *identitysetting.Kind
	Path, Query string
	Rows        []row
	BuiltIn     []web.Link
	Pager       web.Pager
	Inputs      []input
}

type row struct {
	report.Identity
	URL string
	// Cells holds the values for the table columns of this kind of identity.
	Cells [][]string
}

func (p pages) list(r *web.Request) error {
	v := listView{Kind: p.Kind, Path: p.path(), Query: strings.TrimSpace(r.FormValue("q")), Inputs: p.listInputs(&pb.Identity{})}
	if err := v.read(r); err != nil {
		return err
	}
	if p.Kind == identitysetting.Policies {
		for _, name := range access.BuiltinPolicies() {
			v.BuiltIn = append(v.BuiltIn, web.Link{Text: name, URL: p.address("view", "", name)})
		}
	}
	page := web.Page{Title: capitalize(p.Plural), Lead: p.About, Nav: "users", Data: v}
	for _, tab := range tabs {
		page.Tabs = append(page.Tabs, web.Link{Text: capitalize(tab.Plural), URL: tab.path(), Current: tab == p})
	}
	return r.Render("list.html", page)
}

// read fills one page of the identity list. It requests no more rows than still fit, so the next page can start at the
// last response's cursor.
func (v *listView) read(r *web.Request) (err error) {
	q := &pb.IdentityListRequest{Kind: v.Kind.Kind, AllOwners: true, Limit: web.PageRows}
	if q.After, err = base64.RawURLEncoding.DecodeString(r.FormValue("after")); err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "the URL of this page is invalid; go to the first page")
	}
	for searched := 0; len(v.Rows) < web.PageRows && searched < maxSearched; searched += max(int(q.Limit), web.PageRows) {
		q.Limit = uint32(web.PageRows - len(v.Rows))
		resp, err := r.Admin.ListIdentities(r.Context(), q)
		if err != nil {
			return err
		}
		for _, x := range resp.GetIdentities() {
			v.add(x)
		}
		if q.After = resp.GetNext(); len(q.After) == 0 {
			v.Pager = r.Pager()
			return nil
		}
	}
	v.Pager = r.Pager(base64.RawURLEncoding.EncodeToString(q.After))
	return nil
}

// add appends identity x to the list if it matches the search text.
func (v *listView) add(x *pb.Identity) {
	shown := row{Identity: report.IdentityOf(x), URL: linkTo(x).URL}
	texts := append(shown.Rights(), shown.Name, shown.Owner)
	for _, f := range v.Kind.Columns {
		shown.Cells, texts = append(shown.Cells, f.Show(x)), append(texts, f.Show(x)...)
	}
	if strings.Contains(strings.ToLower(strings.Join(texts, "\n")), strings.ToLower(v.Query)) {
		v.Rows = append(v.Rows, shown)
	}
}
