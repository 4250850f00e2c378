package minioimport

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

type site struct {
	*testing.T
	*admin.Client
	cluster   *ashlartest.Cluster
	authority *trusttest.Authority
}

func newSite(t *testing.T) *site {
	tier.Need(t, tier.CI)
	a := trusttest.New(t)
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1), func(c *embedded.Config) {
		c.MetaTLS, c.BlockTLS = a.Issue(trust.Meta), a.Issue(trust.Block)
	})
	noError(t, os.WriteFile(filepath.Join(c.MetaDir(0), "ashlar-secrets.key"), []byte(strings.Repeat("s", 32)), 0o600))
	return &site{t, admin.New(c.Client()), c, a}
}

// run imports an archive, and expects just these problems, each KIND NAME: PART. A warning begins with ~.
func (s *site) run(m Import, a *Archive, want ...string) Result {
	s.Helper()
	if m.Client == nil {
		m.Client = s.cluster.Client()
	}
	r, err := m.Run(s.Context(), a)
	noError(s, err)
	for _, p := range r.Problems {
		line := fmt.Sprintf("%s%s %s: ", map[bool]string{true: "~"}[p.Warning], p.Kind, p.Name)
		i := slices.IndexFunc(want, func(w string) bool { return strings.HasPrefix(w, line) && strings.Contains(p.What, w[len(line):]) })
		if i >= 0 {
			want = slices.Delete(slices.Clone(want), i, i+1)
		} else if !strings.Contains(p.What, "guessed") && !strings.Contains(p.What, "get the inline policy") {
			s.Errorf("unexpected: %s%s", line, p.What)
		}
	}
	if len(want) > 0 {
		s.Errorf("not named: %q", want)
	}
	return r
}

// can decides KEY ACTION BUCKET/NAME. A missing key can do nothing.
func (s *site) can(request string) bool {
	s.Helper()
	f := strings.Fields(request)
	bucket, name, _ := strings.Cut(f[2], "/")
	resp, err := s.KeyCan(s.Context(), &pb.KeyCanRequest{Id: f[0], Action: "s3:" + f[1], Bucket: bucket, Name: name})
	if protocol.KindOf(err) != protocol.NotFound {
		noError(s, err)
	}
	return resp.GetAllowed()
}

func (s *site) expect(want bool, requests ...string) {
	s.Helper()
	for _, request := range requests {
		if s.can(request) != want {
			s.Errorf("%s is not decided as %t", request, want)
		}
	}
}

// rows returns all identities and keys with their versions.
func (s *site) rows() (all []string) {
	for x, err := range s.Identities(s.Context(), &pb.IdentityListRequest{AllOwners: true}) {
		noError(s, err)
		all = append(all, fmt.Sprint(x.Name, x.Version))
	}
	for k, err := range s.Keys(s.Context()) {
		noError(s, err)
		all = append(all, fmt.Sprint(k.Id, k.Version))
	}
	return all
}

func user(name string) string {
	return fmt.Sprintf(`%q: {"secretKey": "secret-of-a-user", "status": "enabled"}`, name)
}

func account(id, parent, more string) string {
	return fmt.Sprintf(`%q: {"parent": %q, "secretKey": "secret-of-an-account", "status": "on"%s}`, id, parent, more)
}

func entries(list ...string) string { return "{" + strings.Join(list, ",") + "}" }

func policy(name string, statements ...string) string {
	return fmt.Sprintf("%q: %s", name, source(statements...))
}

func limitOf(statements ...string) string { return `, "sessionPolicy": ` + source(statements...) }

func TestImportNamesWhatCannotCome(t *testing.T) {
	s, inAYear := newSite(t), time.Now().AddDate(1, 0, 0).Truncate(time.Second)
	a := export(files{
		"policies": entries(
			policy("readonly", "Allow GetObject,GetBucketLocation *"), policy("writeonly", "Allow PutObject inbox/*"), policy("consoleAdmin", "Allow admin:* *"),
			policy("home", "Allow * home/${aws:username}/*"), `"later": {"Statement": [{"Effect": "Deny", "Action": "s3:*", "Unless": 1}]}`),
		"users":          entries(user("ann"), user("Bob"), user("bob"), user("a/b"), user("zoë"), user("locked"), user("guarded"), `"off": {"secretKey": "secret-of-a-user", "status": "disabled"}`),
		"groups":         `{"old team": {"status": "disabled", "members": ["locked"]}, "strict": {"status": "enabled", "members": ["guarded"]}}`,
		"user_mappings":  `{"ann": {"policy": "home,readonly,gone"}, "bob": {"policy": "home"}, "a/b": {"policy": "writeonly"}, "zoë": {"policy": "readonly"}, "locked": {"policy": "readonly"}, "guarded": {"policy": "readonly"}, "off": {"policy": "readonly"}}`,
		"group_mappings": `{"strict": {"policy": "later"}, "cn=staff": {"policy": "readonly"}}`,
		"svcaccts": entries(
			account("all", "ann", `, "sessionPolicy": null, "expiration": "1970-01-01T00:00:00Z"`), account("dated", "ann", `, "expiration": "`+inAYear.Format(time.RFC3339)+`"`),
			account("late", "ann", `, "expiration": "2999-01-01T00:00:00Z"`), account("expired", "ann", `, "expiration": "2020-01-01T00:00:00Z"`),
			account("narrow", "ann", limitOf("Allow PutObject */${aws:username}/in/*")), account("admin", "ann", limitOf("Allow admin:* *")),
			account("lost", "ann", `, "claims": {"sa-policy": "embedded-policy"}`), account("grouped", "ann", `, "groups": ["strict"]`),
			`"inactive": {"parent": "ann", "secretKey": "secret-of-an-account", "status": "off"}`, account("of-zoe", "zoë", ""),
			account("of-root", "root", limitOf("Allow * home/${aws:username}/*")), account("of-former-root", "former", ""), account("of-ldap", "uid=x", `, "claims": {"ldapUser": "uid=x"}`)),
		"stsuser_mappings": `{"uid=x": {"policy": "readonly"}}`,
		"tables":           "{}",
	}).archive(t)
	problems := []string{
		"archive tables.json: does not know", "policy later: Unless", "~policy writeonly: minio-writeonly",
		"~group old team: minio-old-team", "group strict: was not imported", "group cn=staff: LDAP", "user uid=x: LDAP",
		"~user ann: gone", "user bob: depend on its name", "~user a/b: minio-a-b", "~user zoë: minio-zo-", "key zoë: ASCII", "~user locked: disabled group", "user guarded: was not imported",
		"~key late: ten years", "~key expired: has expired", "key admin: admin:", "key lost: not in the archive", "key grouped: strict",
		"~user root: minio-root", "key of-former-root: --root-user", "key of-ldap: LDAP",
	}
	dry := s.run(Import{RootUser: "root", DryRun: true}, a, problems...)
	if rows := s.rows(); rows != nil {
		t.Errorf("a dry run has made %v", rows)
	}
	r := s.run(Import{RootUser: "root"}, a, problems...)
	if r.Users != (Counts{Created: 7, LeftOut: 2}) || r.Keys != (Counts{Created: 13, LeftOut: 7}) || dry.Users != r.Users || dry.Keys != r.Keys || dry.Policies != r.Policies {
		t.Errorf("the run has counted %+v %+v, and the dry run %+v %+v", r.Users, r.Keys, dry.Users, dry.Keys)
	}
	s.expect(true, "ann GetObject docs/x", "all PutObject home/ann/x", "narrow PutObject home/ann/in/x", "a/b PutObject inbox/x", "of-zoe GetObject docs/x", "of-root PutObject home/root/x", "ann ListAllMyBuckets /")
	s.expect(false, "all PutObject home/all/x", "narrow PutObject home/ann/x", "narrow PutObject docs/ann/in/x", "a/b PutObject docs/x", "of-root GetObject docs/x", "a/b ListAllMyBuckets /", "narrow ListAllMyBuckets /", "of-root ListAllMyBuckets /")
	for id := range strings.FieldsSeq("Bob bob off locked guarded expired admin lost grouped inactive of-former-root of-ldap") {
		s.expect(false, id+" GetObject docs/x")
	}
	if k, err := s.Key(t.Context(), "dated"); err != nil || time.UnixMilli(k.EndsUnixMs).Sub(inAYear).Abs() > expiryTolerance {
		t.Errorf("the key with an expiry: %v, %v", k, err)
	}
	before := s.rows()
	for _, overwrite := range []bool{false, true} {
		if again := s.run(Import{RootUser: "root", Overwrite: overwrite}, a, problems...); again.Keys != (Counts{Present: 13, LeftOut: 7}) || !slices.Equal(s.rows(), before) {
			t.Errorf("another run has changed something: %+v", again.Keys)
		}
	}
}

// stage returns one of two archives. In neither can ann's keys read secret/x, but they can with parts of both.
func stage(t *testing.T, second bool) *Archive {
	f := files{
		"users": entries(user("ann")), "user_mappings": `{"ann": {"policy": "own"}}`, "group_mappings": `{"staff": {"policy": "shared"}}`,
		"groups":   `{"staff": {"status": "enabled", "members": ["ann"]}}`,
		"policies": entries(policy("own", "Allow * *"), policy("shared", "Deny * secret/*")),
		"svcaccts": entries(account("app", "ann", limitOf("Allow * *"))),
	}
	if second {
		f["user_mappings"] = `{"ann": {"policy": "own,guard"}}`
		f["policies"] = entries(policy("own", "Allow * *"), policy("shared", "Deny * old/*"), policy("guard", "Deny * secret/*"))
		f["svcaccts"] = entries(account("app", "ann", limitOf("Allow * old/*,secret/*,docs/*")))
	}
	return export(f).archive(t)
}

func TestInterruptedImportGivesNoMore(t *testing.T) {
	s := newSite(t)
	for _, second := range []bool{false, true} {
		a := stage(t, second)
		for stop, finished := 1, false; !finished; stop++ {
			ctx, cancel := context.WithCancel(t.Context())
			_, err := Import{Client: s.cluster.Client(), Overwrite: second, Progress: func(done int) {
				if done == stop {
					cancel()
				}
			}}.Run(ctx, a)
			cancel()
			if finished = err == nil; stop > 20 {
				t.Fatalf("the import does not finish: %v", err)
			}
			s.expect(false, "ann GetObject secret/x", "app GetObject secret/x")
		}
		s.expect(true, "ann GetObject docs/x", "app GetObject docs/x")
		s.expect(!second, "ann GetObject old/x")
		s.expect(!second, "app GetObject other/x")
		s.run(Import{}, a)
	}
}

func TestImportReplacesNothingInSilence(t *testing.T) {
	s := newSite(t)
	s.run(Import{}, stage(t, false))
	before := s.rows()
	s.run(Import{DryRun: true, Overwrite: true}, stage(t, true))
	s.run(Import{}, stage(t, true), "policy shared: other statements", "group staff: was not imported", "user ann: was not imported")
	if after := slices.DeleteFunc(s.rows(), func(row string) bool { return strings.HasPrefix(row, "guard") }); !slices.Equal(after, before) {
		t.Errorf("the rows were %v, and are %v", before, after)
	}

	for _, id := range []string{"bob", "taken", "revoked"} {
		_, err := s.ImportKey(t.Context(), &pb.KeyImportRequest{Id: id, Secret: "secret-of-an-account", Policy: new(source("Allow GetObject own/*"))})
		noError(t, err)
	}
	noError(t, s.RevokeKey(t.Context(), "revoked"))
	users := files{"users": entries(user("bob"), user("eve")), "svcaccts": entries(account("taken", "eve", ""), account("revoked", "eve", ""), account("app2", "eve", ""))}
	problems := []string{"user bob: a key without a user", "key taken: not its user's", "~user ann: not in this archive"}
	for _, dryRun := range []bool{true, false} {
		s.run(Import{DryRun: dryRun}, export(users).archive(t), append(problems, "key revoked: was revoked")...)
	}
	users["svcaccts"] = entries(account("taken", "eve", ""), account("revoked", "eve", ""))
	users["users"] = strings.ReplaceAll(users["users"], "secret-of-a-user", "another-secret")
	problems = append(problems, "~key app2: does not come")
	s.run(Import{}, export(users).archive(t), append(problems, "key revoked: was revoked", "key eve: another secret")...)
	if r := s.run(Import{Overwrite: true}, export(users).archive(t), problems...); r.Keys != (Counts{Created: 1, Replaced: 1, LeftOut: 2}) {
		t.Errorf("with Overwrite: %+v", r.Keys)
	}
	s.expect(true, "bob GetObject own/x", "taken GetObject own/x")

	wider := export(files{"policies": entries(policy("shared", "Allow * *"))}).archive(t)
	s.run(Import{Overwrite: true}, wider, "user ann: is disabled here", "~user ann: not in this archive", "~user eve: not in this archive")
	s.expect(false, "ann GetObject secret/x")
}

func TestOverwriteGivesNoKeyTheRightsOfANamesake(t *testing.T) {
	s := newSite(t)
	f := files{"policies": entries(policy("wide", "Allow * *")), "users": entries(user("bob"))}
	s.run(Import{}, export(f).archive(t))
	f["users"], f["user_mappings"] = entries(user("bob"), user("Bob")), `{"Bob": {"policy": "wide"}, "cn=detached": {"policy": ""}}`
	f["svcaccts"] = `{"odd": {"parent": "bob", "secretKey": "secret-of-an-account", "status": "paused"}}`
	always := []string{"~user bob: is named minio-bob", "key odd: does not know its status"}
	s.run(Import{Overwrite: true}, export(f).archive(t), append(always, "user Bob: belongs to", "key bob: not its user's")...)
	s.expect(false, "bob GetObject docs/x")
}

func TestImportIsForTheOwnerOfAnOperator(t *testing.T) {
	s := newSite(t)
	login := func(verbs access.Verbs) *client.Client {
		resp, err := s.CreateKey(t.Context(), &pb.KeyCreateRequest{Owner: "finance", Grants: []*pb.Grant{{Verbs: uint32(verbs)}}})
		noError(t, err)
		key, err := access.NewKey(resp.Key.Id, resp.Secret)
		noError(t, err)
		c, err := client.Open(t.Context(), client.Config{Endpoints: s.cluster.Endpoints(), TLS: s.authority.Issue(trust.Client), Key: key})
		noError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	if _, err := (Import{Client: login(access.Identity)}).Run(t.Context(), stage(t, false)); protocol.KindOf(err) != protocol.Unauthorized || len(s.rows()) != 1 {
		t.Errorf("a tenant: %v, with the rows %v", err, s.rows())
	}
	operator := login(access.Admin)
	s.run(Import{Client: operator}, stage(t, false))
	if r := s.run(Import{Client: operator}, stage(t, false)); r.Owner != "finance" || r.Keys != (Counts{Present: 2}) {
		t.Errorf("the second run: %+v", r)
	}
	_, err := s.Identity(t.Context(), &pb.IdentityRef{Kind: identities.User, Owner: "finance", Name: "ann"})
	noError(t, err)
	_, err = s.cluster.Client().Put(t.Context(), "docs", "x", strings.NewReader("of the default owner"))
	noError(t, err)
	s.expect(false, "ann GetObject docs/x")
	s.run(Import{Overwrite: true, AcceptWiderAccess: true}, stage(t, false), "key ann: not its user's", "key app: not its user's")
}

func TestImportGivesMoreOnlyIfAccepted(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	operator, a := s.cluster.Client(), export(files{
		"policies": entries(policy("wide", "Allow * do*"), policy("drop", "Allow PutObject,ListBucket docs/*")),
		"users":    entries(user("ann"), user("bob")), "user_mappings": `{"ann": {"policy": "wide"}, "bob": {"policy": "drop"}}`,
		"svcaccts": entries(account("app", "ann", limitOf("Allow PutObject *"))),
	}).archive(t)
	create := func(bucket string) {
		_, err := operator.CreateBucket(ctx, bucket, client.BucketChange{})
		noError(t, err)
	}
	create("docs")
	create("wages")
	if _, err := (Import{Client: operator}).Run(ctx, a); protocol.KindOf(err) != protocol.PreconditionFailed || s.rows() != nil {
		t.Fatalf("with a bucket that is not imported: %v, and the rows %v", err, s.rows())
	}
	_, err := operator.MoveCursor(ctx, "docs", client.CursorMove{Name: protocol.ImportCursor + "old", Value: []byte("{}")})
	noError(t, err)
	s.run(Import{}, a)
	create("downloads") // It does not stop a run that changes nothing.
	for _, accepts := range []bool{false, true} {
		s.run(Import{Overwrite: true, AcceptWiderAccess: accepts}, a)
		s.expect(accepts, "ann DeleteSnapshot docs", "ann CreateSnapshot docs", "ann ReadPast docs/x")
		for id, secret := range map[string]string{"ann": "secret-of-a-user", "bob": "secret-of-a-user", "app": "secret-of-an-account"} {
			key, err := access.NewKey(id, secret)
			noError(t, err)
			c, err := client.Open(ctx, client.Config{Endpoints: s.cluster.Endpoints(), TLS: s.authority.Issue(trust.Client), Key: key})
			noError(t, err)
			t.Cleanup(func() { _ = c.Close() })
			_, err = c.Put(ctx, "docs", id, strings.NewReader("x"))
			noError(t, err)
			_, err = c.Put(ctx, "docs", id, strings.NewReader("x"), client.WithACL(client.ACL{{Grantee: protocol.AnyKey, Permission: protocol.PermissionRead}}))
			if (err == nil) != (accepts || id == "ann") {
				t.Errorf("accepted: %t; an upload of %s with an ACL: %v", accepts, id, err)
			}
		}
	}
}

func TestImportOfTenThousandUsers(t *testing.T) {
	tier.Need(t, tier.Release)
	const users, groups = 10_000, 100
	s, packed := newSite(t), export(files{
		"policies": object(groups, func(i int) string { return policy(fmt.Sprint("p", i), fmt.Sprintf("Allow * team-%d/*", i)) }),
		"users":    object(users, func(i int) string { return user(fmt.Sprint("u", i)) }),
		"groups": object(groups, func(i int) string {
			members := object(users/groups, func(j int) string { return fmt.Sprintf(`"u%d"`, j*groups+i) })
			return fmt.Sprintf(`"g%d": {"status": "enabled", "members": [%s]}`, i, strings.Trim(members, "{}"))
		}),
		"group_mappings": object(groups, func(i int) string { return fmt.Sprintf(`"g%d": {"policy": "p%d"}`, i, i) }),
		"svcaccts": object(users, func(i int) string {
			return account(fmt.Sprint("k", i), fmt.Sprint("u", i), limitOf(fmt.Sprintf("Allow GetObject,ListBucket team-%d/%d/*", i%groups, i)))
		}),
	})
	for _, want := range []Counts{{Created: 2 * users}, {Present: 2 * users}} {
		began := time.Now()
		if r := s.run(Import{}, packed.archive(t)); r.Keys != want {
			t.Errorf("the keys: %+v", r.Keys)
		}
		t.Logf("%+v in %s", want, time.Since(began).Round(time.Millisecond))
	}
	s.expect(true, "k9999 GetObject team-99/9999/x")
	s.expect(false, "u9999 GetObject team-98/x")
}

// source returns a policy. Each statement is EFFECT ACTIONS RESOURCES [CONDITION], with commas in the lists.
func source(statements ...string) string {
	list := func(prefix, items string) string {
		return `["` + prefix + strings.ReplaceAll(items, ",", `","`+prefix) + `"]`
	}
	var all []string
	for _, text := range statements {
		f, service := append(strings.SplitN(text, " ", 4), "null"), "s3:"
		if strings.Contains(f[1], ":") {
			service = ""
		}
		all = append(all, fmt.Sprintf(`{"Effect":%q,"Action":%s,"Resource":%s,"Condition":%s}`,
			f[0], list(service, f[1]), list("arn:aws:s3:::", f[2]), f[3]))
	}
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(all, ",") + `]}`
}

func TestDisabledGroupDeniesAMemberWhoIsEnabled(t *testing.T) {
	s := newSite(t)
	s.run(Import{}, export(files{
		"users": entries(user("ann")), "user_mappings": `{"ann": {"policy": "own"}}`, "policies": entries(policy("own", "Allow * *")),
		"groups": `{"former": {"status": "disabled", "members": ["ann"]}}`,
	}).archive(t), "~user ann: disabled group")
	ann, err := s.Identity(t.Context(), &pb.IdentityRef{Kind: identities.User, Name: "ann"})
	noError(t, err)
	ann.Disabled = false
	_, err = s.PutIdentity(t.Context(), &pb.IdentityPutRequest{Identity: ann, IfVersion: ann.Version})
	noError(t, err)
	s.expect(false, "ann GetObject docs/x")
}
