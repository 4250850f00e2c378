package keys

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// FindPrincipal returns a matching principal, or nil. It searches those whose own permissions can apply to an owner's
// buckets: the owner's users with their keys, its roles, and all keys without a user. Disabled principals count,
// because they may be enabled again.
func (v *Verbs) FindPrincipal(
	ctx context.Context, r state.Reader, cluster *record.Cluster, owner string, matches func(*access.Principal) bool,
) (*access.Principal, error) {
	for _, kind := range []pb.IdentityKind{identities.User, identities.Role} {
		for q, more := (&pb.IdentityListRequest{Kind: kind, Owner: owner}), true; more; more = q.After != nil {
			page, err := state.ListIdentities(r, q)
			if err != nil {
				return nil, err
			}
			for _, x := range page.Identities {
				h, err := v.resolveIdentity(r, cluster, state.Identity{Identity: x}, false)
				if err = cmp.Or(err, ctx.Err()); err != nil {
					return nil, err
				}
				if p := h.Principal(); matches(&p) {
					return &p, nil
				}
			}
			q.After = page.Next
		}
	}
	return v.findMatchingKey(ctx, r, cluster, owner, matches)
}

func (v *Verbs) findMatchingKey(
	ctx context.Context, r state.Reader, cluster *record.Cluster, owner string, matches func(*access.Principal) bool,
) (*access.Principal, error) {
	now := state.KeyTimes{UnixMs: v.cfg.Now().UnixMilli(), ElapsedMs: int64(cluster.GetElapsedMs())}
	counts := func(k state.ClientKey) bool {
		return !k.HasEnded(now) && (k.UserId == "" || k.Owner == storedOwner(owner))
	}
	for after, more := "", true; more; {
		page, hasNext, err := state.ListKeysIf(r, after, protocol.MaxListPage, counts)
		if more = hasNext; err != nil {
			return nil, err
		}
		for _, k := range page {
			h := v.HolderOf(k, state.PresentVersion(cluster))
			if after = k.ID; k.UserId != "" {
				var user state.Identity
				if user, err = state.IdentityByID(r, k.UserId); err == nil {
					h, err = v.resolveKeyOf(r, cluster, user, k)
				}
			}
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return nil, err
			}
			if p := h.Principal(); matches(&p) {
				return &p, nil
			}
		}
	}
	return nil, nil
}
