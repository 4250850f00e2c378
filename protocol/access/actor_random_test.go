package access

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/protocol"
)

// world draws rules and requests. It has few names, and all owners use the same, so rules often meet.
type world struct {
	*testing.T
	random *rand.Rand
	// seen counts the cases in which a rule had something to decide.
	seen map[string]int
}

var (
	drawnOwners  = []string{"acme", "other", protocol.DefaultOwner}
	drawnNames   = []string{"ann", "bob"}
	drawnBuckets = []string{"docs", "logs"}
)

func pick[T any](w *world, choices ...T) T { return choices[w.random.IntN(len(choices))] }

func (w *world) drawEffect() string { return pick(w, "Allow", "Allow", "Allow", "Allow", "Deny") }

func (w *world) drawCondition(statement string) string {
	return pick(w, statement, statement, statement, statement,
		when(statement, pick(w, "StringEquals", "StringNotEquals"), pick(w, "aws:username", "jwt:team"), "ann"),
		when(statement, "StringEquals", "s3:ExistingObjectTag/kind", "open"))
}

func (w *world) drawStatement(buckets ...string) string {
	resource := "S3:" + pick(w, append(buckets, "*")...) + pick(w, "", "*", "/*", "/*", "/ann/*", "/${aws:username}/*")
	return w.drawCondition(fmt.Sprintf(`'Effect':'%s','%s':'%s','%s':'%s'`, w.drawEffect(),
		pick(w, "Action", "Action", "Action", "NotAction"), pick(w, "*", "s3:*", "s3:Get*", "s3:Put*", "s3:List*", "s3:DeleteObject"),
		pick(w, "Resource", "Resource", "Resource", "NotResource"), pick(w, resource, resource, "*")))
}

func (w *world) drawRules(onlyPolicy bool) (rules []string) {
	for range w.random.IntN(3) {
		if !onlyPolicy {
			rules = append(rules, pick(w, "all", "read", "write", "list,history", "all,configure,purge")+":"+pick(w, "*", "docs", "logs"))
		}
	}
	for range w.random.IntN(3) {
		rules = append(rules, w.drawStatement(drawnBuckets...))
	}
	return rules
}

func (w *world) drawPrincipal() *Principal {
	rules := append(w.drawRules(false), pick(w, "identity", "admin", "replicate", "gateway", "read:docs/ann/", mayAssume))
	p := pick(w, user, roleSession)(pick(w, drawnNames...), rules...)
	p.Owner, p.Actor.Claims = pick(w, drawnOwners...), Facts{{"team", pick(w, drawnNames...)}}
	p.Actor.Rights = append(p.Actor.Rights, rightsOf("group/g", w.drawRules(false)...))
	return p
}

// invitation is a drawn Principal of a statement. includes says from how it was drawn whether it means a user or role.
type invitation struct {
	text     string
	includes func(*Principal) bool
}

func (w *world) drawInvitation() invitation {
	owner, name := pick(w, drawnOwners...), pick(w, drawnNames...)
	account := pick(w, owner, AccountOf(owner))
	return pick(w,
		invitation{"*", func(*Principal) bool { return true }},
		invitation{pick(w, account, "IAM:"+account+":root"), func(p *Principal) bool { return p.Owner == owner }},
		invitation{pick(w, name, "IAM::user/"+name, "KEY", "TEMP"), func(*Principal) bool { return false }},
		invitation{"IAM:" + account + ":user/" + name, func(p *Principal) bool { return p.Owner == owner && p.Actor.User == name }},
		invitation{"IAM:" + account + ":role/" + name, func(p *Principal) bool { return p.Owner == owner && p.Actor.Role == name }})
}

// drawInvitations returns a document with some statements, and their principals.
func (w *world) drawInvitations(drawStatement func() string) (text []byte, invited []invitation) {
	var statements []string
	for range 1 + w.random.IntN(3) {
		invited = append(invited, w.drawInvitation())
		statements = append(statements, toPrincipal(drawStatement(), invited[len(invited)-1].text))
	}
	return document(statements...), invited
}

func (w *world) drawACL() []ACLEntry {
	entry := ACLEntry{pick(w, append(drawnOwners, protocol.Everybody, protocol.AnyKey)...), pick(w, aclRead, aclWrite, protocol.PermissionAll)}
	return pick(w, nil, []ACLEntry{entry})
}

func (w *world) drawRequest(bucket string) Request {
	q := Request{Action: pick(w, GetObject, PutObject, ListBucket, pick(w, Actions()...)), Bucket: bucket, VersionID: pick(w, "", "", "v")}
	if q.Action.IsOnObject() || q.Action.IsListing() {
		q.Name, q.IsPrefix = pick(w, "ann/a", "bob/a", "a"), q.Action.IsOnObject() && w.random.IntN(5) == 0
	}
	return q
}

// scene is one bucket with an object, and one principal.
type scene struct {
	p       *Principal
	bucket  string
	b       *Bucket
	o       *Object
	invited []invitation
}

func (w *world) drawScene() (s scene) {
	s.p, s.bucket = w.drawPrincipal(), pick(w, drawnBuckets...)
	var text []byte
	text, s.invited = w.drawInvitations(func() string { return w.drawStatement(s.bucket) })
	s.b = &Bucket{Owner: pick(w, drawnOwners...), Policy: pick(w, nil, must(ParseBucketPolicy(text, s.bucket))), ACL: w.drawACL(), IsVersioned: true}
	s.o = &Object{ACL: w.drawACL(), Tags: Facts{{"kind", pick(w, "open", "closed")}}}
	return s
}

// allowsAtHome reports whether rights alone allow p a request in a bucket of its owner that has no rules.
func (s scene) allowsAtHome(q Request, rights ...Rights) bool {
	alone, actor := *s.p, *s.p.Actor
	alone.Actor, actor.Rights = &actor, rights
	return Decide(&alone, q, &Bucket{Owner: s.p.Owner, IsVersioned: true}, &Object{Tags: s.o.Tags}).Allowed
}

func TestRandomRules(t *testing.T) {
	w := &world{t, chance.New(t), map[string]int{}}
	for i := 0; i < 800 && !t.Failed(); i++ {
		s := w.drawScene()
		limit := rightsOf("the session", append(w.drawRules(w.random.IntN(2) == 0), pick(w, "identity", mayAssume))...)
		key, session := w.drawKeyAndSession()
		for range 30 {
			q := w.drawRequest(s.bucket)
			w.checkLimit(s, limit, q)
			w.checkConsent(s, q)
			if byKey, bySession := Decide(key, q, s.b, s.o), Decide(session, q, s.b, s.o); byKey.Allowed != bySession.Allowed {
				t.Errorf("%+v: for the key %s, but for its session %s", q, byKey, bySession)
			}
		}
		w.checkViews(s, limit)
		w.checkRoles(s.p, limit)
	}
	for _, what := range []string{"a limit has refused", "a limit has refused what the bucket gives", "a guest was let in", "a guest was kept out", "a stranger's role was assumed", "a limit has kept from a role"} {
		if w.seen[what] == 0 {
			t.Errorf("it never happened that %s", what)
		}
	}
}

func (w *world) drawKeyAndSession() (key, session *Principal) {
	rules := slices.DeleteFunc(w.drawRules(false), func(rule string) bool { return strings.HasPrefix(rule, "'") })
	session = keySession(append(rules, w.drawStatement(drawnBuckets...))...)
	session.Actor.Key = pick(w, "KEY", "ann")
	rights := session.Actor.Rights[0]
	return &Principal{Key: session.Actor.Key, Owner: session.Owner, Grants: rights.Grants, Policy: rights.Policies[0].Policy}, session
}

// checkLimit: a limited principal may do exactly what both it and the limit allow.
func (w *world) checkLimit(s scene, limit Rights, q Request) {
	narrow := withLimit(s.p, limit)
	without, with := Decide(s.p, q, s.b, s.o), Decide(narrow, q, s.b, s.o)
	if with.Allowed != (without.Allowed && s.allowsAtHome(q, limit)) {
		w.Errorf("%+v: without the limit %s, and with it %s", q, without, with)
	}
	if with.Allowed && with.By != ByDefault && !narrow.LimitsMayAllow(s.b.ActionOf(q)) {
		w.Errorf("%+v is allowed, but would get no pass", q)
	}
	if !q.IsPrefix && q.Action.IsOnObject() && !NeedsObject(narrow, q, s.b) && Decide(narrow, q, s.b, nil).Allowed && !with.Allowed {
		w.Errorf("%+v depends on the object, which nobody reads", q)
	}
	anyName := Request{Action: PutObject, Bucket: q.Bucket, IsAnyName: true}
	if q.Action == PutObject && with.Allowed && !Decide(narrow, anyName, s.b, nil).Allowed {
		w.Errorf("%+v is allowed, but its staged upload is not", q)
	}
	if with.By == ByLimit {
		w.seen["a limit has refused"]++
	}
	if with.By == ByLimit && without.By >= ByBucketPolicy && without.By <= ByObjectACL {
		w.seen["a limit has refused what the bucket gives"]++
	}
}

// checkConsent: in another owner's bucket, both that bucket and the guest's own rights must allow the request.
func (w *world) checkConsent(s scene, q Request) {
	d := Decide(s.p, q, s.b, s.o)
	if s.p.Owner == s.b.Owner || d.By == ByDefault {
		return
	}
	isWanted := s.allowsAtHome(q, s.p.Actor.Rights...)
	if !d.Allowed {
		if isWanted {
			w.seen["a guest was kept out"]++
		}
		return
	}
	w.seen["a guest was let in"]++
	byPolicy := d.By == ByBucketPolicy && s.invited[d.Statement.Number-1].includes(s.p)
	byACL := slices.Contains(slices.Concat(s.b.ACL, s.o.ACL), d.Entry) && (d.Entry.IsPublic() || d.Entry.Grantee == s.p.Owner)
	if !isWanted || !byPolicy && !byACL {
		w.Errorf("%s of %s may do %+v in a bucket of %s: %s", s.p.Name(), s.p.Owner, q, s.b.Owner, d)
	}
}

// checkViews is for the answers that are not those of Decide.
func (w *world) checkViews(s scene, limit Rights) {
	narrow, sees := withLimit(s.p, limit), s.p.Sees(s.bucket, s.b.Owner)
	switch {
	case sees && s.p.Owner != s.b.Owner:
		w.Errorf("%s of %s sees a bucket of %s", s.p.Name(), s.p.Owner, s.b.Owner)
	case sees && !slices.ContainsFunc(s.p.VisibleRanges(), func(r BucketRange) bool { return r.Contains(s.bucket) }):
		w.Errorf("%s is outside %v", s.bucket, s.p.VisibleRanges())
	case narrow.Sees(s.bucket, s.b.Owner) && !sees, withLimit(s.p, Rights{}).Sees(s.bucket, s.b.Owner):
		w.Errorf("a limit shows %s", s.bucket)
	case s.p.IsOperator() || s.p.IsGateway() || narrow.ManagesIdentities(s.p.Owner) || s.p.Owner != s.b.Owner && s.p.ManagesIdentities(s.b.Owner):
		w.Errorf("%s has power beyond its buckets", s.p.Name())
	}
}

func (w *world) checkRoles(p *Principal, limit Rights) {
	text, invited := w.drawInvitations(func() string { return fmt.Sprintf(`'Effect':'%s','Action':'sts:AssumeRole'`, w.drawEffect()) })
	trust := must(ParseTrustPolicy(text))
	for _, owner := range drawnOwners {
		role := &Role{Owner: owner, Path: "/apps/", Name: "deploy", Trust: trust}
		without, with := DecideAssume(p, role, nil), DecideAssume(withLimit(p, limit), role, nil)
		if with.Allowed && !without.Allowed || DecideAssume(withLimit(p, Rights{}), role, nil).Allowed {
			w.Errorf("a limit opens a role with %s", text)
		}
		if with.By == ByLimit {
			w.seen["a limit has kept from a role"]++
		}
		if !without.Allowed {
			continue
		}
		if by := invited[without.Statement.Number-1]; !by.includes(p) || by.text == "*" && owner != p.Owner {
			w.Errorf("%s of %s assumes a role of %s with %s", p.Name(), p.Owner, owner, text)
		}
		if owner != p.Owner {
			w.seen["a stranger's role was assumed"]++
		}
	}
}
