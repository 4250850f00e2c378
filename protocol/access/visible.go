package access

import (
	"cmp"
	"slices"
	"strings"
)

// BucketRange is one name of a bucket, or all names with a prefix.
type BucketRange struct {
	Name     string
	IsPrefix bool
}

// Contains reports whether the range has this name.
func (r BucketRange) Contains(bucket string) bool {
	return bucket == r.Name || r.IsPrefix && strings.HasPrefix(bucket, r.Name)
}

// VisibleRanges returns sorted ranges that do not overlap, and outside which p sees no bucket (Sees). Without them, a
// key for one bucket would walk the names of all.
func (p *Principal) VisibleRanges() (ranges []BucketRange) {
	var all []BucketRange
	for _, g := range p.Grants {
		all = append(all, BucketRange{g.Bucket, g.Bucket == ""})
	}
	e := evaluation{p: p, q: Request{Action: HeadBucket}}
	for _, s := range p.Policy.all() {
		if s.Denies {
			continue
		}
		if s.notResources {
			return []BucketRange{{IsPrefix: true}}
		}
		for _, resource := range s.resources {
			if resolved, ok := e.resolve(resource); ok {
				all = append(all, resolved.bucketRange())
			}
		}
	}
	slices.SortFunc(all, func(a, b BucketRange) int { return cmp.Compare(a.Name, b.Name) })
	for _, r := range all {
		if last := len(ranges) - 1; last < 0 || !ranges[last].Contains(r.Name) {
			ranges = append(ranges, r)
		} else if r.IsPrefix {
			ranges[last].IsPrefix = true
		}
	}
	return ranges
}

// bucketRange returns a range with all the buckets that a resolved resource can be about.
func (p pattern) bucketRange() BucketRange {
	literal := p[0]
	if i := slices.IndexFunc(literal, func(one piece) bool { return one.anyChar }); i >= 0 {
		literal = literal[:i]
	}
	name, _, _ := strings.Cut(literal.String(), "/")
	return BucketRange{name, !p.namesBucket()}
}
