//go:build scenarios

package sts

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestSTS(t *testing.T) {
	w := newWorld(t, 1)
	for name, part := range inorder.Of(map[string]func(*world){
		"OwnRights": testOwnRights, "Roles": testRoles, "Chains": testChains, "WebIdentity": testWebIdentity, "Parameters": testParameters,
		"Signatures": testSignatures, "Forwarding": testForwarding, "Tokens": testTokens, "PresignedAndForms": testPresignedAndForms,
		"SDK": testSDK, "OldGateways": testOldGateways, "NoPowers": testNoPowers, "UnverifiedMail": testUnverifiedMail, "WebPages": testWebPages,
	}) {
		t.Run(name, func(t *testing.T) { part(w.in(t)) })
	}
}

func (w *world) expectDuration(what string, c credentials, want time.Duration) {
	w.Helper()
	if got := time.Until(c.Expiration); got > want || got < want-5*time.Minute {
		w.Errorf("%s lasts %s, not %s", what, got, want)
	}
}

func testOwnRights(w *world) {
	key := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("read:docs", "write:docs/a/")})
	plain := w.session(w.sts(key, "GetSessionToken"))
	w.expectRights("GetSessionToken", plain, "abA")
	w.expectDuration("the default", plain, time.Hour)
	w.expectDuration("the longest", w.session(w.sts(key, "AssumeRole", "DurationSeconds", "43200")), 12*time.Hour)
	w.expectRights("a wider policy", w.session(w.sts(key, "AssumeRole", "Policy", allowing("s3:*", "*"))), "abA")
	placeholder := w.sts(key, "AssumeRole", "RoleArn", "arn:xxx:xxx:xxx:xxxx", "Policy", allowing("s3:*", "docs/b/*"))
	w.expectRights("one with a placeholder for the role", w.session(placeholder), "b")
	w.expectRights("a narrower one", w.session(w.sts(key, "AssumeRole", "RoleArn", arn("role/self"), "Policy", allowing("s3:*", "docs/b/*"))), "b")

	w.put(&pb.Identity{Kind: identities.Policy, Name: "inbox", DefaultVersion: 1, PolicyVersions: []*pb.PolicyVersion{{Number: 1, Document: allowing("s3:PutObject", "docs/*")}}})
	w.expectRights("a built-in policy", w.session(w.sts(key, "AssumeRole", "PolicyArns.member.1.arn", "arn:aws:iam::aws:policy/readonly")), "ab")
	w.expectRights("a named and an inline policy", w.session(w.sts(key, "AssumeRole", "PolicyArns.member.1.arn", arn("policy/inbox"), "Policy", allowing("s3:*", "docs/b/*"))), "bA")

	user, own := w.newUser("ann", "all:docs/a/")
	session := w.session(w.sts(own, "AssumeRole", "RoleSessionName", "laptop"))
	w.expectRights("a user's session", session, "aA")
	w.update(user, func(u *pb.Identity) { u.Grants = w.grants("read:docs/b/") })
	w.expectRights("after a change of the user", session, "b")
	w.expectLogged(s3.Served{Operation: "GetObject", KeyID: session.ID, Parent: "user/ann", Session: "laptop"})
	w.expectLogged(s3.Served{Operation: "AssumeRole", KeyID: own.ID, Parent: "user/ann"})
	for _, c := range []credentials{own, session} {
		if got := w.sts(c, "GetCallerIdentity"); got.element("Arn") != arn("user/ann") || got.element("Account") != access.AccountOf("") || got.element("UserId") == "" {
			w.Errorf("the caller is %s", got.body)
		}
	}
}

func testRoles(w *world) {
	_, bob := w.newUser("bob", "all:docs/a/")
	_, eve := w.newUser("eve", "all:*")
	role := w.newRole("builder", trusting("user/bob")+`,"Condition":{"StringEquals":{"sts:ExternalId":"word"},"IpAddress":{"aws:SourceIp":"127.0.0.0/8"}}`, "all:docs/b/")
	assume := func(c credentials, role string, pairs ...string) response {
		return w.sts(c, "AssumeRole", append([]string{"RoleArn", role, "RoleSessionName", "job", "ExternalId", "word"}, pairs...)...)
	}
	got := assume(bob, arn("role/builder"))
	session, want := w.session(got), "arn:aws:sts::"+access.AccountOf("")+":assumed-role/builder/job"
	w.expectRights("the role", session, "bB")
	if caller := w.sts(session, "GetCallerIdentity"); got.element("Arn") != want || caller.element("Arn") != want || caller.element("UserId") != got.element("AssumedRoleId") {
		w.Errorf("assumed %s\nand is %s", got.element("AssumedRoleUser"), caller.body)
	}
	w.expectRights("with the owner's name", w.session(assume(bob, "arn:aws:iam::ashlar:role/builder", "Policy", allowing("s3:GetObject", "*"))), "b")
	w.expect("another user", assume(eve, arn("role/builder")), "AccessDenied")
	w.expect("another external id", assume(bob, arn("role/builder"), "ExternalId", "other"), "AccessDenied")
	w.expect("an unknown role", assume(bob, arn("role/none")), "AccessDenied")
	w.expect("an unknown account", assume(bob, "arn:aws:iam::000000000001:role/builder"), "AccessDenied")
	w.expect("longer than the role allows", assume(bob, arn("role/builder"), "DurationSeconds", "3601"), "ValidationError")
	w.update(role, func(r *pb.Identity) { r.Disabled = true })
	w.expect("a disabled role", assume(bob, arn("role/builder")), "AccessDenied")
	w.update(role, func(r *pb.Identity) { r.Disabled = false })
	w.expect("a session from before it was disabled", w.s3(session, "GET", "/docs/b/1"), "ExpiredToken")
	w.expectRights("a later one", w.session(assume(bob, arn("role/builder"))), "bB")
}

func testChains(w *world) {
	_, key := w.newUser("catalog", "read:docs")
	first := w.newRole("first", trusting("user/catalog"), "all:docs")
	w.newRole("second", trusting("role/first"), "write:docs/a/")
	session := w.session(w.sts(key, "AssumeRole", "RoleArn", arn("role/first"), "RoleSessionName", "catalog"))
	second := w.session(w.sts(session, "AssumeRole", "RoleArn", arn("role/second")))
	narrow := w.session(w.sts(session, "AssumeRole", "RoleSessionName", "somebody-else", "Policy", allowing("s3:*", "docs/b/*")))
	w.expectRights("the second role", second, "A")
	w.expectRights("a narrowed session", narrow, "bB")
	if got := w.sts(narrow, "GetCallerIdentity").element("Arn"); !strings.HasSuffix(got, "/first/catalog") {
		w.Errorf("a session has renamed itself to %s", got)
	}
	w.expect("a third link", w.sts(narrow, "AssumeRole"), "AccessDenied")
	w.expect("more than an hour", w.sts(w.session(w.sts(key, "GetSessionToken")), "AssumeRole", "DurationSeconds", "3601"), "ValidationError")
	w.expect("GetSessionToken of a session", w.sts(session, "GetSessionToken"), "AccessDenied")

	limited := w.session(w.sts(key, "AssumeRole", "Policy", `{"Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::docs/a/*"},{"Effect":"Allow","Action":"sts:AssumeRole","Resource":"*"}]}`))
	w.expectRights("a wider policy after a narrow one", w.session(w.sts(limited, "AssumeRole", "Policy", allowing("s3:*", "*"))), "a")
	limited = w.session(w.sts(key, "AssumeRole", "Policy", allowing("s3:*", "docs/a/*")))
	w.expect("a role outside the limit", w.sts(limited, "AssumeRole", "RoleArn", arn("role/first")), "AccessDenied")

	w.noError(w.admin.RevokeSessions(w.Context(), &pb.SessionsRevokeRequest{Identity: first}))
	w.expect("after the first role's sessions were revoked", w.s3(second, "PUT", "/docs/a/2"), "ExpiredToken")
}

func testWebIdentity(w *world) {
	_, issuer := w.newProvider("ci")
	role := w.newRole("deploy", trustingSubject(issuer, "repo:shop"))
	w.update(role, func(r *pb.Identity) {
		r.InlinePolicies = []*pb.InlinePolicy{{Name: "team", Document: allowing("s3:*", "docs/${jwt:team}/*")}}
	})
	token := issuer.Token(oidctest.Claims{"sub": "repo:shop", "aud": "ashlar", "team": "b", "unlisted": strings.Repeat("x", 5000)})
	got := w.webIdentity("deploy", token+"\n")
	session := w.session(got)
	w.expectRights("the role with a claim", session, "bB")
	w.expectRights("narrowed", w.session(w.sts(session, "AssumeRole", "Policy", allowing("s3:GetObject", "*"))), "b")
	if got.element("SubjectFromWebIdentityToken") != "repo:shop" || got.element("Audience") != "ashlar" || len(session.Token) > 1000 {
		w.Errorf("the response is %s", got.body)
	}
	for _, operation := range []string{"AssumeRoleWithWebIdentity", "PutObject"} {
		w.expectLogged(s3.Served{Operation: operation, KeyID: session.ID, Parent: "role/deploy", Session: "pod", Subject: "repo:shop"})
	}
	w.expect("a delete", w.s3(session, "DELETE", "/docs/b/2"), "ok")
	audit, err := w.admin.Audit(w.Context(), &pb.AuditRequest{Bucket: "docs", Name: "b/2"})
	w.noError(err)
	if last := audit.GetRows()[len(audit.GetRows())-1].GetActor(); last.GetParent() != "role/deploy" || last.GetSession() != "pod" || last.GetSubject() != "repo:shop" {
		w.Errorf("the audit log names %v", last)
	}
	w.expect("parameters in the query", w.send(w.request("POST", "/?"+encode("AssumeRoleWithWebIdentity", "RoleArn", arn("role/deploy"), "WebIdentityToken", token), "")), "ok")

	stranger := oidctest.Start(w.TB)
	for what, c := range map[string][2]string{
		"another subject":  {issuer.Token(oidctest.Claims{"sub": "repo:other", "aud": "ashlar"}), "AccessDenied"},
		"another audience": {issuer.Token(oidctest.Claims{"sub": "repo:shop", "aud": "other"}), "InvalidIdentityToken"},
		"another issuer":   {stranger.Token(oidctest.Claims{"sub": "repo:shop", "aud": "ashlar"}), "InvalidIdentityToken"},
		"another key":      {stranger.Token(oidctest.Claims{"sub": "repo:shop", "aud": "ashlar", "iss": issuer.URL}), "InvalidIdentityToken"},
		"expired":          {issuer.Token(oidctest.Claims{"sub": "repo:shop", "aud": "ashlar", "exp": time.Now().Add(-time.Hour).Unix()}), "ExpiredTokenException"},
		"no JWT":           {"a.b.c", "InvalidIdentityToken"},
		"none":             {"", "ValidationError"},
	} {
		w.expect(what, w.webIdentity("deploy", c[0]), c[1])
	}
	w.expect("an unknown role", w.webIdentity("none", token), "AccessDenied")
	w.expect("its own rights", w.webIdentity("self", token), "AccessDenied")

	_, down := w.newProvider("down")
	token = down.Token(oidctest.Claims{"sub": "repo:shop", "aud": "ashlar"})
	down.Stop()
	w.expect("a provider that is down", w.webIdentity("deploy", token), "IDPCommunicationError")
}

func testUnverifiedMail(w *world) {
	provider, issuer := w.newProvider("mail")
	byMail := strings.Replace(trustingSubject(issuer, "ann@example.com"), ":sub", ":email", 1)
	w.newRole("by-mail", byMail)
	w.newRole("by-subject", trustingSubject(issuer, "1"))
	w.newRole("not-by-mail", trustingSubject(issuer, "1")+`},{"Effect":"Deny",`+byMail)
	token := func(verified bool) string {
		return issuer.Token(oidctest.Claims{"sub": "1", "aud": "ashlar", "email": "ann@example.com", "email_verified": verified})
	}
	w.expect("a verified address", w.webIdentity("by-mail", token(true)), "ok")
	for role, outcome := range map[string]string{"by-mail": "AccessDenied", "by-subject": "ok", "not-by-mail": "AccessDenied"} {
		w.expect(role, w.webIdentity(role, token(false)), outcome)
	}
	w.update(provider, func(p *pb.Identity) { p.Provider.Claims = []string{"email"} })
	w.expect("policies can read the address", w.webIdentity("by-subject", token(false)), "InvalidIdentityToken")
}

func testWebPages(w *world) {
	const headers = "authorization,x-amz-date"
	for _, c := range []struct{ method, target, asks, origin string }{
		{"OPTIONS", "/", "POST", "*"},
		{"OPTIONS", "/?Action=GetCallerIdentity", "GET", "*"},
		{"POST", "/?Action=GetCallerIdentity", "", "*"},
		{"OPTIONS", "/", "GET", ""},
		{"OPTIONS", "/docs", "POST", ""},
		{"GET", "/", "", ""},
	} {
		r := w.request(c.method, c.target, "")
		r.Header = http.Header{"Origin": {"https://app.example"}, "Access-Control-Request-Method": {c.asks}, "Access-Control-Request-Headers": {headers}}
		ans, err := w.server.Client().Do(r)
		w.noError(err)
		w.noError(ans.Body.Close())
		passes := ans.StatusCode == http.StatusOK && ans.Header.Get("Access-Control-Allow-Headers") == headers
		if ans.Header.Get("Access-Control-Allow-Origin") != c.origin || passes != (c.asks != "" && c.origin != "") {
			w.Errorf("%+v: %s, %v", c, ans.Status, ans.Header)
		}
	}
}

func testParameters(w *world) {
	key := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("read:docs")})
	for _, c := range [][3]string{
		{"DurationSeconds", "899", "ValidationError"},
		{"DurationSeconds", "43201", "ValidationError"},
		{"RoleSessionName", "a/b", "ValidationError"},
		{"RoleArn", "arn:aws:ima::ashlar:role/reader", "ValidationError"},
		{"RoleArn", "arn:reader", "ValidationError"},
		{"RoleArn", "arn:aws:sts::ashlar:role:reader", "ValidationError"},
		{"RoleArn", "reader", "ValidationError"},
		{"RoleArn", arn("user/self"), "ValidationError"},
		{"Tags.member.1.Key", "team", "ValidationError"},
		{"SerialNumber", "1", "ValidationError"},
		{"Policy.member.1", allowing("s3:*", "*"), "ValidationError"},
		{"PolicyArns", arn("policy/none"), "ValidationError"},
		{"PolicyArns.member.1.Arn", arn("policy/none"), "ValidationError"},
		{"PolicyArns.member.1.arn", arn("policy/none"), "MalformedPolicyDocument"},
		{"Policy", "", "MalformedPolicyDocument"},
		{"Policy", "{", "MalformedPolicyDocument"},
		{"Policy", allowing("s3:*", "docs/"+strings.Repeat("x", 4096)), "PackedPolicyTooLarge"},
		{"Policy", strings.Repeat(" ", 300<<10), "RequestEntityTooLarge"},
		{"Policy", strings.Repeat(" ", 5000) + allowing("s3:*", "*"), "ok"},
		{"Policy", `{"Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"},{"Effect":"Allow","Action":"kms:Decrypt","Resource":"arn:aws:kms:eu:1:key/*"}]}`, "ok"},
		{"Tags", "", "ok"},
		{"Action", "GetFederationToken", "InvalidAction"},
		{"Action", "", "MissingAction"},
	} {
		w.expect(c[0]+"="+c[1][:min(len(c[1]), 40)], w.sts(key, "AssumeRole", c[0], c[1]), c[2])
	}
	if named := w.log.find(func(s s3.Served) bool { return s.Operation == "GetFederationToken" }); len(named) > 0 {
		w.Error("a client has chosen the label of a metric")
	}
}

// testNoPowers: a session has nothing that outlasts it.
func testNoPowers(w *world) {
	operator := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("admin")})
	session := w.session(w.sts(operator, "GetSessionToken"))
	w.expectRights("an operator's session", session, "abAB")
	c := w.connect(session)
	if _, err := admin.New(c).CreateKey(w.Context(), &pb.KeyCreateRequest{Grants: w.grants("all:*")}); protocol.KindOf(err) != protocol.Unauthorized {
		w.Errorf("an operator's session makes a key: %v", err)
	}
	for _, key := range []credentials{session, w.session(w.sts(w.gatewayKey, "GetSessionToken"))} {
		if _, err := s3.NewClusterKeys(w.Context(), w.connect(key)); protocol.KindOf(err) != protocol.Unauthorized {
			w.Errorf("a session acts as a gateway: %v", err)
		}
	}
}

// TestSessionsAddNothingToTheLog allows only what a leader writes anyway: the last use of keys once a minute, the
// beginning of its history of findings, and its first comparison of digests, which takes two entries and a version.
func TestSessionsAddNothingToTheLog(t *testing.T) {
	w := newWorld(t, 1)
	key := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("read:docs")})
	w.session(w.sts(key, "GetSessionToken")) // it begins the epoch
	before, err := w.cluster.Client().Status(t.Context())
	w.noError(err)
	count, ids, begun := tier.Sample(300, 5000, 100_000), map[string]bool{}, time.Now()
	for i := range count {
		session := w.session(w.sts(key, "AssumeRole", "Policy", allowing("s3:GetObject", "docs/a/*")))
		if ids[session.ID] = true; i%50 == 0 {
			w.expect("a get", w.s3(session, "GET", "/docs/a/1"), "ok")
		}
	}
	after, err := w.cluster.Client().Status(t.Context())
	w.noError(err)
	entries := after.GetAppliedIndex() - before.GetAppliedIndex()
	t.Logf("%d sessions in %s, and %d entries", count, time.Since(begun), entries)
	if len(ids) != count || after.GetVersion().GetCounter() > before.GetVersion().GetCounter()+1 || entries > 7+uint64(time.Since(begun).Minutes()) {
		t.Errorf("%d sessions have %d ids, and have added %d entries from the version %v to %v", count, len(ids), entries, before.GetVersion(), after.GetVersion())
	}
}
