package identities

import (
	"cmp"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The scopes of a limit. The name of a limit begins with its scope.
const (
	ScopeOwner = "owner"
	ScopeUser  = "user"
	ScopeKey   = "key"
)

// OwnerLimit names the limit of an owner. An empty owner is the default one.
func OwnerLimit(owner string) *pb.IdentityRef { return limitRef(owner, ScopeOwner) }

// UserLimit names the limit of a user. An empty owner is the default one.
func UserLimit(owner, user string) *pb.IdentityRef { return limitRef(owner, ScopeUser+"/"+user) }

// KeyLimit names the limit of an access key. It belongs to the default owner, so it stays if the key changes its owner.
func KeyLimit(id string) *pb.IdentityRef { return limitRef("", ScopeKey+"/"+id) }

func limitRef(owner, name string) *pb.IdentityRef {
	return &pb.IdentityRef{Kind: Limit, Owner: cmp.Or(owner, protocol.DefaultOwner), Name: name}
}

// SplitLimit splits the name of a limit into its scope, and the user's name or the key's id.
func SplitLimit(name string) (scope, subject string) {
	scope, subject, _ = strings.Cut(name, "/")
	return scope, subject
}

// LimitSubject returns the string by which gateways match a limit with the sender of a request.
func LimitSubject(limit *pb.IdentityRef) string {
	if scope, _ := SplitLimit(limit.GetName()); scope == ScopeKey {
		return limit.GetName()
	}
	return strings.ToLower(limit.GetName()) + "/" + limit.GetOwner()
}

// HasQuota reports whether l, which may be nil, limits bytes, objects or buckets.
func HasQuota(l *pb.Limit) bool {
	return l.GetQuotaBytes() > 0 || l.GetQuotaObjects() > 0 || l.GetQuotaBuckets() > 0
}

// HasRate reports whether l, which may be nil, limits requests or bytes per second.
func HasRate(l *pb.Limit) bool { return l.GetRequestsPerSecond() > 0 || l.GetBytesPerSecond() > 0 }

// QuotaShare returns the largest fraction that an owner uses of its quotas on bytes and objects, or 0 if it has neither.
// It ignores the quota on buckets, because an owner that has all its buckets can still write.
func QuotaShare(u *pb.OwnerUsage) (share float64) {
	if quota := u.GetLimit().GetQuotaBytes(); quota > 0 {
		share = float64(u.GetBytes()) / float64(quota)
	}
	if quota := u.GetLimit().GetQuotaObjects(); quota > 0 {
		share = max(share, float64(u.GetObjects())/float64(quota))
	}
	return share
}

func checkLimitName(name string) error {
	switch scope, subject := SplitLimit(name); {
	case name == ScopeOwner:
		return nil
	case scope == ScopeUser:
		return CheckName(User, subject)
	case scope == ScopeKey:
		return access.CheckAnyID(subject)
	}
	return protocol.Errorf(protocol.InvalidArgument, "the name of a limit must be owner, user/NAME or key/ID, not %.64q", name)
}

// IsAboveQuota reports whether an owner has more than one of its quotas allows.
func IsAboveQuota(u *pb.OwnerUsage) bool {
	buckets := u.GetLimit().GetQuotaBuckets()
	hasTooManyBuckets := buckets > 0 && u.GetBuckets() > buckets
	return QuotaShare(u) > 1 || hasTooManyBuckets
}
