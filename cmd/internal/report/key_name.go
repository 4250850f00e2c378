package report

import (
	"context"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxShownKeys bounds the keys that a message names.
const maxShownKeys = 5

// IDMarker begins the id of a key where a name is accepted too. No id has a colon.
const IDMarker = "id:"

// FindKey returns the only key that has input as its id or its name. If there is none, its error is NotFound. Its errors
// do not show an unknown input, which may be a secret.
func FindKey(ctx context.Context, c *admin.Client, input string) (*pb.KeyInfo, error) {
	if input == "" { // Keys without a name must not match.
		return nil, errNoKey()
	}
	id, isMarked := strings.CutPrefix(input, IDMarker)
	key, err := c.Key(ctx, id)
	if kind := protocol.KindOf(err); isMarked || err != nil && kind != protocol.NotFound && kind != protocol.InvalidArgument {
		return key, err
	}
	hasID := err == nil
	named, err := listKeysNamed(ctx, c, input)
	switch {
	case err != nil:
		return nil, err
	case hasID && len(named) > 0:
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s is the id of one key and the name of another, so nothing was done; "+
			"write %s for the first, or %s for the key with that name", id, IDMarker+id, joinKeyIDs(named))
	case hasID:
		return key, nil
	case len(named) == 0:
		return nil, errNoKey()
	case len(named) > 1:
		return nil, protocol.Errorf(protocol.InvalidArgument, "%d keys have this name, so nothing was done; give one id, such as %s. `ashlar key list` shows all",
			len(named), joinKeyIDs(named))
	}
	return named[0], nil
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

// joinKeyIDs names some of the keys as alternatives.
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
