// Package gains finds the keys, users and roles that would get access to a cluster's own buckets by arriving there.
//
// Rights name buckets and owners, and every cluster has the default owner. So a key for all buckets means other buckets
// in another cluster. A promotion, the restore of an export and the import from MinIO ask this package first.
package gains

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Arrival is a key or an identity that a cluster is about to get.
type Arrival struct {
	// ID identifies it in the result of Find.
	ID string
	// Before is nil if the cluster does not have it yet.
	Before, After *access.Principal
	// OnlyWildcards trusts that a bucket which its rights name is the one that they mean.
	OnlyWildcards bool
}

// Find returns, for the id of each arrival that gains access, one bucket where it does. isOfSource tells the buckets that
// have come from the same place. It sends one request for each other bucket.
func Find(ctx context.Context, c *client.Client, arrivals []Arrival, isOfSource func(bucket string) (bool, error)) (map[string]string, error) {
	gained := map[string]string{}
	if len(arrivals) == 0 {
		return gained, nil
	}
	ranges := make([][]access.BucketRange, len(arrivals))
	for i, one := range arrivals {
		ranges[i] = slices.DeleteFunc(one.After.VisibleRanges(), func(r access.BucketRange) bool { return one.OnlyWildcards && !r.IsPrefix })
	}
	for b, err := range c.ListBuckets(ctx) {
		if err != nil {
			return nil, err
		}
		if b.Name == protocol.GatewayBucket || b.Name == protocol.BackupBucket {
			continue
		}
		hasArrived, err := isOfSource(cmp.Or(b.Shows.Bucket, b.Name))
		if err != nil {
			return nil, err
		} else if hasArrived {
			continue
		}
		rules, err := readRules(ctx, c, b)
		if err != nil {
			return nil, err
		}
		for i, one := range arrivals {
			isInRange := slices.ContainsFunc(ranges[i], func(r access.BucketRange) bool { return r.Contains(b.Name) })
			mayGain := isInRange || rules.Policy.Admits(one.After)
			if mayGain && gained[one.ID] == "" && access.Gains(one.Before, one.After, b.Name, rules) {
				gained[one.ID] = b.Name
			}
		}
	}
	return gained, nil
}

// readRules returns only the owner of a bucket whose settings c may not read.
func readRules(ctx context.Context, c *client.Client, listed client.Bucket) (*access.Bucket, error) {
	const kindPolicy, kindACL = pb.SettingKind_SETTING_KIND_POLICY, pb.SettingKind_SETTING_KIND_ACL
	rules := &access.Bucket{Owner: cmp.Or(listed.Owner, protocol.DefaultOwner)}
	b, err := c.Bucket(ctx, listed.Name, client.WithSettings(kindPolicy, kindACL))
	if errors.Is(err, client.ErrUnauthorized) {
		return rules, nil
	} else if err != nil {
		return nil, err
	}
	if policy, found := b.Setting(kindPolicy); found {
		rules.Policy, _ = access.ParseBucketPolicy(policy.Value, listed.Name) // One that cannot be read allows nothing.
	}
	var acl pb.ACL
	stored, _ := b.Setting(kindACL)
	err = acl.UnmarshalVT(stored.Value)
	for _, e := range acl.GetEntries() {
		rules.ACL = append(rules.ACL, access.ACLEntry{Grantee: e.GetGrantee(), Permission: e.GetPermission()})
	}
	return rules, err
}
