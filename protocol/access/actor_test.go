package access

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// document returns a policy with statements in JSON, in which ' stands for " and ACME for the number of that owner.
func document(statements ...string) []byte {
	text := `{'Version':'2012-10-17','Statement':[{` + strings.Join(statements, "},{") + "}]}"
	return []byte(strings.NewReplacer("'", `"`, "ACME", AccountOf("acme"), "IAM:", iamPrefix, "S3:", resourcePrefix).Replace(text))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// rightsOf takes grants, and statements for document.
func rightsOf(of string, rules ...string) Rights {
	r := Rights{Of: of}
	for _, rule := range rules {
		if strings.HasPrefix(rule, "'") {
			r.Policies = append(r.Policies, NamedPolicy{Name: "p", Policy: must(ParseIdentityPolicy(document(rule)))})
		} else {
			r.Grants = append(r.Grants, must(ParseGrant(rule)))
		}
	}
	return r
}

func user(name string, rules ...string) *Principal {
	return &Principal{Key: "KEY", Owner: "acme", Actor: &Actor{User: name, Path: "/staff/", ID: "UID", Key: "KEY", Rights: []Rights{rightsOf("user/"+name, rules...)}}}
}

func roleSession(name string, rules ...string) *Principal {
	return &Principal{Key: "TEMP", Owner: "acme", Actor: &Actor{Role: name, ID: "RID", IsSession: true, Session: "job", Rights: []Rights{rightsOf("role/"+name, rules...)}}}
}

func keySession(rules ...string) *Principal {
	return &Principal{Key: "TEMP", Owner: "acme", Actor: &Actor{Key: "KEY", IsSession: true, Rights: []Rights{rightsOf("key/KEY", rules...)}}}
}

func withLimit(p *Principal, limit Rights) *Principal {
	limited, actor := *p, *p.Actor
	actor.Limits = append(slices.Clone(actor.Limits), limit)
	limited.Actor = &actor
	return &limited
}

func limited(p *Principal, rules ...string) *Principal {
	return withLimit(p, rightsOf("the session", rules...))
}

func withClaims(p *Principal, claims ...Fact) *Principal {
	p.Actor.Claims = claims
	return p
}

const (
	allowAll  = `'Effect':'Allow','Action':'s3:*','Resource':'*'`
	denyAll   = `'Effect':'Deny','Action':'s3:*','Resource':'*'`
	allowHome = `'Effect':'Allow','Action':'s3:GetObject','Resource':'S3:docs/${aws:username}/*'`
)

func toPrincipal(statement, principal string) string {
	return statement + `,'Principal':{'AWS':'` + principal + `'}`
}

func when(statement, operator, key, value string) string {
	return fmt.Sprintf(`%s,'Condition':{'%s':{'%s':'%s'}}`, statement, operator, key, value)
}

func TestActorsInBuckets(t *testing.T) {
	const byClaim = `'Effect':'Allow','Action':'s3:GetObject','Resource':'S3:docs/${jwt:team}*'`
	for _, c := range []struct {
		name          string
		p             *Principal
		owner, policy string
		allowed       bool
		by            Source
	}{
		{"a grant", user("ann", "read:docs"), "acme", "", true, ByGrant},
		{"the name of the user", user("ann", allowHome), "acme", "", true, ByPolicy},
		{"the name of another user", user("bob", allowHome), "acme", "", false, ByNothing},
		{"a role has no user name", roleSession("ann", allowHome), "acme", "", false, ByNothing},
		{"a claim", withClaims(roleSession("ci", byClaim), Fact{"team", "ann/"}), "acme", "", true, ByPolicy},
		{"an empty claim", withClaims(roleSession("ci", byClaim), Fact{"team", ""}), "acme", "", false, ByNothing},
		{"no admin for a user", user("ann", "admin", "gateway", "replicate"), "acme", "", false, ByNothing},
		{"no replicate for a session", keySession("replicate"), "other", "", false, ByNothing},

		{"a key that names a stranger's bucket", keySession("read:docs"), "other", "", true, ByGrant},
		{"a user that does", user("ann", "read:docs", allowHome), "other", "", false, ByOtherOwner},
		{"a role that does", roleSession("ci", "read:docs"), "other", "", false, ByOtherOwner},
		{"only the stranger's Allow", user("ann"), "other", toPrincipal(allowAll, "IAM:acme:user/ann"), false, ByOwnRights},
		{"only a public Allow", roleSession("ci"), "other", toPrincipal(allowAll, "*"), false, ByOwnRights},
		{"both Allows", user("ann", allowAll), "other", toPrincipal(allowAll, "IAM:ACME:user/staff/ann"), true, ByBucketPolicy},
		{"both Allows, by the owner's number", roleSession("ci", allowAll), "other", toPrincipal(allowAll, "ACME"), true, ByBucketPolicy},
		{"both Allows, for a role", roleSession("ci", allowAll), "other", toPrincipal(allowAll, "IAM:ACME:role/ci"), true, ByBucketPolicy},
		{"both Allows, for a session", roleSession("ci", allowAll), "other", toPrincipal(allowAll, "arn:aws:sts::acme:assumed-role/ci/job"), true, ByBucketPolicy},
		{"another session", roleSession("ci", allowAll), "other", toPrincipal(allowAll, "arn:aws:sts::acme:assumed-role/ci/night"), false, ByOtherOwner},
		{"a role of the same name", roleSession("ci", allowAll), "other", toPrincipal(allowAll, "IAM:other:role/ci"), false, ByOtherOwner},
		{"a role is not its owner", user("ann", allowAll), "other", toPrincipal(allowAll, "IAM:acme:role/ann"), false, ByOtherOwner},
		{"the own bucket's Allow", user("ann"), "acme", toPrincipal(allowAll, "IAM:acme:user/Ann"), true, ByBucketPolicy},

		{"a bare name", user("ann", allowAll), "other", toPrincipal(allowAll, "ann"), false, ByOtherOwner},
		{"Ceph's bare name", user("ann"), "acme", toPrincipal(allowAll, "IAM::user/ann"), false, ByNothing},
		{"an Allow for the id of a user's key", user("ann"), "acme", toPrincipal(allowAll, "KEY"), false, ByNothing},
		{"a Deny for it", user("ann", allowAll), "acme", toPrincipal(denyAll, "KEY"), false, ByBucketPolicy},
		{"a Deny for the key of a session", keySession(allowAll), "acme", toPrincipal(denyAll, "IAM:ACME:user/KEY"), false, ByBucketPolicy},
		{"homes for everybody", user("ann"), "acme", toPrincipal(allowHome, "*"), true, ByBucketPolicy},
		{"a stranger of the same name", user("ann", allowAll), "other", toPrincipal(allowHome, "*"), false, ByOtherOwner},
		{"one in a condition", user("ann", allowAll), "other", when(toPrincipal(allowAll, "*"), "StringEquals", "aws:username", "ann"), false, ByOtherOwner},
		{"one whose owner is named", user("ann", allowAll), "other", toPrincipal(allowHome, "acme"), true, ByBucketPolicy},

		{"within a limit", limited(user("ann", "all:*"), allowHome), "acme", "", true, ByGrant},
		{"beyond a limit", limited(user("ann", "all:*"), "write:docs"), "acme", "", false, ByLimit},
		{"beyond the second limit", limited(limited(keySession("all:*"), allowAll), "read:docs/bob"), "acme", "", false, ByLimit},
		{"a Deny in a limit", limited(user("ann", "all:*"), allowAll, denyAll), "acme", "", false, ByPolicy},
		{"a limit is no right", limited(user("ann"), allowAll), "acme", "", false, ByNothing},
		{"a limit binds the bucket's Allow", limited(user("ann"), "write:docs"), "acme", toPrincipal(allowAll, "*"), false, ByLimit},

		{"the account by number", user("ann", when(allowAll, "StringEquals", "aws:PrincipalAccount", "ACME")), "acme", "", true, ByPolicy},
		{"by name", user("ann", when(allowAll, "ForAllValues:StringEquals", "aws:PrincipalAccount", "acme")), "acme", "", true, ByPolicy},
		{"not by a part of the number", user("ann", when(allowAll, "StringLike", "aws:PrincipalAccount", AccountOf("acme")[:3]+"*")), "acme", "", false, ByNothing},
		{"the bucket's account", user("ann", allowAll, when(denyAll, "StringNotEquals", "s3:ResourceAccount", "ACME")), "acme", "", true, ByPolicy},
		{"the ARN of a user", user("ann", when(allowAll, "ArnLike", "aws:PrincipalArn", "IAM:ACME:user/staff/*")), "acme", "", true, ByPolicy},
		{"the ARN of a role", roleSession("ci", when(allowAll, "ArnEquals", "aws:PrincipalArn", "IAM:acme:role/ci")), "acme", "", true, ByPolicy},
		{"the id of a session", roleSession("ci", when(allowAll, "StringEquals", "aws:userid", "RID:job")), "acme", "", true, ByPolicy},
		{"its type", roleSession("ci", when(allowAll, "StringEquals", "aws:PrincipalType", "AssumedRole")), "acme", "", true, ByPolicy},
	} {
		b := &Bucket{Owner: c.owner}
		if c.policy != "" {
			b.Policy = must(ParseBucketPolicy(document(c.policy), "docs"))
		}
		if d := Decide(c.p, Request{Action: GetObject, Bucket: "docs", Name: "ann/a"}, b, nil); d.Allowed != c.allowed || d.By != c.by {
			t.Errorf("%s: allowed %t by source %d: %s", c.name, d.Allowed, d.By, d)
		}
	}
}

// Every owner can make a user ann, and so must not gain what a Deny for everybody leaves to the bucket's own ann.
func TestAStrangersNameLiftsNoDeny(t *testing.T) {
	toAll := func(statement string) string { return toPrincipal(statement, "*") }
	ann, onlyAnn := user("ann", allowAll), when(toAll(denyAll), "StringNotEquals", "aws:username", "ann")
	public := []ACLEntry{{protocol.AnyKey, protocol.PermissionRead}}
	for _, c := range []struct {
		name    string
		p       *Principal
		owner   string
		policy  []string
		acl     []ACLEntry
		allowed bool
	}{
		{"the bucket's own ann", user("ann"), "acme", []string{toAll(allowAll), onlyAnn}, nil, true},
		{"a stranger", ann, "other", []string{toAll(allowAll), onlyAnn}, nil, false},
		{"by a variable", ann, "other", []string{toAll(allowAll), toAll(`'Effect':'Deny','Action':'s3:*','NotResource':'S3:docs/${aws:username}/*'`)}, nil, false},
		{"by a claim", withClaims(roleSession("ci", allowAll), Fact{"team", "a"}), "other", []string{toAll(allowAll), when(toAll(denyAll), "StringNotEquals", "jwt:team", "a")}, nil, false},
		{"with a public ACL", ann, "other", []string{onlyAnn}, public, false},
		{"with an ACL for its owner", ann, "other", []string{onlyAnn}, []ACLEntry{{"acme", protocol.PermissionRead}}, true},
		{"with an Allow for its owner", ann, "other", []string{toAll(allowAll), toPrincipal(allowAll, "acme"), onlyAnn}, nil, true},
		{"with a Deny for its owner", ann, "other", []string{toAll(allowAll), when(toPrincipal(denyAll, "acme"), "StringNotEquals", "aws:username", "ann")}, nil, true},
		{"with a Deny for another name", ann, "other", []string{toAll(allowAll), when(toAll(denyAll), "StringEquals", "aws:username", "bob")}, public, true},
	} {
		b := &Bucket{Owner: c.owner, Policy: must(ParseBucketPolicy(document(c.policy...), "docs"))}
		if d := Decide(c.p, Request{Action: GetObject, Bucket: "docs", Name: "ann/a"}, b, &Object{ACL: c.acl}); d.Allowed != c.allowed {
			t.Errorf("%s: allowed %t: %s", c.name, d.Allowed, d)
		}
	}
}

func TestADecisionNamesThePolicy(t *testing.T) {
	p := user("ann", "write:docs")
	p.Actor.Rights = append(p.Actor.Rights, rightsOf("group/staff", allowHome))
	b := &Bucket{Owner: "acme"}
	for want, d := range map[string]Decision{
		`statement 1 (line 1) of the policy "p" of group/staff allows it`: Decide(p, Request{Action: GetObject, Bucket: "docs", Name: "ann/a"}, b, nil),
		"the grant write:docs of user/ann allows it":                      Decide(p, Request{Action: PutObject, Bucket: "docs", Name: "a"}, b, nil),
		"it is beyond the limit of the session":                           Decide(limited(p, "list:*"), Request{Action: PutObject, Bucket: "docs", Name: "a"}, b, nil),
	} {
		if d.String() != want {
			t.Errorf("%s, want %s", d, want)
		}
	}
}

func TestGrantsOfGroupsAddUp(t *testing.T) {
	p, acl := user("ann", "write:docs"), Request{Action: PutObjectACL, Bucket: "docs", Name: "a"}
	if d := Decide(p, acl, &Bucket{Owner: "acme"}, nil); d.Allowed {
		t.Errorf("write alone: %s", d)
	}
	p.Actor.Rights = append(p.Actor.Rights, rightsOf("group/readers", "read:docs"))
	if d := Decide(p, acl, &Bucket{Owner: "acme"}, nil); !d.Allowed {
		t.Errorf("with read from a group: %s", d)
	}
}

func TestNoActorHasTheBucketOfGateways(t *testing.T) {
	rules := []string{"all:*", "all:" + protocol.GatewayBucket, allowAll}
	for _, p := range []*Principal{user("ann", rules...), keySession(rules...)} {
		if d := Decide(p, Request{Action: PutObject, Bucket: protocol.GatewayBucket, Name: "a"}, &Bucket{Owner: "acme"}, nil); d.Allowed {
			t.Errorf("%s: %s", p.Name(), d)
		}
	}
}

func TestWhoManagesIdentities(t *testing.T) {
	console := user("ann")
	console.Grants = Grants{{Verbs: Admin}}
	for i, c := range []struct {
		p          *Principal
		own, other bool
	}{
		{&Principal{Owner: "acme", Grants: Grants{{Verbs: Identity}}}, true, false},
		{&Principal{Owner: "acme", Grants: Grants{{Verbs: All | Special}}}, false, false},
		{user("ann", "identity"), true, false},
		{user("ann", "admin", `'Effect':'Allow','Action':'*','Resource':'*'`), false, false},
		{limited(user("ann", "identity"), "identity"), false, false},
		{console, true, true},
		{limited(console, allowAll), false, false},
	} {
		if own, other := c.p.ManagesIdentities("acme"), c.p.ManagesIdentities("other"); own != c.own || other != c.other || c.p.IsOperator() != c.other || c.p.IsGateway() != c.other {
			t.Errorf("case %d: its own %t, those of others %t, operator %t", i, own, other, c.p.IsOperator())
		}
	}
	for _, text := range []string{"identity:docs", "read,identity:*", "read,identity"} {
		if _, err := ParseGrant(text); err == nil {
			t.Errorf("%s is a grant", text)
		}
	}
	if d := Decide(user("ann", "identity"), Request{Action: HeadBucket, Bucket: "docs"}, &Bucket{Owner: "acme"}, nil); d.Allowed {
		t.Errorf("identity opens a bucket: %s", d)
	}
}

func TestTheRightsOfAnActorAreBounded(t *testing.T) {
	for name, c := range map[string]struct {
		rule string
		fit  int
	}{
		"size":   {allowAll + `,'Sid':'` + strings.Repeat("x", 16<<10) + `'`, MaxActorSize>>14 - 1},
		"cost":   {`'Effect':'Allow','Action':'s3:*','Resource':'S3:docs/` + strings.Repeat("*a", MaxPolicyCost) + `*'`, MaxActorCost / MaxPolicyCost},
		"grants": {"read:docs", MaxActorGrants},
	} {
		fitting, more := slices.Repeat([]string{c.rule}, c.fit), slices.Repeat([]string{c.rule}, c.fit+1)
		if err := limited(user("ann", fitting...), fitting...).Actor.Check(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for _, p := range []*Principal{user("ann", more...), limited(user("ann"), more...)} {
			if err := p.Actor.Check(); protocol.KindOf(err) != protocol.LimitExceeded {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestBuiltinPolicies(t *testing.T) {
	want := map[string]string{
		"AmazonS3FullAccess": "GetObject PutObject ListBucket ListPast", "readwrite": "GetObject PutObject ListBucket ListPast",
		"AmazonS3ReadOnlyAccess": "GetObject ListBucket", "readonly": "GetObject", "writeonly": "PutObject",
	}
	for _, name := range BuiltinPolicies() {
		text, _ := BuiltinPolicy(name)
		policy := must(ParseIdentityPolicy([]byte(text)))
		var allowed []string
		for _, a := range []Action{GetObject, PutObject, ListBucket, ListPast} {
			if Decide(&Principal{Owner: "o", Policy: policy}, Request{Action: a, Bucket: "docs", Name: "a"}, &Bucket{Owner: "o"}, nil).Allowed {
				allowed = append(allowed, actions[a].name)
			}
		}
		if got := strings.Join(allowed, " "); got != want[name] || policy.Check() != nil || policy.DiffersInMinIO() {
			t.Errorf("%s allows %s; %v %q", name, got, policy.Check(), policy.Warnings())
		}
	}
}

// Account numbers are in stored policies and in the state of Terraform, so they never change.
func TestARNs(t *testing.T) {
	if got := fmt.Sprint(AccountOf(""), " ", AccountOf("acme"), " ", AccountOf("000000000042")); got != "174076965889 917332594276 000000000042" {
		t.Errorf("the numbers are %s", got)
	}
	for text, want := range map[string]ARN{
		"arn:aws:iam::acme:role/ci":                          {"acme", KindRole, "/", "ci"},
		"arn:aws:iam::aws:policy/a/b/readonly":               {BuiltinAccount, KindPolicy, "/a/b/", "readonly"},
		"arn:aws:iam::1:oidc-provider/id.example:8443/realm": {"1", KindProvider, "/", "id.example:8443/realm"},
		"arn:aws:iam::acme:role/":                            {},
		"arn:aws:iam:::role/ci":                              {},
		"arn:aws:iam::acme:root":                             {},
		"acme:role/ci":                                       {},
	} {
		if got, err := ParseARN(text); got != want || (err == nil) != (want != ARN{}) || err == nil && got.String() != text {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	number := AccountOf("acme")
	for want, p := range map[string]*Principal{
		"arn:aws:iam::" + number + ":user/staff/ann UID":          user("ann"),
		"arn:aws:sts::" + number + ":assumed-role/ci/job RID:job": roleSession("ci"),
		"arn:aws:iam::" + number + ":user/KEY KEY":                keySession(),
	} {
		if got := p.ARN() + " " + p.UserID(); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
