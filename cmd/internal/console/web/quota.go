package web

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// OwnerQuota is the quota of the signed-in key's owner.
type OwnerQuota struct {
	// Limit is nil if no quota is known.
	Limit *pb.Limit
	// Usage is nil without the grant identity, because it includes buckets that the key may not see.
	Usage *pb.OwnerUsage
	// Error says why Limit or Usage could not be read.
	Error string
}

// ReadOwnerQuota reads the usage with the key's rights, but the quota with the console's own. The size of a quota is no
// secret from the owner's keys: the error of a refused write states it too.
func (r *Request) ReadOwnerQuota() (q OwnerQuota) {
	ctx, cancel := context.WithTimeout(r.DirectContext(), r.Timeout())
	defer cancel()
	if holder := r.signIn.holder.Load(); holder != nil {
		stored, err := admin.New(r.server.cfg.Client).Identity(ctx, identities.OwnerLimit(holder.GetOwner()))
		if q.note(stored.GetLimit(), err); q.Limit == nil && protocol.KindOf(err) != protocol.Unauthorized {
			return q // In a cluster without quotas, the usage would take a scan of all buckets.
		}
	}
	for usage, err := range r.Admin.OwnerUsage(ctx, "") {
		q.Usage = usage
		q.note(usage.GetLimit(), err)
	}
	return q
}

// note ignores refusals, and the absence of a limit.
func (q *OwnerQuota) note(limit *pb.Limit, err error) {
	expected := []protocol.Kind{protocol.NotFound, protocol.Unauthorized}
	if identities.HasQuota(limit) {
		q.Limit = limit
	} else if err != nil && !slices.Contains(expected, protocol.KindOf(err)) {
		q.Error = DescribeError(err)
	}
}
