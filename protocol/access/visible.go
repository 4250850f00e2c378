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

// Sees reports whether ListBuckets shows this bucket to p. Both p's own permissions and each permission boundary must
// cover the bucket. Access granted only by the bucket's policy or ACL does not make it appear.
func (p *Principal) Sees(bucket, owner string) bool {
	e := evaluation{p: p, q: Request{Action: HeadBucket, Bucket: bucket}, b: &Bucket{Owner: owner}}
	for i, limits := 0, p.limits(); i < len(limits); i++ {
		if _, reaches := e.decideByRights(limits[i:i+1], everywhere, OfCluster); !reaches && !e.isAboutBucket(limits[i:i+1], everywhere) {
			return false
		}
	}
	d, _ := e.decideByOwnRights()
	holds := p.extentIn(bucket, owner)
	return d.Allowed || e.isAboutBucket(p.keyRights(), holds) || e.isAboutBucket(p.rights(), holds)
}

func (p *Principal) keyRights() []Rights {
	return []Rights{{Grants: p.Grants, Policies: []NamedPolicy{{Policy: p.Policy}}}}
}

// isAboutBucket reports whether a resource of an Allow can be the bucket, or one of its objects.
func (e *evaluation) isAboutBucket(list []Rights, holds extent) bool {
	isAbout := func(r pattern) bool {
		r, ok := e.resolve(r)
		return ok && (holds == everywhere || holds == ifNamed && r.namesBucket()) && (r.matches(e.q.Bucket) || r.overlaps(e.q.Bucket+"/"))
	}
	for _, r := range list {
		for _, named := range r.Policies {
			if slices.ContainsFunc(named.Policy.all(), func(s Statement) bool {
				return !s.Denies && !s.notResources && slices.ContainsFunc(s.resources, isAbout)
			}) {
				return true
			}
		}
	}
	return false
}

// VisibleRanges returns sorted ranges that do not overlap, and outside which p sees no bucket (Sees). Without them, a
// listing with a key for one bucket would scan all bucket names.
func (p *Principal) VisibleRanges() (ranges []BucketRange) {
	var all []BucketRange
	e := evaluation{p: p, q: Request{Action: HeadBucket}, b: &Bucket{}}
	for _, r := range append(p.keyRights(), p.rights()...) {
		all = append(all, e.rangesOf(r)...)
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

func (e *evaluation) rangesOf(r Rights) (all []BucketRange) {
	for _, g := range r.Grants {
		all = append(all, BucketRange{g.Bucket, g.Bucket == ""})
	}
	for _, named := range r.Policies {
		for _, s := range named.Policy.all() {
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
	}
	return all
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
