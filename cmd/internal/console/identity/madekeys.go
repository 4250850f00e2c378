package identity

import (
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// madeKeysPath is the page of the keys that a user has made for others. It takes an id, because the user may be deleted.
	madeKeysPath = "/users/made-keys"
	maxMadeKeys  = 200
)

type madeKeysView struct {
	Name, Address string
	// Keys are the first of Count.
	Keys     []report.Key
	Count    int
	Warnings []string
}

// offerMadeKeys returns the page to show after x has lost access: that of the keys which x may have made, or else next.
func offerMadeKeys(r *web.Request, x *pb.Identity, next string) string {
	if x.GetKind() != identities.User {
		return next
	}
	if keys, unknown, err := r.Admin.KeysMadeBy(r.Context(), x.GetId()); err == nil && len(keys)+unknown == 0 {
		return next
	}
	return web.URL(madeKeysPath, "id", x.GetId())
}

func showMadeKeys(r *web.Request) error {
	id := r.URL.Query().Get("id")
	keys, unknown, err := r.Admin.KeysMadeBy(r.Context(), id)
	if err != nil {
		return err
	}
	user, err := r.Admin.Identity(r.Context(), &pb.IdentityRef{Kind: identities.User, Id: id})
	if err != nil && protocol.KindOf(err) != protocol.NotFound {
		return err
	}
	v := madeKeysView{Name: user.GetName(), Address: web.URL(madeKeysPath, "id", id), Count: len(keys)}
	for _, warning := range identitysetting.WarnOfUnknownMakers(unknown) {
		v.Warnings = append(v.Warnings, web.Sentence(warning))
	}
	for _, key := range keys[:min(len(keys), maxMadeKeys)] {
		v.Keys = append(v.Keys, report.KeyOf(key, ""))
	}
	return r.Render("madekeys.html", web.Page{Title: "Keys made for others", Nav: "users", Crumbs: []web.Link{{Text: "Users", URL: "/users"}}, Data: v})
}

func revokeMadeKeys(r *web.Request) error {
	id := r.URL.Query().Get("id")
	keys, _, err := r.Admin.KeysMadeBy(r.Context(), id)
	if err == nil {
		_, err = identitysetting.RevokeKeys(r.Context(), r.Admin, keys, r.Who.Key.ID)
	}
	if err != nil {
		return err
	}
	return r.Done(web.URL(madeKeysPath, "id", id), "Revoked the keys")
}
