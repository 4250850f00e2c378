package cmdutil

import (
	"cmp"
	"context"
	"fmt"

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
	if err != nil || key.GetId() == input {
		return key.GetId(), err
	}
	holder := "the owner " + text.SafeName(cmp.Or(key.GetOwner(), protocol.DefaultOwner))
	if key.GetUser() != "" {
		holder += ", user " + text.SafeName(key.GetUser())
	}
	a.Screen.Notef("%s is the key %s of %s", protocol.Quote(input), key.GetId(), holder)
	return key.GetId(), nil
}

// WarnOfKeysNamed warns if other keys have the id of a key as their name, because the user may mean those. It ignores
// failures, which must not prevent a revocation.
func WarnOfKeysNamed(ctx context.Context, a *app.App, c *admin.Client, id string, isRevocation bool) {
	named, _ := report.ListKeysNamed(ctx, c, id)
	if len(named) == 0 {
		return
	}
	warning := fmt.Sprintf("only the key with the id %s is changed, not those with that name; if you mean one of them, give its id, such as %s",
		protocol.Quote(id), report.JoinKeyIDs(named))
	if isRevocation && len(named) == 1 {
		warning += ". If you repeat this command, it revokes that key too"
	}
	a.Screen.Warn(warning)
}

// ResolveKeyName is FindKeyID for flags that also take the id of a key that does not exist, or that the caller may not
// see. It then returns input.
func ResolveKeyName(ctx context.Context, a *app.App, c *admin.Client, input string) (string, error) {
	id, err := FindKeyID(ctx, a, c, input)
	switch protocol.KindOf(err) {
	case protocol.NotFound, protocol.Unauthorized:
		return input, nil
	}
	return id, err
}
