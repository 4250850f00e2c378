package keys

import (
	"cmp"
	"fmt"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// key is an access key as the console displays it, without its secret.
type key struct {
	report.Key
	// Version is the metadata version at which the key was last changed.
	Version string
	// IsOwn is set if the current user signed in with this key.
	IsOwn bool
}

func describeKey(r *web.Request, info *pb.KeyInfo) key {
	version := fmt.Sprintf("%d.%d", info.GetVersion().GetGeneration(), info.GetVersion().GetCounter())
	return key{Key: report.KeyOf(info, ""), Version: version, IsOwn: info.GetId() == r.Who.Key.ID}
}

func (k key) Title() string { return cmp.Or(k.Name, k.ID) }

func (k key) URL() string { return web.URL("/keys/view", "id", k.ID) }

func (k key) UserURL() string { return web.URL("/users/view", "owner", k.OwnerName(), "name", k.User) }

func (k key) OwnerName() string { return cmp.Or(k.Owner, protocol.DefaultOwner) }

// readKey returns the access key that the request's URL names.
func readKey(r *web.Request) (key, error) {
	id := r.URL.Query().Get("id")
	if err := access.CheckAnyID(id); err != nil { // without an id, the metaservers would list all keys
		return key{}, err
	}
	info, err := r.Admin.Key(r.Context(), id)
	return describeKey(r, info), err
}

func showKey(r *web.Request) error {
	k, err := readKey(r)
	if err != nil {
		return err
	}
	return r.Render("key.html", web.Page{Title: k.Title(), Nav: "keys", Crumbs: []web.Link{{Text: "Keys", URL: "/keys"}}, Data: k})
}
