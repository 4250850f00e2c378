package cmdutil

import (
	"context"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol"
)

// FindKeyID returns the id of the key that has this id or, failing that, of the only key with this name. If there is
// none, its error is NotFound. Its errors do not show input, which may be a secret.
func FindKeyID(ctx context.Context, c *admin.Client, input string) (string, error) {
	if input == "" { // Keys without a name must not match.
		return "", errNoKey()
	}
	_, err := c.Key(ctx, input)
	if kind := protocol.KindOf(err); kind != protocol.NotFound && kind != protocol.InvalidArgument {
		return input, err
	}
	var named []string
	for k, err := range c.Keys(ctx) {
		if err != nil {
			return "", err
		}
		if k.GetName() == input {
			named = append(named, k.GetId())
		}
	}
	const mostShown = 5
	switch len(named) {
	case 0:
		return "", errNoKey()
	case 1:
		return named[0], nil
	}
	return "", protocol.Errorf(protocol.InvalidArgument, "%d keys have this name, so nothing was done; give one id, such as %s. `ashlar key list` shows all",
		len(named), strings.Join(named[:min(len(named), mostShown)], " or "))
}

func errNoKey() error {
	return protocol.Errorf(protocol.NotFound, "no key has this id or name; `ashlar key list` shows them")
}

// ResolveKeyName is FindKeyID for flags that also take the id of a key that does not exist, or that the caller may not
// see. It then returns input.
func ResolveKeyName(ctx context.Context, c *admin.Client, input string) (string, error) {
	id, err := FindKeyID(ctx, c, input)
	switch protocol.KindOf(err) {
	case protocol.NotFound, protocol.Unauthorized, protocol.Unsupported:
		return input, nil
	}
	return id, err
}
