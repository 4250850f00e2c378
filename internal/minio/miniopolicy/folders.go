package miniopolicy

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol/access"
)

// limitSnapshots removes s3:DeleteSnapshot from an Allow, unless its resources cover all objects of the buckets
// concerned. A snapshot covers a whole bucket, including objects outside the prefix that the user may access.
func (t *translator) limitSnapshots(p part, places []string) part {
	isPartial := t.source.NotResource != nil ||
		slices.ContainsFunc(p.places, func(bucket string) bool { return !isCovered(bucket+"/*", places) })
	for _, keys := range t.source.Condition {
		for key := range keys {
			isPartial = isPartial || strings.HasPrefix(strings.ToLower(key), "s3:")
		}
	}
	if isPartial && !t.denies() {
		p.actions = slices.DeleteFunc(slices.Clone(p.actions), func(a access.Action) bool { return a == access.DeleteSnapshot })
	}
	return p
}
