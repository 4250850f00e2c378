package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// scanLimits calls fn for each limit. There are at most protocol.MaxLimits.
func (a *applier) scanLimits(fn func(*pb.Identity)) {
	prefix := keyInIndex('n', string([]byte{byte(identities.Limit)}))
	a.noteError(a.Scan(prefix, prefixEnd(prefix), func(_, id []byte) bool {
		x, err := IdentityByID(a, string(id))
		if a.noteError(err); err == nil {
			fn(x.Identity)
		}
		return a.err == nil
	}))
}

// RateLimits returns all rate limits, unless the caller knows them or newer ones.
func RateLimits(r Reader, q *pb.RateLimitsRequest) (*pb.RateLimitsAnswer, error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	// A recovery may have undone changes that the caller knows, so a new generation counts as a change.
	changed := VersionFromPB(cluster.LimitsChanged).Max(VersionFromPB(cluster.First))
	if !VersionFromPB(q.Known).Less(changed) {
		return &pb.RateLimitsAnswer{Changed: q.Known, Unchanged: true}, nil
	}
	a, ans := readingApplier(r, cluster), &pb.RateLimitsAnswer{Changed: VersionToPB(changed)}
	a.scanLimits(func(x *pb.Identity) {
		if l := x.Limit; identities.HasRate(l) {
			ans.Limits = append(ans.Limits, &pb.RateLimit{
				Subject: identities.LimitSubject(identities.Ref(x)), RequestsPerSecond: l.RequestsPerSecond, BytesPerSecond: l.BytesPerSecond,
			})
		}
	})
	return ans, a.err
}

// ListOwnerUsage returns one page of the owners that have usage or a limit. In a cluster that has never had an owner's
// quota, it reads the usage of every bucket.
func ListOwnerUsage(r Reader, q *pb.OwnerUsageRequest) (*pb.OwnerUsageAnswer, error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	a, ans := readingApplier(r, cluster), &pb.OwnerUsageAnswer{Counting: IsCountingUsage(cluster)}
	if err := a.guardLevel(5); err != nil {
		return nil, err
	}
	// ans.Owners keeps the first owners by name, and one more than a page to show that more follow.
	add := func(owner string, u ownerUsage, limit *pb.Limit) {
		if owner <= q.After || q.Owner != "" && owner != q.Owner || u == (ownerUsage{}) && limit == nil {
			return
		}
		at, found := slices.BinarySearchFunc(ans.Owners, owner, func(x *pb.OwnerUsage, owner string) int { return cmp.Compare(x.Owner, owner) })
		if !found {
			ans.Owners = slices.Insert(ans.Owners, at, &pb.OwnerUsage{Owner: owner})
		}
		x := ans.Owners[at]
		x.Bytes, x.Objects, x.Buckets, x.Limit = x.Bytes+u.bytes, x.Objects+u.objects, x.Buckets+u.buckets, cmp.Or(limit, x.Limit)
		ans.Owners = ans.Owners[:min(len(ans.Owners), protocol.MaxListPage+1)]
	}
	switch {
	case !cluster.OwnersCounted:
		a.scanCharges(func(c bucketCharge) { add(c.owner, c.ownerUsage, nil) })
	case q.Owner != "":
		add(q.Owner, a.loadOwnerUsage(q.Owner), nil)
	default:
		a.noteError(scanRowsBetween(r, keyOwnerUsage(q.After), prefixEnd(keyOwnerUsage("")), func(key []byte, row *record.OwnerUsage) bool {
			add(string(key[1:]), ownerUsageFromRow(row), nil)
			return len(ans.Owners) <= protocol.MaxListPage
		}))
	}
	if q.Owner != "" {
		add(q.Owner, ownerUsage{}, a.findLimit(identities.OwnerLimit(q.Owner)).GetLimit())
		return ans, a.err
	}
	a.scanLimits(func(x *pb.Identity) {
		if x.Name == identities.ScopeOwner {
			add(x.Owner, ownerUsage{}, x.Limit)
		}
	})
	if len(ans.Owners) > protocol.MaxListPage {
		ans.Owners, ans.Next = ans.Owners[:protocol.MaxListPage], ans.Owners[protocol.MaxListPage-1].Owner
	}
	return ans, a.err
}

// OwnersWithQuota returns the usage of all owners that have a quota, the fullest first.
func OwnersWithQuota(r Reader) (owners []*pb.OwnerUsage, err error) {
	cluster, err := ClusterRow(r)
	if err != nil || !cluster.OwnersCounted {
		return nil, err
	}
	a := readingApplier(r, cluster)
	a.scanLimits(func(x *pb.Identity) {
		if identities.HasQuota(x.Limit) {
			u := a.loadOwnerUsage(x.Owner)
			owners = append(owners, &pb.OwnerUsage{Owner: x.Owner, Bytes: u.bytes, Objects: u.objects, Buckets: u.buckets, Limit: x.Limit})
		}
	})
	slices.SortStableFunc(owners, func(x, y *pb.OwnerUsage) int { return cmp.Compare(identities.QuotaShare(y), identities.QuotaShare(x)) })
	return owners, a.err
}
