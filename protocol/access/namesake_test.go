package access

import "testing"

func TestAdmitsByName(t *testing.T) {
	ann, build := ARN{"acme", KindUser, "/", "Ann"}, ARN{"acme", KindRole, "/", "build"}
	for _, c := range []struct {
		effect, principal, condition string
		owner                        string
		who                          ARN
		want                         bool
	}{
		{"Allow", "arn:aws:iam::acme:user/ann", "", "acme", ann, true},
		{"Allow", "arn:aws:iam::" + AccountOf("acme") + ":user/staff/ann", "", "rival", ann, true},
		{"Allow", "arn:aws:iam::rival:user/ann", "", "rival", ann, false},
		{"Allow", "arn:aws:iam::acme:role/ann", "", "acme", ann, false},
		{"Allow", "arn:aws:iam::acme:root", "", "acme", ann, false},
		{"Deny", "arn:aws:iam::acme:user/ann", "", "acme", ann, false},
		{"Allow", "arn:aws:sts::acme:assumed-role/build/nightly", "", "acme", build, true},
		{"Allow", "*", `"StringEquals": {"aws:username": "Ann"}`, "acme", ann, true},
		{"Allow", "*", `"StringEquals": {"aws:username": "Ann"}`, "rival", ann, false},
		{"Allow", "*", `"StringNotEquals": {"aws:username": "Ann"}`, "acme", ann, false},
		{"Allow", "*", `"StringLike": {"aws:username": "A*"}`, "acme", ann, false},
		{"Deny", "*", `"ArnNotLike": {"aws:PrincipalArn": "arn:aws:iam::*:role/build"}`, "rival", build, true},
		{"Deny", "*", `"StringEquals": {"aws:username": "Ann"}`, "acme", ann, false},
	} {
		text := `{"Statement": {"Effect": "` + c.effect + `", "Principal": {"AWS": "` + c.principal +
			`"}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*", "Condition": {` + c.condition + `}}}`
		policy, err := ParseBucketPolicy([]byte(text), "docs")
		if err != nil {
			t.Fatal(err)
		}
		if got := policy.AdmitsByName(c.owner, c.who); got != c.want {
			t.Errorf("in a bucket of %s, %s admits %s by name: %t", c.owner, text, c.who, got)
		}
	}
}
