package apply

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

// An ambiguous value in a setup file is no error of parsing. Only the change to it is refused, so a server starts with a
// file that an earlier release has applied, and what is stored stays.

// ReadLifecyclePrefixes removes literal.Marker from the rules' prefixes, and refuses one that looks like a pattern or a
// list, unless a stored rule has it.
func ReadLifecyclePrefixes(c lifecycle.Config, stored ...lifecycle.Rule) (first error) {
	for i, r := range c.Rules {
		if slices.ContainsFunc(stored, func(s lifecycle.Rule) bool { return s.Prefix == r.Prefix }) {
			continue
		}
		prefix, err := literal.ReadPrefix(r.Prefix)
		c.Rules[i].Prefix = prefix
		first = cmp.Or(first, err)
	}
	return first
}

// ReadNotificationFilters is ReadLifecyclePrefixes for the prefixes and suffixes of notification rules.
func ReadNotificationFilters(rules []client.NotificationRule) (first error) {
	for i, r := range rules {
		if s3event.HasWildcards(r.ARN, r.Prefix, r.Suffix) { // A rule in MinIO's form means them.
			continue
		}
		var ofPrefix, ofSuffix error
		rules[i].Prefix, ofPrefix = literal.ReadPrefix(r.Prefix)
		rules[i].Suffix, ofSuffix = literal.ReadSuffix(r.Suffix)
		first = cmp.Or(first, ofPrefix, ofSuffix)
	}
	return first
}

func (n node) checkPeriod() error { return n.locate(literal.CheckPeriod(n.name, n.Value)) }

// reasonOf returns the text for Change.Refused, which is empty for nil.
func reasonOf(ambiguity error) string {
	if ambiguity == nil {
		return ""
	}
	return ambiguity.Error()
}

// refuseAmbiguous refuses the creation of a key with an ambiguous value, and the change to such a value.
func (k wantedKey) refuseAmbiguous(p *Plan) {
	for _, setting := range []string{"allow", "expires"} {
		if err := k.ambiguous[setting]; err != nil {
			p.refuse(func(c Change) bool {
				return c.Kind == "key" && c.Name == k.name && (c.Setting == "" || c.Setting == setting)
			}, err.Error())
		}
	}
}

// rulesRow is a bucket setting that consists of rules, whose filters readFilters reads.
type rulesRow[T any] struct {
	setting[bucket, T]
	readFilters func(T) error
}

func withFilters[T any](read func(T) error, s setting[bucket, T]) row[bucket] {
	return rulesRow[T]{s, read}
}

func (r rulesRow[T]) want(n node) (wanted[bucket], error) {
	value, err := r.parse(n)
	if err != nil {
		return wanted[bucket]{}, err
	}
	ambiguity := n.locate(r.readFilters(value))
	w := r.wantValue(n, value)
	w.ambiguity = ambiguity
	return w, nil
}
