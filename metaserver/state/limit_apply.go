package state

import (
	"math"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The quota and the rate limits of an owner, a user or a key are stored as an identity of the kind Limit. So the audit
// log, a second site and exports treat them like users and roles. A limit names its subject, which need not exist.

// levelOfIdentity returns the feature level that a command about the identity with this id needs.
func levelOfIdentity(id string) uint32 {
	if identities.KindOfID(id) == identities.Limit {
		return 5
	}
	return 4
}

func validateLimit(x *pb.Identity) error {
	if x.Kind != identities.Limit {
		return nil
	}
	l := x.Limit
	largest := max(l.GetQuotaBytes(), l.GetQuotaObjects(), l.GetQuotaBuckets(), l.GetRequestsPerSecond(), l.GetBytesPerSecond())
	switch scope, _ := identities.SplitLimit(x.Name); {
	case largest == 0:
		return invalidIdentity("the %s must have a quota or a rate limit; delete it to lift all of them", identities.Title(x))
	case largest > math.MaxInt64:
		return invalidIdentity("a quota or a rate limit must be at most %d, not %d", uint64(math.MaxInt64), largest)
	case scope != identities.ScopeOwner && identities.HasQuota(l):
		return invalidIdentity("only an owner or a bucket can have a quota, not a %s", scope)
	case scope == identities.ScopeKey && x.Owner != protocol.DefaultOwner:
		return invalidIdentity("the limit of a key must have the owner %s, not %s", protocol.DefaultOwner, protocol.Quote(x.Owner))
	}
	return nil
}

func knownLimitFields(l *pb.Limit) *pb.Limit {
	return &pb.Limit{
		QuotaBytes: l.QuotaBytes, QuotaObjects: l.QuotaObjects, QuotaBuckets: l.QuotaBuckets,
		RequestsPerSecond: l.RequestsPerSecond, BytesPerSecond: l.BytesPerSecond,
	}
}

// guardLimit refuses a limit that the cluster could not keep. old is nil for a new one.
func (a *applier) guardLimit(old, next *pb.Identity) error {
	switch {
	case next.Limit != nil && old == nil && a.cluster.Limits >= protocol.MaxLimits:
		return protocol.Errorf(protocol.LimitExceeded,
			"%d owners, users and keys have a limit, which is the maximum; remove some with `ashlar limit rm`", a.cluster.Limits)
	case identities.HasQuota(next.Limit) && !a.cluster.OwnersCounted:
		return protocol.Errorf(protocol.Busy, "the usage of owners is not counted yet, so a quota could not be exact; send the request again")
	}
	return nil
}

// findLimit returns a limit. Its Identity is nil if there is none.
func (a *applier) findLimit(ref *pb.IdentityRef) Identity {
	x, err := findIndexed(a, keyByName(ref.Kind, ref.Owner, ref.Name))
	a.noteError(err)
	return x
}

// countLimit updates the cluster's row when an identity is replaced. Either argument may be nil.
func (a *applier) countLimit(old, next *pb.Identity) {
	if had, has := old.GetLimit() != nil, next.GetLimit() != nil; had || has {
		a.cluster.Limits += uint32(numberOf(has) - numberOf(had))
		a.cluster.LimitsChanged = VersionToPB(a.version())
	}
}

// renameLimit moves the limit of a renamed user to its new name, unless that name has a limit.
func (a *applier) renameLimit(old, next *pb.Identity) {
	if a.cluster.Limits == 0 || old.GetKind() != identities.User || old.Name == next.Name {
		return
	}
	limit, target := a.findLimit(identities.UserLimit(old.Owner, old.Name)), identities.UserLimit(next.Owner, next.Name)
	if limit.Identity != nil && a.findLimit(target).Identity == nil {
		renamed := proto.CloneOf(limit.Identity)
		renamed.Name = target.Name
		a.commitIdentity(limit, Identity{Identity: renamed})
	}
}

// endLimit deletes the limit of a deleted user, so that the next user of that name does not get it. It leaves no
// tombstone, which would keep a promotion from bringing that next user's own limit. The row estimate suffices, because it
// allows for replacing the user's rows.
func (a *applier) endLimit(deleted *pb.Identity) {
	if a.level() < 11 || a.cluster.Limits == 0 || deleted.Kind != identities.User {
		return
	}
	if limit := a.findLimit(identities.UserLimit(deleted.Owner, deleted.Name)); limit.Identity != nil {
		a.deleteIdentityRow(limit.Identity)
	}
}

// describeLimitChange lists the values that differ, for the audit log.
func describeLimitChange(old, next *pb.Limit) (changed []string) {
	add := func(name string, of func(*pb.Limit) uint64) {
		if of(old) != of(next) {
			changed = append(changed, describeLimitValue(name, of(next)))
		}
	}
	add("quota", (*pb.Limit).GetQuotaBytes)
	add("quota-objects", (*pb.Limit).GetQuotaObjects)
	add("quota-buckets", (*pb.Limit).GetQuotaBuckets)
	add("requests", (*pb.Limit).GetRequestsPerSecond)
	add("bandwidth", (*pb.Limit).GetBytesPerSecond)
	return changed
}

func describeLimitValue(name string, value uint64) string {
	if value == 0 {
		return name + " off"
	}
	return name + " " + strconv.FormatUint(value, 10)
}
