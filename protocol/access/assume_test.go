package access

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

const (
	allowAssume = `'Effect':'Allow','Action':'sts:AssumeRole'`
	denyAssume  = `'Effect':'Deny','Action':'sts:AssumeRole'`
	mayAssume   = allowAssume + `,'Resource':'IAM:*:role/apps/*'`
	issuer      = "id.example:8443/ci"
	trustWeb    = `'Effect':'Allow','Action':['sts:AssumeRoleWithWebIdentity','sts:TagSession'],'Principal':{'Federated':'IAM:ACME:oidc-provider/` + issuer + `'}`
)

func roleOf(owner string, trust ...string) *Role {
	return &Role{Owner: owner, Path: "/apps/", Name: "deploy", Trust: must(ParseTrustPolicy(document(trust...)))}
}

func TestWhoMayAssumeARole(t *testing.T) {
	trusts := func(principal string) string { return toPrincipal(allowAssume, principal) }
	ann, root := trusts("IAM:ACME:user/staff/ann"), trusts("IAM:acme:root")
	for _, c := range []struct {
		name    string
		p       *Principal
		role    *Role
		allowed bool
		by      Source
	}{
		{"named", user("ann"), roleOf("acme", ann), true, ByTrustPolicy},
		{"not named", user("bob", mayAssume), roleOf("acme", ann), false, ByTrustPolicy},
		{"a key", &Principal{Key: "k", Owner: "acme"}, roleOf("acme", trusts("IAM:acme:user/k")), true, ByTrustPolicy},
		{"a role", roleSession("ci"), roleOf("acme", trusts("IAM:acme:role/ci")), true, ByTrustPolicy},
		{"anonymous", &Principal{}, roleOf("acme", trusts("*")), false, ByNothing},
		{"only the owner is named", user("ann", "all:*", "identity", allowAll), roleOf("acme", root), false, ByOwnRights},
		{"with an own Allow", user("ann", mayAssume), roleOf("acme", root), true, ByTrustPolicy},
		{"by the role's number", user("ann", allowAssume+`,'Resource':'IAM:ACME:role/apps/deploy'`), roleOf("acme", root), true, ByTrustPolicy},
		{"an Allow of another role", user("ann", allowAssume+`,'Resource':'IAM:ACME:role/other'`), roleOf("acme", root), false, ByOwnRights},
		{"an Allow of all buckets", user("ann", `'Effect':'Allow','Action':'*','Resource':'S3:*'`), roleOf("acme", root), false, ByOwnRights},
		{"an Allow of everything", user("ann", `'Effect':'Allow','Action':'*','Resource':'*'`), roleOf("acme", root), true, ByTrustPolicy},
		{"an operator", &Principal{Key: "k", Owner: "acme", Grants: Grants{{Verbs: Admin}}}, roleOf("acme", root), true, ByTrustPolicy},
		{"an operator without trust", &Principal{Key: "k", Owner: "acme", Grants: Grants{{Verbs: Admin}}}, roleOf("acme", ann), false, ByTrustPolicy},
		{"named by another owner", user("ann"), roleOf("other", ann), false, ByOwnRights},
		{"named by another owner, with an own Allow", user("ann", mayAssume), roleOf("other", ann), true, ByTrustPolicy},
		{"everybody of the owner", user("ann", mayAssume), roleOf("acme", trusts("*")), true, ByTrustPolicy},
		{"everybody is no stranger", user("ann", mayAssume), roleOf("other", trusts("*")), false, ByTrustPolicy},
		{"a service", user("ann", mayAssume), roleOf("acme", allowAssume+`,'Principal':{'Service':'ec2.amazonaws.com'}`), false, ByTrustPolicy},
		{"a provider", user("ann", mayAssume), roleOf("acme", strings.Replace(trustWeb, "WithWebIdentity", "*", 1)), false, ByTrustPolicy},
		{"a Deny of the role", user("ann"), roleOf("acme", ann, toPrincipal(denyAssume, "*")), false, ByTrustPolicy},
		{"an own Deny", user("ann", denyAssume+`,'Resource':'*'`), roleOf("acme", ann), false, ByPolicy},
		{"a limit cannot be shed", limited(user("ann"), allowAll), roleOf("acme", ann), false, ByLimit},
		{"unless it allows that", limited(user("ann"), mayAssume), roleOf("acme", ann), true, ByTrustPolicy},
		{"the external id", user("ann"), roleOf("acme", when(ann, "StringEquals", "sts:ExternalId", "e")), true, ByTrustPolicy},
		{"another external id", user("ann"), roleOf("acme", when(ann, "StringEquals", "sts:ExternalId", "f")), false, ByTrustPolicy},
		{"the session's name", user("ann"), roleOf("acme", when(ann, "StringEquals", "sts:RoleSessionName", "${aws:username}")), true, ByTrustPolicy},
		{"own rights", limited(user("ann", `'Effect':'Deny','Action':'*','NotResource':'S3:docs/*'`), "read:docs"), nil, true, ByDefault},
		{"own rights with MinIO's Deny", user("ann", denyAssume), nil, false, ByPolicy},
	} {
		if d := DecideAssume(c.p, c.role, Facts{{KeyExternalID, "e"}, {KeyRoleSessionName, "ann"}}); d.Allowed != c.allowed || d.By != c.by {
			t.Errorf("%s: allowed %t by source %d: %s", c.name, d.Allowed, d.By, d)
		}
	}
}

func TestWhichWebIdentityMayAssumeARole(t *testing.T) {
	claims := Facts{{"sub", "repo:acme/app:ref:main"}, {"aud", "ashlar"}, {"groups", "a"}, {"groups", "b"}, {"cognito:user", "u"}}
	ours := &WebIdentity{Owner: "acme", Issuer: "https://" + issuer, Claims: claims}
	bySubject := when(trustWeb, "StringLike", issuer+":sub", "repo:acme/app:*")
	bare := strings.Replace(bySubject, "IAM:ACME:oidc-provider/", "", 1)
	for _, c := range []struct {
		name    string
		w       *WebIdentity
		role    *Role
		allowed bool
	}{
		{"the subject", ours, roleOf("acme", bySubject), true},
		{"another subject", ours, roleOf("acme", when(trustWeb, "StringEquals", issuer+":sub", "repo:acme/web:ref:main")), false},
		{"an item of a list", ours, roleOf("acme", when(trustWeb, "ForAnyValue:StringEquals", issuer+":groups", "b")), true},
		{"a claim with a colon", ours, roleOf("acme", when(trustWeb, "StringEquals", issuer+":cognito:user", "u")), true},
		{"a missing claim", ours, roleOf("acme", when(trustWeb, "StringLike", issuer+":email", "*@acme.example")), false},
		{"another issuer", &WebIdentity{"acme", "https://id.example:8443", claims}, roleOf("acme", bySubject), false},
		{"another owner's provider", &WebIdentity{"other", ours.Issuer, claims}, roleOf("acme", bySubject), false},
		{"a bare issuer", ours, roleOf("acme", bare), true},
		{"a bare issuer of another owner", ours, roleOf("other", bare), false},
		{"everybody", ours, roleOf("acme", `'Effect':'Allow','Action':'sts:*','Principal':'*'`), false},
		{"a Deny for everybody", ours, roleOf("acme", bySubject, `'Effect':'Deny','Action':'sts:*','Principal':'*'`), false},
		{"a Deny by a claim", ours, roleOf("acme", bySubject, when(strings.Replace(trustWeb, "Allow", "Deny", 1), "StringEquals", issuer+":groups", "a")), false},
		{"a stored policy without a condition", ours, roleOf("acme", trustWeb), false},
		{"a stored policy for every repository", ours, roleOf("acme", when(trustWeb, "StringLike", issuer+":sub", "repo:*:ref:main")), false},
		{"the subject beside such a statement", ours, roleOf("acme", trustWeb, bySubject), true},
		{"an unreadable policy", ours, &Role{Owner: "acme", Trust: DenyAll()}, false},
	} {
		if d := DecideWebIdentity(c.w, c.role, Facts{{"jwt:email", "forged@acme.example"}}); d.Allowed != c.allowed {
			t.Errorf("%s: %s", c.name, d)
		}
	}
}

// refusedTrust has statements, and a part of the reason.
var refusedTrust = map[string]string{
	trustWeb: "trusts everybody",
	when(trustWeb, "StringEquals", issuer+":aud", "ashlar"):                   "trusts everybody",
	when(trustWeb, "StringLike", issuer+":sub", "*"):                          "trusts everybody",
	when(trustWeb, "StringLike", issuer+":sub", "?*:*"):                       "trusts everybody",
	when(trustWeb, "StringLike", issuer+":sub", "repo:*:ref:main"):            "trusts everybody",
	when(trustWeb, "StringNotEquals", issuer+":sub", "x"):                     "trusts everybody",
	when(trustWeb, "StringEqualsIfExists", issuer+":team", "x"):               "trusts everybody",
	when(trustWeb, "ForAllValues:StringEquals", issuer+":groups", "x"):        "trusts everybody",
	when(trustWeb, "Null", issuer+":sub", "false"):                            "trusts everybody",
	when(trustWeb, "StringEquals", issuer+":sub", "${jwt:sub}"):               "trusts everybody",
	when(trustWeb, "StringEquals", "sts:RoleSessionName", "x"):                "trusts everybody",
	when(trustWeb, "StringEquals", "other.example:sub", "x"):                  "ISSUER:CLAIM",
	allowAssume + `,'Principal':{'Federated':'` + issuer + `'}`:               "needs the action",
	allowAssume + `,'Principal':{'Federated':['a.example','b.example']}`:      "of its own",
	allowAssume + `,'Principal':{'AWS':'acme','Federated':'a.example'}`:       "of its own",
	allowAssume + `,'Principal':{'Federated':'IAM:acme:saml-provider/x'}`:     "oidc-provider",
	allowAssume + `,'Principal':{}`:                                           "must not be empty",
	allowAssume:                                                               "Principal is missing",
	toPrincipal(allowAssume, "acme") + `,'Resource':'*'`:                      "must not have a Resource",
	toPrincipal(`'Effect':'Allow','Action':'s3:GetObject'`, "acme"):           "actions of a trust policy",
	toPrincipal(`'Effect':'Allow','Action':'sts:AssumeRoleWithWeb*'`, "acme"): "only a Federated",
}

func TestRefusedTrustPolicies(t *testing.T) {
	for text, reason := range refusedTrust {
		policy, err := ParseTrustPolicy(document(text))
		if err == nil {
			err = policy.Check()
		}
		if protocol.KindOf(err) != protocol.MalformedPolicy || !strings.Contains(err.Error(), reason) || !strings.Contains(err.Error(), "statement 1") {
			t.Errorf("%s: %v", text, err)
		}
	}
	for _, subject := range []string{"repo:acme/*", "system:serviceaccount:apps:*", "*@acme.example", "r*@acme.example", "r"} {
		if err := roleOf("acme", when(trustWeb, "StringLike", issuer+":sub", subject)).Trust.Check(); err != nil {
			t.Errorf("%s: %v", subject, err)
		}
	}
}

// Earlier releases have stored the statements of keys about STS without reading them.
func TestFaultyStatementsAboutRolesSpoilNoKey(t *testing.T) {
	role := roleOf("acme", toPrincipal(allowAssume, "acme"))
	for _, rest := range []string{`,'Resource':'role'`, `,'Resource':'*','Condition':{'Bool':{'aws:MultiFactorAuthPresent':'true'}}`} {
		for _, statements := range [][]string{{allowAssume + rest, allowAll}, {denyAssume + rest, mayAssume, allowAll}} {
			p := &Principal{Key: "k", Owner: "acme", Policy: must(ParseKeyPolicy(document(statements...)))}
			get, assume := Decide(p, Request{Action: GetObject, Bucket: "docs", Name: "a"}, &Bucket{Owner: "acme"}, nil), DecideAssume(p, role, nil)
			if !get.Allowed || assume.Allowed || p.Policy.Check() != nil || len(p.Policy.Notes()) != 1 {
				t.Errorf("%q: %s; %s; %q", statements, get, assume, p.Policy.Notes())
			}
			if _, err := ParseIdentityPolicy(document(statements...)); protocol.KindOf(err) != protocol.MalformedPolicy {
				t.Errorf("%q is accepted for a user: %v", statements, err)
			}
		}
	}
}

func TestOtherServicesInTheDocumentsOfIdentities(t *testing.T) {
	const ofPolaris = `'Effect':'Allow','Action':['kms:Decrypt'],'Resource':'arn:aws:kms:us-east-1:1:key/*','Condition':{'StringEquals':{'kms:ViaService':'s3'}}`
	if _, err := ParseIdentityPolicy(document(ofPolaris, allowAll)); err != nil {
		t.Error(err)
	}
	if _, err := ParseIdentityPolicy(document(`'Effect':'Allow','Action':'iam:CreateUser','Resource':'*'`)); err == nil || !strings.Contains(err.Error(), "the grant identity") {
		t.Error(err)
	}
}

// FuzzDocumentsOfIdentities: a text is refused with the right kind of error. As a trust policy that may be stored, it admits
// no token without claims. As a limit, it adds nothing.
func FuzzDocumentsOfIdentities(f *testing.F) {
	for text := range refusedTrust {
		f.Add(document(text))
	}
	f.Add(document(when(trustWeb, "StringLike", issuer+":sub", "repo:acme/*"), toPrincipal(denyAssume, "arn:aws:sts::acme:assumed-role/ci/job")))
	f.Add(document(mayAssume, denyAssume, when(allowHome, "StringEquals", "jwt:team", "${jwt:sub}")))
	f.Fuzz(func(t *testing.T, text []byte) {
		trust, trustErr := ParseTrustPolicy(text)
		policy, policyErr := ParseIdentityPolicy(text)
		for _, err := range []error{trustErr, policyErr} {
			if err != nil && protocol.KindOf(err) != protocol.MalformedPolicy {
				t.Fatal(err)
			}
		}
		role := &Role{Owner: "acme", Name: "deploy", Trust: trust}
		if trustErr == nil && trust.Check() == nil {
			_ = trust.Warnings()
			if d := DecideWebIdentity(&WebIdentity{"acme", "https://" + issuer, Facts{{"aud", "ashlar"}}}, role, nil); d.Allowed {
				t.Fatalf("the audience is enough: %s", d)
			}
			DecideAssume(user("ann"), role, nil)
		}
		if policyErr != nil {
			return
		}
		_ = policy.Warnings()
		if _, err := ParseKeyPolicy(text); err != nil { // the metaservers read stored documents so
			t.Fatal(err)
		}
		p := withLimit(user("ann"), Rights{Of: "the session", Policies: []NamedPolicy{{Policy: policy}}})
		if DecideAssume(p, roleOf("acme", toPrincipal(allowAssume, "acme")), nil).Allowed || p.Sees("docs", "acme") ||
			Decide(p, Request{Action: GetObject, Bucket: "docs", Name: "ann/a"}, &Bucket{Owner: "acme"}, nil).Allowed {
			t.Fatal("a limit is a right")
		}
	})
}

func FuzzARN(f *testing.F) {
	f.Add("arn:aws:iam::acme:role/a/b")
	f.Add("arn:aws:iam::1:oidc-provider/id.example:1/a")
	f.Fuzz(func(t *testing.T, text string) {
		if arn, err := ParseARN(text); err == nil && arn.String() != text || err != nil && protocol.KindOf(err) != protocol.InvalidArgument {
			t.Fatalf("%+v, %v", arn, err)
		}
	})
}
