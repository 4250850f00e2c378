package apply

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol/pb"
)

// WarnOfEffects says what changes that were made mean together with the other settings of their buckets: that a bucket
// is public, that visitors are not served, or that expiry frees no space or exposes versions.
func WarnOfEffects(ctx context.Context, c *client.Client, changes []Change) (warnings []string) {
	for _, change := range changes {
		var found []string
		switch change.Setting {
		case "policy", "policy-file", "acl", "website", "block-public-access", "ownership":
			if change.Kind == "bucket" {
				found = report.WarnOfPublic(ctx, c, change.Name)
			}
		case "lifecycle", "versioning", "lock", "trash":
			found = ReadRuleWarnings(ctx, c, change.Name)
		}
		for _, warning := range found {
			if warning != "" && !slices.Contains(warnings, warning) {
				warnings = append(warnings, warning)
			}
		}
	}
	return warnings
}

// ReadRuleWarnings is WarnOfRules for the stored rules. It returns none if c cannot read them.
func ReadRuleWarnings(ctx context.Context, c *client.Client, bucket string) []string {
	b, err := c.Bucket(ctx, bucket)
	if err != nil || b.Lifecycle.IsZero() {
		return nil
	}
	rules, _ := c.Lifecycle(ctx, bucket)
	return WarnOfRules(b, rules)
}

// warnOfAbsentBuckets names the buckets of grants that neither the file nor the cluster has.
func (s *Setup) warnOfAbsentBuckets(ctx context.Context, p *Plan, c *client.Client, subject Change, grants []*pb.Grant) {
	undeclared := slices.DeleteFunc(slices.Clone(grants), func(g *pb.Grant) bool {
		return slices.ContainsFunc(s.buckets, func(b wantedBucket) bool { return b.name == g.GetBucket() })
	})
	for _, warning := range report.WarnOfAbsentBuckets(ctx, c, undeclared) {
		p.Warnings = append(p.Warnings, subject.Kind+" "+subject.Name+": "+warning)
	}
}
