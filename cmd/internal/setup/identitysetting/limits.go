package identitysetting

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app/bandwidth"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Limits is the kind of quotas and rate limits. It is not in All, because its commands and pages are its own.
var Limits = &Kind{Kind: identities.Limit, Plural: "limits"}

// LimitField is one value of a limit.
type LimitField struct {
	// Name is that of the flag, and of the field in a setup file. Label names the value in a form.
	Name, Label, Help string
	// IsQuota is set for the values that only an owner can have.
	IsQuota bool
	// In returns the place of the value in a limit, which must not be nil.
	In     func(*pb.Limit) *uint64
	isSize bool
}

// LimitFields lists the values of a limit.
var LimitFields = []*LimitField{
	{
		Name: "quota", Label: "size quota", Help: "total size of the owner's buckets, as in 500GiB, or off", IsQuota: true, isSize: true,
		In: func(l *pb.Limit) *uint64 { return &l.QuotaBytes },
	},
	{
		Name: "quota-objects", Label: "object quota", Help: "total number of objects in the owner's buckets, or off", IsQuota: true,
		In: func(l *pb.Limit) *uint64 { return &l.QuotaObjects },
	},
	{
		Name: "quota-buckets", Label: "bucket quota", Help: "number of buckets that the owner may have, or off", IsQuota: true,
		In: func(l *pb.Limit) *uint64 { return &l.QuotaBuckets },
	},
	{
		Name: "requests", Label: "requests per second", Help: "number of requests per second at each gateway, or off",
		In: func(l *pb.Limit) *uint64 { return &l.RequestsPerSecond },
	},
	{
		Name: "bandwidth", Label: "bytes per second", Help: "size that each gateway transfers per second, as in 50MiB or 400Mbit, or off", isSize: true,
		In: func(l *pb.Limit) *uint64 { return &l.BytesPerSecond },
	},
}

// LimitFieldsOf returns the values that the limit of an owner, a user or a key can have.
func LimitFieldsOf(scope string) []*LimitField {
	return slices.DeleteFunc(slices.Clone(LimitFields), func(f *LimitField) bool { return f.IsQuota && scope != identities.ScopeOwner })
}

// LimitValues has new values for some fields of a limit.
type LimitValues map[*LimitField]uint64

// Edit puts the values into l, and keeps its others.
func (values LimitValues) Edit(l *pb.Limit) {
	for f, n := range values {
		*f.In(l) = n
	}
}

// Parse reads a value, or off, which is 0. A rate may end in /s. The error continues the sentence "NAME must be".
func (f *LimitField) Parse(text string) (uint64, error) {
	if f.isBandwidth() && !strings.EqualFold(text, "off") {
		n, ok := bandwidth.Parse(text)
		if !ok {
			return 0, fmt.Errorf("a size above 0 with a unit, as in 50MiB or 400Mbit, or off; not %s", protocol.Quote(text))
		}
		return uint64(n), nil
	}
	if !f.IsQuota {
		text = strings.TrimSuffix(text, "/s")
	}
	parse := bucketsetting.ParseObjectQuota
	if f.isSize {
		parse = bucketsetting.ParseQuota
	}
	n, err := parse(text)
	return uint64(n), err
}

func (f *LimitField) isBandwidth() bool { return f.isSize && !f.IsQuota }

// CheckUnit refuses a value that Parse accepts, but whose unit is ambiguous.
func (f *LimitField) CheckUnit(text string) error {
	if f.isBandwidth() {
		return bandwidth.CheckUnit(text)
	}
	return nil
}

// RefuseAbsent refuses a first limit for an owner or a user that does not exist, and whose name may be mistyped.
func RefuseAbsent(ctx context.Context, c *admin.Client, ref *pb.IdentityRef) error {
	scope, _ := identities.SplitLimit(ref.GetName())
	if _, err := c.Identity(ctx, ref); scope == identities.ScopeKey || protocol.KindOf(err) != protocol.NotFound {
		return nil
	}
	if _, exists, err := FindLimited(ctx, c, ref); err != nil || exists {
		return err
	}
	return protocol.Errorf(protocol.NotFound,
		"there is no such %s; check the spelling, or create it first. An owner begins with its first bucket, key or user", scope)
}

// Text returns a text that Parse reads as exactly n.
func (f *LimitField) Text(n uint64) string {
	if f.isSize {
		return report.QuotaText(int64(n))
	}
	return bucketsetting.ObjectQuotaText(int64(n))
}

// RateLimitNote tells the operator who sets a rate limit where it applies.
func RateLimitNote(limit *pb.IdentityRef) string {
	note := "Each S3 gateway and console applies this rate limit by itself. It does not apply to the ashlar command and the SDK, which bypass gateways." +
		" Also exempt are console pages other than transfers, AssumeRoleWithWebIdentity, and the STS, IAM and mc admin calls of operators." +
		" A server-side copy counts as one request, and its bytes count only if the gateway must read them."
	if limit.GetName() == identities.ScopeOwner {
		note += " Anonymous requests to the owner's buckets get a separate allowance of the same size."
	}
	return note
}

// FindLimited reports whether the owner, user or key that a limit names exists. It also returns the usage of an owner.
// Call it before the limit is set, because a limit makes its owner known.
func FindLimited(ctx context.Context, c *admin.Client, ref *pb.IdentityRef) (usage *pb.OwnerUsage, exists bool, err error) {
	switch scope, name := identities.SplitLimit(ref.GetName()); scope {
	case identities.ScopeKey:
		_, err = c.Key(ctx, name)
	case identities.ScopeUser:
		_, err = Users.Find(ctx, c, ref.GetOwner(), name)
	default:
		usage = &pb.OwnerUsage{}
		for usage, err = range c.OwnerUsage(ctx, ref.GetOwner()) {
			if err != nil || usage.GetBuckets() > 0 {
				return usage, true, err
			}
		}
		unknown, err := c.FindUnknownOwners(ctx, []string{ref.GetOwner()})
		return usage, len(unknown) == 0 || ref.GetOwner() == protocol.DefaultOwner, err
	}
	if protocol.KindOf(err) == protocol.NotFound {
		return nil, false, nil
	}
	return nil, true, err
}
