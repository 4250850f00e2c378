package replicate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/protocol"
)

// Filter chooses buckets and prefixes. The most specific rule wins: a bucket's name before a pattern, then the longer
// pattern, then the longer prefix. The zero Filter chooses everything.
type Filter struct{ rules []rule }

type rule struct {
	// With wildcard, bucket is a prefix of bucket names.
	bucket, prefix    string
	wildcard, include bool
}

// ParseFilter reads rules of the forms BUCKET, BUCKET/FOLDER/, BUCKET/PREFIX* and BEGINNING*. Without include, all is included.
func ParseFilter(include, exclude []string) (Filter, error) {
	var f Filter
	for i, text := range slices.Concat(include, exclude) {
		r, err := parseRule(text)
		if err != nil {
			return f, err
		}
		r.include = i < len(include)
		if slices.Contains(f.rules, rule{r.bucket, r.prefix, r.wildcard, !r.include}) {
			return f, protocol.Errorf(protocol.InvalidArgument, "%s is both included and excluded; remove it from --include or from --exclude",
				protocol.Quote(text))
		}
		f.rules = append(f.rules, r)
	}
	slices.SortFunc(f.rules, func(x, y rule) int {
		return cmp.Or(cmp.Compare(y.bucketRank(), x.bucketRank()), cmp.Compare(len(y.prefix), len(x.prefix)),
			cmp.Compare(x.prefix, y.prefix), cmp.Compare(x.bucket, y.bucket))
	})
	f.rules = slices.Compact(f.rules)
	return f, nil
}

func parseRule(text string) (r rule, err error) {
	r.bucket, r.prefix, _ = strings.Cut(strings.TrimPrefix(text, "ashlar://"), "/")
	r.bucket, r.wildcard = strings.CutSuffix(r.bucket, "*")
	switch {
	case strings.Contains(r.bucket, "*"):
		return r, protocol.Errorf(protocol.InvalidArgument, "%s: a * may only end the name of a bucket, or a prefix", protocol.Quote(text))
	case r.wildcard && r.prefix != "":
		return r, protocol.Errorf(protocol.InvalidArgument, "%s: a prefix needs the whole name of its bucket", protocol.Quote(text))
	case r.wildcard:
		return r, nil
	case isOwnBucket(r.bucket):
		return r, protocol.Errorf(protocol.InvalidArgument, "each cluster has a bucket %s of its own, which is never replicated; leave it out", r.bucket)
	}
	r.prefix, err = literal.ReadBarePrefix(r.bucket, r.prefix)
	return r, cmp.Or(protocol.CheckBucket(r.bucket), err, protocol.CheckPrefix(r.prefix))
}

func isOwnBucket(name string) bool {
	return name == protocol.GatewayBucket || name == protocol.BackupBucket
}

func (r rule) bucketRank() int {
	if r.wildcard {
		return len(r.bucket)
	}
	return protocol.MaxNameLength
}

// namedBuckets returns the buckets that rules include by name.
func (f Filter) namedBuckets() (names []string) {
	for _, r := range f.rules {
		if r.include && !r.wildcard {
			names = append(names, r.bucket)
		}
	}
	return names
}

// namesAll reports whether f includes only explicitly named buckets, without wildcards.
func (f Filter) namesAll() bool {
	return len(f.namedBuckets()) > 0 && !slices.ContainsFunc(f.rules, func(r rule) bool { return r.include && r.wildcard })
}

// selection lists a Filter's prefix rules for one bucket, longest prefix first. The last rule has the empty prefix.
type selection []choice

type choice struct {
	prefix  string
	include bool
}

func (f Filter) selectIn(bucket string) (s selection) {
	for _, r := range f.rules {
		if r.bucket == bucket || r.wildcard && strings.HasPrefix(bucket, r.bucket) {
			if s = append(s, choice{r.prefix, r.include}); r.prefix == "" {
				return s
			}
		}
	}
	return append(s, choice{include: !slices.ContainsFunc(f.rules, func(r rule) bool { return r.include })})
}

func (s selection) includes(name string) bool {
	return s[slices.IndexFunc(s, func(c choice) bool { return strings.HasPrefix(name, c.prefix) })].include
}

// roots returns sorted prefixes that cover all included names, each name once.
func (s selection) roots() (roots []string) {
	for _, c := range s {
		if c.include && !slices.ContainsFunc(s, func(outer choice) bool {
			return outer != c && outer.include && strings.HasPrefix(c.prefix, outer.prefix)
		}) {
			roots = append(roots, c.prefix)
		}
	}
	slices.Sort(roots)
	return roots
}

func (s selection) hash() []byte {
	var text []byte
	for _, c := range s {
		text = fmt.Appendf(text, "%x %t\n", c.prefix, c.include)
	}
	sum := protocol.HashOf(text)
	return sum[:]
}
