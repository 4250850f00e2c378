package access

import (
	"fmt"
	"slices"
	"testing"
)

func TestVisibleRanges(t *testing.T) {
	buckets := []string{"doc", "docs", "docs-2", "dogs", "team", "team-a", "zoo"}
	for resources, want := range map[string]string{
		`"Resource": "*"`:                   "[{ true}]",
		`"NotResource": "arn:aws:s3:::zoo"`: "[{ true}]",
		`"Resource": ["arn:aws:s3:::zoo", "arn:aws:s3:::docs/a*", "arn:aws:s3:::docs"]`:    "[{docs false} {dogs false} {zoo false}]",
		`"Resource": ["arn:aws:s3:::docs", "arn:aws:s3:::docs*/a", "arn:aws:s3:::docs-2"]`: "[{docs true} {dogs false}]",
		`"Resource": "arn:aws:s3:::do?s/*"`:                                                "[{do true}]",
		`"Resource": "arn:aws:s3:::${aws:PrincipalAccount}-*"`:                             "[{dogs false} {team- true}]",
		`"Resource": "arn:aws:s3:::${aws:SourceIp}/*"`:                                     "[{dogs false}]",
	} {
		policy, err := ParseKeyPolicy([]byte(`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", ` + resources + `},
			{"Effect": "Deny", "Action": "s3:PutObject", "Resource": "*"}]}`))
		if err != nil {
			t.Fatal(err)
		}
		p := &Principal{Key: "key", Owner: "team", Grants: Grants{{Verbs: Read, Bucket: "dogs"}}, Policy: policy}
		ranges := p.VisibleRanges()
		if got := fmt.Sprint(ranges); got != want {
			t.Errorf("%s: %s, not %s", resources, got, want)
		}
		for _, bucket := range buckets {
			if p.Sees(bucket, p.Owner) && !slices.ContainsFunc(ranges, func(r BucketRange) bool { return r.Contains(bucket) }) {
				t.Errorf("%s: the key sees %s, which is outside %v", resources, bucket, ranges)
			}
		}
	}
}
