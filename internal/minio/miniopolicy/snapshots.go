package miniopolicy

import (
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol/access"
)

// keepDenyOfDeletes extends a Deny of deleting objects to the snapshots of their buckets, which may have the only copy
// of an object. t.statements[first:] is the translation of the source statement so far.
func (t *translator) keepDenyOfDeletes(first int) {
	if !t.denies() || !t.names("DeleteObject") && !t.names("DeleteObjectVersion") {
		return
	}
	for _, s := range t.statements[first:] {
		if policy, err := parseHere(render(s)); err != nil || !policy.MayDeny(&access.Principal{}, access.DeleteObjectVersion) {
			continue
		}
		more := denyOfSnapshots(s)
		if more.Resource == nil && more.NotResource == nil {
			continue
		}
		had, errHad := parseHere(render(t.statements[first:]...))
		added, errAdded := parseHere(render(more))
		// The new Deny is redundant if it permits everything that the existing statements permit.
		if errHad != nil || errAdded != nil || !rightsOf(added).Includes(rightsOf(had)) {
			t.statements = append(t.statements, more)
		}
	}
}

func rightsOf(p *access.Policy) access.Rights {
	return access.Rights{Policies: []access.NamedPolicy{{Policy: p}}}
}

// denyOfSnapshots returns a Deny for all buckets in which s may match an object. It keeps the conditions on the caller.
func denyOfSnapshots(s statement) statement {
	out := statement{Sid: s.Sid, Effect: deny, Action: texts{access.DeleteSnapshot.String()}, Condition: map[string]map[string]texts{}}
	for operator, keys := range s.Condition {
		keys = maps.Clone(keys)
		if maps.DeleteFunc(keys, func(key string, _ texts) bool { return strings.HasPrefix(key, "s3:") }); len(keys) > 0 {
			out.Condition[operator] = keys
		}
	}
	for _, resource := range s.Resource {
		bucket, _, hasName := strings.Cut(resource, "/")
		if i := strings.IndexAny(bucket, "*?"); i >= 0 { // a wildcard can match the slash
			out.Resource = append(out.Resource, bucket[:i]+"*")
		} else if hasName {
			out.Resource = append(out.Resource, bucket)
		}
	}
	for _, resource := range s.NotResource {
		if bucket := strings.TrimSuffix(resource, "/*"); strings.HasSuffix(resource, "*") && !strings.Contains(bucket, "/") {
			out.NotResource = append(out.NotResource, bucket)
		}
	}
	if slices.Sort(out.Resource); s.NotResource != nil && out.NotResource == nil {
		out.Resource = texts{resourcePrefix + "*"}
	}
	out.Resource = slices.Compact(out.Resource)
	return out
}
