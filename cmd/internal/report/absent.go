package report

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app/spell"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// absentTimeout is short, because a command works without the answer.
	absentTimeout = 2 * time.Second
	// maxComparedNames bounds the search for the bucket or the owner that was meant.
	maxComparedNames = 1000
)

// WarnOfAbsentBuckets names the buckets of grants that do not exist. c must have the rights of the person who reads the
// warnings, so that they reveal no bucket of another tenant.
func WarnOfAbsentBuckets(ctx context.Context, c *client.Client, grants []*pb.Grant) (warnings []string) {
	asked := map[string]bool{"": true, protocol.BackupBucket: true}
	for _, g := range grants {
		bucket := g.GetBucket()
		if asked[bucket] {
			continue
		}
		asked[bucket] = true
		if isAbsent, question := CheckAbsent(ctx, c, bucket); isAbsent {
			warnings = append(warnings, fmt.Sprintf("a permission names the bucket %s, which does not exist yet%s", bucket, question))
		}
	}
	return warnings
}

// CheckAbsent reports whether a bucket is known not to exist. If another one has a similar name, question suggests it, as
// the end of a sentence.
func CheckAbsent(ctx context.Context, c *client.Client, bucket string) (isAbsent bool, question string) {
	ctx, cancel := context.WithTimeout(ctx, absentTimeout)
	defer cancel()
	b, err := c.Bucket(ctx, bucket)
	if err != nil || b.State != client.BucketAbsent || bucket == protocol.GatewayBucket {
		return false, ""
	}
	var names []string
	for other, err := range c.ListBuckets(ctx) {
		if err != nil || len(names) == maxComparedNames {
			break
		}
		names = append(names, other.Name)
	}
	if near := spell.Nearest(bucket, names, nil); near != "" && near != bucket {
		return true, "; did you mean " + near + "?"
	}
	return true, ""
}

// WarnOfNewOwner warns if an owner has no buckets, users or keys yet, and its name is like that of another owner. Call it
// before the owner gets any. Only operators get the warning.
func WarnOfNewOwner(ctx context.Context, c *admin.Client, owner string) []string {
	if owner == "" || owner == protocol.DefaultOwner {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, absentTimeout)
	defer cancel()
	if unknown, _ := c.FindUnknownOwners(ctx, []string{owner}); len(unknown) == 0 {
		return nil
	}
	owners := slices.Concat([]string{protocol.DefaultOwner},
		listOwners(c.OwnerUsage(ctx, "")),
		listOwners(c.Identities(ctx, &pb.IdentityListRequest{Kind: identities.User, AllOwners: true})))
	near := spell.Nearest(owner, owners, nil)
	if near == "" || slices.Contains(owners, owner) {
		return nil
	}
	return []string{fmt.Sprintf("the owner %s is new, and a tenant of its own; did you mean %s?", text.SafeName(owner), text.SafeName(near))}
}

func listOwners[T interface{ GetOwner() string }](rows iter.Seq2[T, error]) (owners []string) {
	for row, err := range rows {
		if err != nil || len(owners) == maxComparedNames {
			break
		}
		owners = append(owners, row.GetOwner())
	}
	return owners
}
