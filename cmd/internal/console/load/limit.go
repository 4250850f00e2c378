package load

import (
	"cmp"
	"errors"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// subject is the owner, user or key that a limit applies to. Owner is set only for a user.
type subject struct{ Scope, Name, Owner string }

func subjectOf(limit *pb.Identity) subject {
	scope, name := identities.SplitLimit(limit.GetName())
	if scope == identities.ScopeUser {
		return subject{scope, name, limit.GetOwner()}
	}
	return subject{Scope: scope, Name: cmp.Or(name, limit.GetOwner())}
}

// URL returns the address of the form for the subject's limits.
func (s subject) URL() string {
	return web.URL("/load/limit", "scope", s.Scope, "name", s.Name, "owner", s.Owner)
}

func readSubject(r *web.Request) (s subject, ref *pb.IdentityRef, err error) {
	s = subject{Scope: r.FormValue("scope"), Name: strings.TrimSpace(r.FormValue("name"))}
	switch s.Scope {
	case identities.ScopeOwner:
		ref = identities.OwnerLimit(s.Name)
	case identities.ScopeUser:
		ref = identities.UserLimit(strings.TrimSpace(r.FormValue("owner")), s.Name)
		s.Owner = ref.GetOwner()
	case identities.ScopeKey:
		id, err := findLimitedKey(r, s.Name)
		if err != nil {
			return s, nil, err
		}
		if !strings.HasPrefix(s.Name, report.IDMarker) { // The form must keep the marker.
			s.Name = id
		}
		ref = identities.KeyLimit(id)
	}
	if ref == nil || s.Name == "" {
		return s, nil, protocol.Errorf(protocol.InvalidArgument, "a limit needs the name of an owner or a user, or the ID of a key")
	}
	return s, ref, identities.CheckName(ref.GetKind(), ref.GetName())
}

// findLimitedKey returns the id for an id or a name. A stored limit can still be changed if its key is gone.
func findLimitedKey(r *web.Request, input string) (string, error) {
	if _, err := r.Admin.Identity(r.Context(), identities.KeyLimit(input)); err == nil {
		return input, nil
	}
	key, err := report.FindKey(r.Context(), r.Admin, input)
	return key.GetId(), err
}

type limitView struct {
	subject
	Exists        bool
	Usage         *pb.OwnerUsage
	Quotas, Rates []input
	RateNote      string
}

type input struct{ Name, Label, Help, Value string }

func showLimit(r *web.Request) error {
	s, ref, err := readSubject(r)
	if err != nil {
		return err
	}
	stored, err := r.Admin.Identity(r.Context(), ref)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return err
	}
	v := limitView{subject: s, RateNote: identitysetting.RateLimitNote(ref)}
	if v.Usage, v.Exists, err = identitysetting.FindLimited(r.Context(), r.Admin, ref); err != nil {
		return err
	}
	for _, f := range identitysetting.LimitFieldsOf(s.Scope) {
		in := input{Name: f.Name, Label: strings.ToUpper(f.Label[:1]) + f.Label[1:], Help: f.Help}
		if n := *f.In(cmp.Or(stored.GetLimit(), &pb.Limit{})); n > 0 {
			in.Value = f.Text(n)
		}
		if f.IsQuota {
			v.Quotas = append(v.Quotas, in)
		} else {
			v.Rates = append(v.Rates, in)
		}
	}
	page := web.Page{Title: "Limits of the " + s.Scope + " " + s.Name, Nav: "load", Crumbs: []web.Link{{Text: "Load", URL: "/load"}}, Data: v}
	if s.Owner != "" {
		page.Lead = "The user's owner is " + s.Owner + "."
	}
	return r.Render("limit.html", page)
}

// saveLimit changes only the values that were edited, so it keeps another operator's changes of the others.
func saveLimit(r *web.Request) error {
	s, ref, err := readSubject(r)
	if err != nil {
		return err
	}
	edited, next := identitysetting.LimitValues{}, "/load/rates"
	for _, f := range identitysetting.LimitFieldsOf(s.Scope) {
		text := strings.TrimSpace(r.PostFormValue(f.Name))
		if text == r.PostFormValue("shown-"+f.Name) {
			continue
		}
		if edited[f], err = f.Parse(cmp.Or(text, "off")); err != nil {
			return protocol.Errorf(protocol.InvalidArgument, "the %s must be %w", f.Label, err)
		}
		if err := f.CheckUnit(text); err != nil {
			return err
		}
		if f.IsQuota {
			next = "/load/quotas"
		}
	}
	if err := identitysetting.RefuseAbsent(r.Context(), r.Admin, ref); err != nil {
		return err
	}
	_, changed, err := r.Admin.SetLimit(r.Context(), ref, edited.Edit)
	switch {
	case err != nil:
		return err
	case !changed:
		return r.Done(s.URL(), "Nothing was changed")
	}
	return r.Done(next, "Saved the limits of the "+s.Scope+" "+s.Name)
}
