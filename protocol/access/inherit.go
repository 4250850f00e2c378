package access

import (
	"bytes"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// LimitBySource makes the rules of a replica no more open than those of its source. The source's Deny statements spare
// operators, because replication writes as one.
func (b *Bucket) LimitBySource(source *Bucket) {
	b.IgnorePublicACLs = b.IgnorePublicACLs || source.IgnorePublicACLs
	b.RestrictPublicBuckets = b.RestrictPublicBuckets || source.RestrictPublicBuckets
	var denies []Statement
	for _, s := range source.Policy.all() {
		if s.Denies {
			s.isOfSource = true
			denies = append(denies, s)
		}
	}
	if denies == nil {
		return
	}
	var limited Policy
	if b.Policy != nil {
		limited = *b.Policy
	}
	limited.statements = slices.Concat(limited.statements, denies)
	b.Policy = &limited
}

// JoinPolicies returns a bucket's own policy with the statements of an inherited one added. The result may exceed the
// limits of a policy.
func JoinPolicies(bucket string, own, inherited []byte) ([]byte, error) {
	var statements []*node
	parsers := []*policyParser{{bucket: bucket}, {bucket: bucket}}
	for i, text := range [][]byte{own, inherited} {
		if _, err := parsers[i].parse(text); err != nil {
			return nil, err
		}
		list, _ := parsers[i].root.member("Statement").list() // parse has checked it.
		statements = append(statements, list...)
	}
	if parsers[0].variables != parsers[1].variables && bytes.Contains(inherited, []byte("${")) {
		return nil, protocol.Errorf(protocol.MalformedPolicy, "the policy must have the same Version as the one whose Deny statements it inherits")
	}
	root := parsers[0].root
	root.items[slices.Index(root.items, root.member("Statement"))] = &node{kind: '[', name: "Statement", items: statements}
	return root.appendJSON(nil), nil
}

// DenyUnknown returns the policy that stands in for one which the source of a replica hides from the replication.
func DenyUnknown() *Policy {
	p := DenyAll()
	p.statements[0].Sid = "the policy is hidden from the replication's key"
	return p
}

// HasDeny reports whether the policy has a Deny statement.
func (p *Policy) HasDeny() bool {
	return slices.ContainsFunc(p.all(), func(s Statement) bool { return s.Denies })
}
