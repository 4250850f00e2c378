package cmdutil

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxShownKeys bounds the keys that a message names.
const maxShownKeys = 5

// FindKeyID returns the id of the key that has this id or, failing that, of the only key with this name. It then says
// whose key that is, because users choose the names of their keys. If there is none, its error is NotFound. Its errors
// do not show input, which may be a secret.
func FindKeyID(ctx context.Context, a *app.App, c *admin.Client, input string) (string, error) {
	if input == "" { // Keys without a name must not match.
		return "", errNoKey()
	}
	_, err := c.Key(ctx, input)
	if kind := protocol.KindOf(err); kind != protocol.NotFound && kind != protocol.InvalidArgument {
		return input, err
	}
	named, err := listKeysNamed(ctx, c, input)
	switch {
	case err != nil:
		return "", err
	case len(named) == 0:
		return "", errNoKey()
	case len(named) > 1:
		return "", protocol.Errorf(protocol.InvalidArgument, "%d keys have this name, so nothing was done; give one id, such as %s. `ashlar key list` shows all",
			len(named), joinKeyIDs(named))
	}
	key := named[0]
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
	named, _ := listKeysNamed(ctx, c, id)
	if len(named) == 0 {
		return
	}
	warning := fmt.Sprintf("only the key with the id %s is changed, not those with that name; if you mean one of them, give its id, such as %s",
		protocol.Quote(id), joinKeyIDs(named))
	if isRevocation && len(named) == 1 {
		warning += ". If you repeat this command, it revokes that key too"
	}
	WarnUnlessEmpty(a, warning)
}

// listKeysNamed returns the keys that have name as their name, but not as their id. The form of a generated id is never a
// name, so that the id of a revoked key cannot lead to another key.
func listKeysNamed(ctx context.Context, c *admin.Client, name string) (named []*pb.KeyInfo, _ error) {
	if access.CheckID(name) == nil {
		return nil, nil
	}
	for k, err := range c.Keys(ctx) {
		if err != nil {
			return nil, err
		}
		if k.GetName() == name && k.GetId() != name {
			named = append(named, k)
		}
	}
	return named, nil
}

func joinKeyIDs(keys []*pb.KeyInfo) string {
	var ids []string
	for _, k := range keys[:min(len(keys), maxShownKeys)] {
		ids = append(ids, k.GetId())
	}
	return strings.Join(ids, " or ")
}

func errNoKey() error {
	return protocol.Errorf(protocol.NotFound, "no key has this id or name; `ashlar key list` shows them")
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
