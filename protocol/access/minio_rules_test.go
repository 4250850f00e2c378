package access

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestAsInMinIO(t *testing.T) {
	allow := func(principal, action string) *Bucket {
		p, err := ParseBucketPolicy([]byte(`{"Statement": {"Effect": "Allow", "Principal": {"AWS": "`+principal+`"}, "Action": "`+action+`", "Resource": "*"}}`), "docs")
		if err != nil {
			t.Fatal(err)
		}
		return &Bucket{Owner: "o", Policy: p}
	}
	nobody, ann := &Principal{}, &Principal{Owner: "o", Actor: &Actor{User: "ann"}}
	for i, c := range []struct {
		who    *Principal
		action Action
		in     *Bucket
		want   bool
	}{
		{nobody, ListBucket, &Bucket{Owner: "o", ACL: []ACLEntry{{protocol.Everybody, aclRead}}}, false},
		{nobody, GetObject, allow("*", "s3:GetObject"), true},
		{ann, GetObject, allow("*", "s3:GetObject"), false},
		{ann, GetObject, allow("arn:aws:iam::o:user/ann", "s3:GetObject"), true},
		{nobody, GetObjectAttributes, allow("*", "s3:GetObject"), false},
		{nobody, GetObjectAttributes, allow("*", "s3:Get*"), true},
		{nobody, HeadBucket, allow("*", "s3:ListBucket"), true},
	} {
		q := Request{Action: c.action, Bucket: "docs"}
		usual := Decide(c.who, q, c.in, nil)
		q.AsInMinIO = true
		if got := Decide(c.who, q, c.in, nil); !usual.Allowed || got.Allowed != c.want {
			t.Errorf("case %d: usually %s; as in MinIO, %s", i, usual, got)
		}
	}
}
