package access

import "testing"

func TestGains(t *testing.T) {
	key := func(owner string, grants ...Grant) *Principal {
		return &Principal{Key: "app", Owner: owner, Grants: grants, Bindings: &Bindings{}}
	}
	sharedWith := func(principal string) *Bucket {
		policy, err := ParseBucketPolicy([]byte(`{"Statement": {"Effect": "Allow", "Principal": {"AWS": "`+principal+
			`"}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*"}}`), "docs")
		if err != nil {
			t.Fatal(err)
		}
		return &Bucket{Owner: "shop", Policy: policy}
	}
	own, read, write := &Bucket{Owner: "web"}, Grant{Verbs: Read}, Grant{Verbs: Write}
	ann := &Principal{Owner: "web", Actor: &Actor{User: "ann"}}
	for name, c := range map[string]struct {
		before, after *Principal
		rules         *Bucket
		want          bool
	}{
		"a new reader":              {nil, key("web", read), own, true},
		"a new writer":              {nil, key("web", write), own, true},
		"a maker of users":          {nil, key("web", Grant{Verbs: Identity}), own, true},
		"a key for another bucket":  {nil, key("web", Grant{Verbs: All, Bucket: "logs"}), own, false},
		"a key of another owner":    {nil, key("shop", read), own, false},
		"a reader that now writes":  {key("web", read), key("web", read, write), own, true},
		"a key with fewer rights":   {key("web", read, write), key("web", read), own, false},
		"a user that is named":      {nil, ann, sharedWith("arn:aws:iam::web:user/ann"), true},
		"a user that was named":     {ann, ann, sharedWith("arn:aws:iam::web:user/ann"), false},
		"an owner that is named":    {nil, key("web", read), sharedWith("arn:aws:iam::web:root"), true},
		"an owner in the ACL":       {nil, key("web", read), &Bucket{Owner: "shop", ACL: []ACLEntry{{"web", aclRead}}}, true},
		"a bucket that anybody has": {nil, key("web", read), sharedWith("*"), false},
	} {
		if got := Gains(c.before, c.after, "docs", c.rules); got != c.want {
			t.Errorf("%s gains: %t, want %t", name, got, c.want)
		}
	}
}
