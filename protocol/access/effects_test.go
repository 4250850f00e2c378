package access

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestARouteMustSuitItsAction(t *testing.T) {
	for want, r := range map[string]Route{
		"":                 {Action: ListBucket, Effects: Effects{Reveals: Names, MayReveal: Metadata}},
		"needs an action":  {Effects: Effects{Reveals: Names}},
		"must say":         {Action: GetObject},
		"reveals metadata": {Action: ListBucket, Effects: Effects{Reveals: Names | Metadata}},
		"reveals buckets":  {Action: ListAllMyBuckets, Effects: Effects{Reveals: Buckets}},
		"reveals names":    {Action: HeadBucket, Effects: Effects{Reveals: Names}},
		"changes settings": {Action: PutObject, Effects: Effects{Changes: Settings}},
		"changes cluster":  {Action: Connect, Effects: Effects{Changes: Cluster}},
	} {
		if err := r.Check(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", r, err, want)
		}
	}
}

func TestWriteAloneOpensNothing(t *testing.T) {
	block := Request{Action: PutBucketPublicAccessBlock, Bucket: "b"}
	acl := Request{Action: PutObjectACL, Bucket: "b", Name: "in/a"}
	for _, c := range []struct {
		grants Grants
		owner  string
		q      Request
		want   bool
	}{
		{Grants{{Verbs: Write, Bucket: "b"}}, protocol.DefaultOwner, block, false},
		{Grants{{Verbs: Read | Write | List}}, protocol.DefaultOwner, block, false},
		{Grants{{Verbs: Write, Bucket: "b"}, {Verbs: All, Bucket: "b", Prefix: "in/"}}, protocol.DefaultOwner, block, false},
		{Grants{{Verbs: Write, Bucket: "b"}, {Verbs: All, Bucket: "c"}}, protocol.DefaultOwner, block, false},
		{Grants{{Verbs: Write, Bucket: "b"}, {Verbs: All}}, "other", block, false},
		{Grants{{Verbs: Write, Bucket: "b"}, {Verbs: Read | Delete | List}}, protocol.DefaultOwner, block, true},
		{Grants{{Verbs: All, Bucket: "b"}}, "other", block, true},
		{Grants{{Verbs: Configure, Bucket: "b"}}, protocol.DefaultOwner, block, true},
		{Grants{{Verbs: Write, Bucket: "b"}, {Verbs: Read, Bucket: "b", Prefix: "out/"}}, protocol.DefaultOwner, acl, false},
		{Grants{{Verbs: Write, Bucket: "b"}, {Verbs: Read, Bucket: "b", Prefix: "in/"}}, protocol.DefaultOwner, acl, true},
	} {
		p := &Principal{Key: "k", Owner: protocol.DefaultOwner, Grants: c.grants}
		if d := Decide(p, c.q, &Bucket{Owner: c.owner}, &Object{}); d.Allowed != c.want {
			t.Errorf("%v does %s in a bucket of %s: %s", c.grants, c.q.Action, c.owner, d)
		}
	}
}
