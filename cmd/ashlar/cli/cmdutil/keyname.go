package cmdutil

import (
	"cmp"
	"context"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// FindKeyID returns the id of the key that report.FindKey finds. For a name, it says whose key that is, because users
// choose the names of their keys.
func FindKeyID(ctx context.Context, a *app.App, c *admin.Client, input string) (string, error) {
	key, err := report.FindKey(ctx, c, input)
	if err != nil || key.GetId() == strings.TrimPrefix(input, report.IDMarker) {
		return key.GetId(), err
	}
	holder := "the owner " + text.SafeName(cmp.Or(key.GetOwner(), protocol.DefaultOwner))
	if key.GetUser() != "" {
		holder += ", user " + text.SafeName(key.GetUser())
	}
	a.Screen.Notef("%s is the key %s of %s", protocol.Quote(input), key.GetId(), holder)
	return key.GetId(), nil
}

// ResolveKeyName is FindKeyID for flags that also take the id of a key that does not exist, or that the caller may not
// see. It then returns input.
func ResolveKeyName(ctx context.Context, a *app.App, c *admin.Client, input string) (string, error) {
	id, err := FindKeyID(ctx, a, c, input)
	switch protocol.KindOf(err) {
	case protocol.NotFound, protocol.Unauthorized:
		return strings.TrimPrefix(input, report.IDMarker), nil
	}
	return id, err
}
