package minioimport

import (
	"context"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/gains"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// refuseOtherBuckets fails if a wildcard in an imported policy would give a user access to one of the tenant's buckets
// that was not itself imported.
func (r *run) refuseOtherBuckets(ctx context.Context) error {
	if r.AcceptWiderAccess {
		return nil
	}
	arrivals := r.listArrivals()
	gained, err := gains.Find(ctx, r.Client, arrivals, func(bucket string) (bool, error) {
		cursors, err := r.Client.Cursors(ctx, bucket)
		return slices.ContainsFunc(cursors, func(c client.Cursor) bool { return strings.HasPrefix(c.Name, protocol.ImportCursor) }), err
	})
	for _, user := range arrivals {
		if bucket := gained[user.ID]; bucket != "" {
			return protocol.Errorf(protocol.PreconditionFailed,
				"a wildcard in the policies of the user %s may cover the bucket %s, which is not from an import; nothing was changed; import with an operator's key of a new owner, or add --accept-wider-access",
				quote(user.ID), bucket)
		}
	}
	return err
}

// listArrivals returns the users to whom the run gives something new. What the policies of buckets give to their names was
// written for them, and so is no gain.
func (r *run) listArrivals() (arrivals []gains.Arrival) {
	for _, x := range r.plan.users {
		if x.failed || !r.changes(x) {
			continue
		}
		var rights access.Rights
		for _, t := range policiesOf(x) {
			rights.Policies = append(rights.Policies, access.NamedPolicy{Policy: t.Policy})
		}
		named := &access.Principal{Owner: r.result.Owner, Actor: &access.Actor{User: x.want.Name}}
		after := &access.Principal{Owner: r.result.Owner, Actor: &access.Actor{User: x.want.Name, Rights: []access.Rights{rights}}}
		if slices.ContainsFunc(after.VisibleRanges(), func(r access.BucketRange) bool { return r.IsPrefix }) {
			arrivals = append(arrivals, gains.Arrival{ID: x.name, Before: named, After: after, OnlyWildcards: true})
		}
	}
	return arrivals
}

// changes reports whether the run creates or replaces x or one of its keys, or replaces something that it has rights from.
func (r *run) changes(x *item) bool {
	return x.replaces || x.policy == nil && r.identities[nameOf(x.want)] == nil || slices.ContainsFunc(x.needs, r.changes) ||
		slices.ContainsFunc(x.keys, func(k *key) bool { return !k.isHere && !k.failed })
}
