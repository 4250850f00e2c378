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

// FindKey returns the key that has this id or, failing that, the only key with this name. If there is none, its error is
// NotFound. Its errors do not show input, which may be a secret.
func FindKey(ctx context.Context, c *admin.Client, input string) (*pb.KeyInfo, error) {
	if input == "" { // Keys without a name must not match.
		return nil, errNoKey()
	}
	key, err := c.Key(ctx, input)
	if kind := protocol.KindOf(err); kind != protocol.NotFound && kind != protocol.InvalidArgument {
		return key, err
	}
	named, err := ListKeysNamed(ctx, c, input)
	switch {
	case err != nil:
		return nil, err
	case len(named) == 0:
		return nil, errNoKey()
	case len(named) > 1:
		return nil, protocol.Errorf(protocol.InvalidArgument, "%d keys have this name, so nothing was done; give one id, such as %s. `ashlar key list` shows all",
			len(named), JoinKeyIDs(named))
	}
	return named[0], nil
}

// ListKeysNamed returns the keys that have name as their name, but not as their id. The form of a generated id is never a
// name, so that the id of a revoked key cannot lead to another key.
func ListKeysNamed(ctx context.Context, c *admin.Client, name string) (named []*pb.KeyInfo, _ error) {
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

// JoinKeyIDs names some of the keys as alternatives.
func JoinKeyIDs(keys []*pb.KeyInfo) string {
	var ids []string
	for _, k := range keys[:min(len(keys), maxShownKeys)] {
		ids = append(ids, k.GetId())
	}
	return strings.Join(ids, " or ")
}

func errNoKey() error {
	return protocol.Errorf(protocol.NotFound, "no key has this id or name; `ashlar key list` shows them")
}
