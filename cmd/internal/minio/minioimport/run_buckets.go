package minioimport

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// refuseOtherBuckets fails if a wildcard in an imported policy would give a user access to one of the tenant's buckets
// that was not itself imported.
func (r *run) refuseOtherBuckets(ctx context.Context) error {
	if r.AcceptWiderAccess {
		return nil
	}
	users := r.findWildcards()
	if len(users) == 0 {
		return nil
	}
	for b, err := range r.Client.ListBuckets(ctx) {
		if err != nil {
			return err
		}
		var user *item
		for i := 0; user == nil && i <= len(b.Name); i++ {
			user = users[b.Name[:i]]
		}
		if user == nil || cmp.Or(b.Owner, protocol.DefaultOwner) != r.result.Owner {
			continue
		}
		cursors, err := r.Client.Cursors(ctx, b.Name)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(cursors, func(c client.Cursor) bool { return strings.HasPrefix(c.Name, protocol.ImportCursor) }) {
			return protocol.Errorf(protocol.PreconditionFailed,
				"a wildcard in the policies of the user %s may cover the bucket %s, which is not from an import; nothing was changed; import with an operator's key of a new owner, or add --accept-wider-access",
				quote(user.name), b.Name)
		}
	}
	return nil
}

// findWildcards maps each bucket name prefix that precedes a wildcard in an Allow to one user with that Allow. It skips
// the users to whom the run gives nothing new.
func (r *run) findWildcards() map[string]*item {
	users := map[string]*item{}
	for _, x := range r.plan.users {
		if x.failed || !r.changes(x) {
			continue
		}
		for _, t := range policiesOf(x) {
			for _, place := range t.AllowedResources(x.want.Name) {
				if i := strings.IndexAny(place, "*?/"); i >= 0 && place[i] != '/' {
					users[place[:i]] = x
				}
			}
		}
	}
	return users
}

// changes reports whether the run creates or replaces x or one of its keys, or replaces something that it has rights from.
func (r *run) changes(x *item) bool {
	return x.replaces || x.policy == nil && r.identities[nameOf(x.want)] == nil || slices.ContainsFunc(x.needs, r.changes) ||
		slices.ContainsFunc(x.keys, func(k *key) bool { return !k.isHere && !k.failed })
}
