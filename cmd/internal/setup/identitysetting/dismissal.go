package identitysetting

import (
	"context"
	"fmt"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// WarnOfDeletion says what the deletion of x will not end.
func WarnOfDeletion(x *pb.Identity) []string {
	if x.GetAccount() == nil {
		return nil
	}
	provider := x.Account.GetProvider()
	return []string{fmt.Sprintf("while the provider %s admits this person, they can sign in and assume roles again; remove them there too", provider)}
}

// WarnOfUnknownMakers explains the count that [admin.Client.KeysMadeBy] returns.
func WarnOfUnknownMakers(count int) []string {
	if count == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the user may have made other keys: the maker of %d is not recorded, because they are old or come from another cluster; check `ashlar key list`", count)}
}

// RevokeKeys revokes keys, and returns those that are still valid. It keeps the key with the id inUse, without which the
// caller could not go on.
func RevokeKeys(ctx context.Context, c *admin.Client, keys []*pb.KeyInfo, inUse string) (left []*pb.KeyInfo, err error) {
	for i, key := range keys {
		if key.GetId() == inUse {
			left = append(left, key)
		} else if err := c.RevokeKey(ctx, key.GetId()); err != nil && protocol.KindOf(err) != protocol.NotFound {
			return append(left, keys[i:]...), err
		}
	}
	if len(left) > 0 {
		err = protocol.Errorf(protocol.PreconditionFailed, "the key %s is still valid, because you are using it; the others are revoked. Rotate or revoke it", inUse)
	}
	return left, err
}

// ListKnownKeys returns the keys that a user has made for others, and with withOwn the user's own valid keys. The count
// is that of WarnOfUnknownMakers.
func ListKnownKeys(ctx context.Context, c *admin.Client, user *pb.Identity, withOwn bool) ([]*pb.KeyInfo, int, error) {
	keys, unknown, err := c.KeysMadeBy(ctx, user.GetId())
	if err != nil || !withOwn {
		return keys, unknown, err
	}
	for key, err := range c.UserKeys(ctx, user.GetOwner(), user.GetName()) {
		if err != nil {
			return nil, 0, err
		}
		if !key.GetEnded() {
			keys = append(keys, key)
		}
	}
	return keys, unknown, nil
}
