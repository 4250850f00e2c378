// Package keys has the console's pages for access keys: the list, one key, and the forms that create, edit, rotate and
// revoke a key. They are for operators, and do what `ashlar key` does. People have a page for their own keys.
//
// A secret is shown once. It is only in the response to the POST that made it: the console keeps no copy, no address
// has it, and the page removes it when the browser leaves, so that the Back button cannot show it again.
package keys

import (
	"embed"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
)

//go:embed templates assets
var files embed.FS

// Section returns the routes and templates of the access key pages. A key id goes in the query string, because an
// imported id may contain slashes.
func Section() web.Section {
	return web.Section{Files: files, Routes: []web.Route{
		{Pattern: "GET /keys", Handle: listKeys, Operator: true},
		{Pattern: "POST /keys", Handle: createKey, Subject: findUserID, Operator: true},
		{Pattern: "GET /keys/view", Handle: showKey, Operator: true},
		{Pattern: "POST /keys/edit", Handle: editKey, Operator: true},
		{Pattern: "POST /keys/rotate", Handle: rotateKey, Operator: true},
		{Pattern: "POST /keys/revoke", Handle: revokeKey, Operator: true},
		{Pattern: "GET /my-keys", Handle: forPeople(listOwnKeys)},
		{Pattern: "POST /my-keys", Handle: forPeople(createOwnKey)},
		{Pattern: "POST /my-keys/revoke", Handle: forPeople(revokeOwnKey)},
	}}
}

// findUserID returns the id of the user for whom a key is to be created, or "" for a key without a user.
func findUserID(r *web.Request) (string, error) {
	name := readTrimmed(r, "user")
	if name == "" {
		return "", nil
	}
	user, err := identitysetting.Users.Find(r.Context(), r.Admin, readTrimmed(r, "owner"), name)
	return user.GetId(), err
}
