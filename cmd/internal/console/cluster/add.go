package cluster

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

type addView struct {
	CanInvite bool
	// Line is the join command. It contains a token, so it is shown only once.
	Line  string
	Valid time.Duration
	// KeyID is the access key, if any, whose expiry also invalidates the join token.
	KeyID          string
	KeyIsTemporary bool
	// Joining lists the nodes that wait for an operator to add them to the layout. AddURL links to the plan for adding
	// them.
	Joining page[node]
	AddURL  string
}

func isJoining(n node) bool { return n.State == "joining" }

func showAdding(r *web.Request) error {
	f, err := readFacts(r, false)
	if err != nil {
		return err
	}
	joining := slices.DeleteFunc(f.Nodes, func(n node) bool { return !isJoining(n) })
	return r.Render("add.html",
		newPage("Add a machine", addView{CanInvite: r.Invite != nil, Joining: takeFirst(joining), AddURL: planURL("add", joining, isJoining)}))
}

func invite(r *web.Request) error {
	if r.Invite == nil {
		return protocol.Errorf(protocol.PreconditionFailed, "only the console of `ashlar server` makes join tokens; run `ashlar token create`")
	}
	line, err := r.Invite(r.Context())
	if err != nil {
		return err
	}
	v := addView{Line: line, Valid: metaserver.InvitationTime, KeyIsTemporary: r.Who.KeyIsTemporary}
	if r.Who.User == "" { // a person's token does not end with the sign-in
		v.KeyID = r.Who.Key.ID
	}
	return r.Render("add.html", newPage("Add a machine", v))
}
