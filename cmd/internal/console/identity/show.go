package identity

import (
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/protocol/pb"
)

type showView struct {
	report.Identity
	Of *identitysetting.Kind
	// Facts are the fields that have a value, and Documents those of them that take several lines.
	Facts, Documents []fact
	RedirectURL      string
	UsedBy           []web.Link
	Keys             []report.Key
	// HasMore is set if UsedBy or Keys are cut short.
	HasMore bool
	Inputs  []input
}

type fact struct {
	Label string
	// Values have a URL if they name an identity.
	Values []web.Link
}

// Address returns the URL of an action, such as delete, on this identity.
func (v showView) Address(action string) string { return pages{v.Of}.address(action, v.Owner, v.Name) }

func (p pages) show(r *web.Request) error {
	x, err := p.read(r)
	if err != nil {
		return err
	}
	v := showView{Identity: report.IdentityOf(x), Of: p.Kind, Inputs: p.listInputs(x)}
	v.addFacts(x)
	if x.GetProvider().GetClientId() != "" {
		v.RedirectURL = r.ConsoleURL() + identitysetting.CallbackPath(x)
	}
	using, moreUsing, err := web.TakePage(p.ListUsing(r.Context(), r.Admin, x))
	if err != nil {
		return err
	}
	for _, other := range using {
		link := linkTo(other)
		link.Text = identitysetting.KindOf(other).Name() + " " + link.Text
		v.UsedBy = append(v.UsedBy, link)
	}
	keys, moreKeys, err := web.TakePage(p.ListKeys(r.Context(), r.Admin, x))
	if err != nil {
		return err
	}
	for _, key := range keys {
		v.Keys = append(v.Keys, report.KeyOf(key, ""))
	}
	v.HasMore = moreUsing || moreKeys
	return r.Render("view.html", web.Page{Title: x.GetName(), Nav: "users", Crumbs: []web.Link{{Text: capitalize(p.Plural), URL: p.path()}}, Data: v})
}

func (v *showView) addFacts(x *pb.Identity) {
	for _, f := range v.Of.FieldsOf(x) {
		shown := fact{Label: f.Label}
		for _, text := range f.Show(x) {
			value := web.Link{Text: text}
			if kind := f.RefersTo(); kind != nil {
				value.URL = pages{kind}.address("view", v.Owner, text)
			}
			shown.Values = append(shown.Values, value)
		}
		switch {
		case shown.Values == nil, f.Name == "name", f.Shape == identitysetting.Switch:
		case f.Shape == identitysetting.Document, f.Shape == identitysetting.File:
			v.Documents = append(v.Documents, shown)
		default:
			v.Facts = append(v.Facts, shown)
		}
	}
}
