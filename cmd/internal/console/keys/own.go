package keys

import (
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ownKeys links to the page where users who signed in through OIDC create and revoke their own access keys.

var ownKeys = web.Link{Text: "My keys", URL: "/my-keys"}

type ownView struct {
	Rows  []key
	Pager web.Pager
}

// forPeople limits a handler to OIDC users. The metaservers would refuse others too; this check gives the console's own
// message.
func forPeople(handle func(*web.Request) error) func(*web.Request) error {
	return func(r *web.Request) error {
		if r.Who.User == "" {
			return protocol.Errorf(protocol.Unauthorized, "this page is for people who have signed in through an OIDC provider")
		}
		return handle(r)
	}
}

func listOwnKeys(r *web.Request) error {
	rows, more, err := web.TakePage(r.Admin.OwnKeys(r.DirectContext(), r.FormValue("after")))
	if err != nil {
		return err
	}
	v := ownView{Pager: r.Pager()}
	if more {
		v.Pager = r.Pager(rows[len(rows)-1].GetId())
	}
	for _, info := range rows {
		v.Rows = append(v.Rows, describeKey(r, info))
	}
	return r.Render("own.html", web.Page{Title: ownKeys.Text, Nav: ownKeys.Text, Data: v, Lead: "Your programs use these keys in your name. " +
		"They pause if you do not sign in here for a long time, and resume when you do."})
}

func createOwnKey(r *web.Request) (err error) {
	q := &pb.KeyCreateRequest{Name: readTrimmed(r, "name")}
	if r.PostFormValue("access") != "all" {
		if q.Grants, err = readChosenGrant(r); err != nil {
			return err
		}
	}
	if q.KeepMs, err = readTime(r, "expires"); err != nil {
		return err
	}
	made, err := r.Admin.CreateOwnKey(r.DirectContext(), q)
	if err != nil {
		return err
	}
	v := describeSecret(r, made.GetKey(), made.GetSecret())
	v.DoneURL = ownKeys.URL
	return v.render(r, ownKeys)
}

func revokeOwnKey(r *web.Request) error {
	id := r.URL.Query().Get("id")
	if err := r.Admin.RevokeOwnKey(r.DirectContext(), id); err != nil {
		return err
	}
	return r.Done(ownKeys.URL, "Revoked the key "+id)
}
