//go:build scenarios

package rights

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	home, tenant = protocol.DefaultOwner, "finance"
	allow, deny  = "Allow", "Deny"
	// issuer is never contacted: its keys are stored.
	issuer = "ci.invalid"
)

// buckets has one of home, and one of tenant.
var buckets = []string{"docs", "wages"}

// world is a site with random rights.
type world struct {
	*site
	rand                 *rand.Rand
	principals           []principal
	users, groups, roles []*pb.IdentityRef
	provider             *pb.IdentityRef
	userKeys             []string
	holders              []*holder
	// mayDenyOperator lets new statements of buckets deny everybody, which stops forks and replication.
	mayDenyOperator bool
}

// holder is a place for rules: a policy of any kind, or the permissions of an identity.
type holder struct {
	name  string
	rules []object
	// draw returns nil if the holder has no rules of that effect.
	draw  func(effect string) object
	store func([]object)
}

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// pickSome returns at least one.
func pickSome(r *rand.Rand, all ...string) []string { return shuffle(r, all)[:1+r.IntN(len(all))] }

func shuffle[T any](r *rand.Rand, all []T) []T {
	all = slices.Clone(all)
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func arn(owner, name string) string { return "arn:aws:iam::" + owner + ":" + name }

func document(statements ...object) string {
	return toJSON(object{"Version": "2012-10-17", "Statement": statements})
}

// These keep documents from being empty. For the key of a user, no policy would mean no limit.
var (
	idleAllow = object{"Effect": allow, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::unused/*"}
	idleTrust = object{"Effect": allow, "Action": "sts:AssumeRole", "Principal": object{"AWS": arn(home, "user/nobody")}}
)

func newWorld(t *testing.T, r *rand.Rand) *world {
	w := &world{site: startSite(t), rand: r}
	signer := oidctest.Start(t)
	w.provider = w.put(&pb.Identity{Kind: identities.Provider, Name: "ci", Provider: &pb.Provider{Issuer: "https://" + issuer, Audiences: []string{"ashlar"}, Jwks: signer.JWKS()}})
	w.principals = []principal{{name: "anonymous"}, {name: "job", jwt: signer.Token(oidctest.Claims{"iss": "https://" + issuer, "aud": "ashlar", "sub": "job"})}}
	w.addOwner(home, buckets[0], []string{"staff", "interns", "guests"}, []string{"ann", "bob", "cy"})
	w.addOwner(tenant, buckets[1], []string{"clerks"}, []string{"dee"})
	w.addKeyWithPolicy("limited ann", home, "ann")
	w.addKeyWithPolicy("program", pick(r, home, tenant), "")
	t.Cleanup(func() {
		for _, h := range w.holders {
			if t.Failed() && len(h.rules) > 0 {
				t.Logf("at the end, %s: %s", h.name, toJSON(h.rules))
			}
		}
	})
	return w
}

func (w *world) addOwner(owner, bucket string, groups, users []string) {
	policy := &pb.Identity{Kind: identities.Policy, Owner: owner, Name: "shared"}
	identities.SetDocument(policy, document(idleAllow))
	ref := w.put(policy)
	w.addHolder("policy shared of "+owner, w.drawOwn, func(rules []object) {
		w.update(ref, func(x *pb.Identity) { identities.SetDocument(x, document(append(rules, idleAllow)...)) })
	}, allow, pick(w.rand, allow, deny))
	for _, name := range groups {
		w.groups = append(w.groups, w.addIdentity(&pb.Identity{Kind: identities.Group, Owner: owner, Name: name}, allow, deny))
	}
	for _, name := range users {
		w.users = append(w.users, w.addIdentity(&pb.Identity{Kind: identities.User, Owner: owner, Name: name, Groups: pickSome(w.rand, groups...)}, allow))
		w.addKey(&pb.KeyCreateRequest{Name: name, Owner: owner, User: name})
	}
	role := w.addIdentity(&pb.Identity{Kind: identities.Role, Owner: owner, Name: "for-" + bucket, TrustPolicy: document(idleTrust)}, allow, pick(w.rand, allow, deny))
	w.roles = append(w.roles, role)
	w.addHolder("trust policy of "+role.Name, w.drawTrust, func(rules []object) {
		w.update(role, func(x *pb.Identity) { x.TrustPolicy = document(append(rules, idleTrust)...) })
	}, allow, allow, allow, pick(w.rand, allow, deny))

	w.fillBucket(bucket, owner)
	w.addHolder("policy of bucket "+bucket, func(effect string) object {
		s := w.drawStatement(effect, bucket)
		who := w.drawPrincipal()
		if s["Principal"] = who; effect == deny && !w.mayDenyOperator && (who["AWS"] == "*" || who["AWS"] == arn(home, "root")) {
			s["Condition"] = object{"StringEquals": pick(w.rand, object{"aws:username": pickSome(w.rand, "ann", "bob", "dee")}, object{"aws:PrincipalType": "AssumedRole"})}
		}
		return s
	}, func(rules []object) {
		text := ""
		if len(rules) > 0 {
			text = document(rules...)
		}
		w.must(w.sdk.SetBucketPolicy(w.t.Context(), bucket, text))
	}, allow, allow, deny)
}

func (w *world) fillBucket(bucket, owner string) {
	_, err := w.sdk.CreateBucket(w.t.Context(), bucket, client.BucketChange{Owner: &owner})
	w.must(err)
	for _, name := range objects {
		_, err := w.sdk.Put(w.t.Context(), bucket, name, strings.NewReader(name))
		w.must(err)
	}
}

// addIdentity creates x with permissions, and an inline policy with statements of these effects.
func (w *world) addIdentity(x *pb.Identity, effects ...string) *pb.IdentityRef {
	x.Attached = pick(w.rand, nil, nil, []string{"shared"})
	ref := w.put(x)
	w.t.Logf("%s of %s has the groups %v and the policies %v", x.Name, x.Owner, x.Groups, x.Attached)
	w.addHolder("inline policy of "+x.Name, w.drawOwn, func(rules []object) {
		w.update(ref, func(row *pb.Identity) {
			if row.InlinePolicies = nil; len(rules) > 0 {
				row.InlinePolicies = []*pb.InlinePolicy{{Name: "inline", Document: document(rules...)}}
			}
		})
	}, effects...)
	w.addHolder("permissions of "+x.Name, w.drawPermission, func(rules []object) {
		w.update(ref, func(row *pb.Identity) {
			row.Grants, row.Attached = nil, slices.Clone(x.Attached)
			for _, rule := range rules {
				text := rule["Gives"].(string)
				if g, err := access.ParseGrant(text); err == nil {
					row.Grants = append(row.Grants, identities.GrantToPB(g))
				} else if !slices.Contains(row.Attached, text) {
					row.Attached = append(row.Attached, text)
				}
			}
		})
	}, pick(w.rand, nil, []string{allow})...)
	return ref
}

func (w *world) addKey(q *pb.KeyCreateRequest) (id string) {
	ans, err := w.admin.CreateKey(w.t.Context(), q)
	w.must(err)
	if id = ans.GetKey().GetId(); q.User != "" {
		w.userKeys = append(w.userKeys, id)
	}
	w.principals = append(w.principals, principal{name: q.Name, credentials: credentials{ID: id, Secret: ans.GetSecret()}})
	return id
}

func (w *world) addKeyWithPolicy(name, owner, user string) {
	id := w.addKey(&pb.KeyCreateRequest{Name: name, Owner: owner, User: user, Policy: document(idleAllow)})
	w.addHolder("policy of the key "+name+" of "+owner, w.drawOwn, func(rules []object) {
		w.Run("key", "set", id, "--policy", w.write("key.json", document(append(rules, idleAllow)...)))
	}, allow, allow, pick(w.rand, allow, deny))
}

func (w *world) addHolder(name string, draw func(string) object, store func([]object), effects ...string) {
	h := &holder{name: name, draw: draw, store: store}
	for _, effect := range effects {
		h.rules = append(h.rules, draw(effect))
	}
	h.store(h.rules)
	w.holders = append(w.holders, h)
}

func (w *world) put(x *pb.Identity) *pb.IdentityRef {
	w.t.Helper()
	ans, err := w.admin.PutIdentity(w.t.Context(), &pb.IdentityPutRequest{Identity: x})
	w.must(err)
	return identities.Ref(ans.GetIdentity())
}

func (w *world) update(ref *pb.IdentityRef, edit func(*pb.Identity)) {
	w.t.Helper()
	_, err := w.admin.UpdateIdentity(w.t.Context(), ref, func(x *pb.Identity) error { edit(x); return nil })
	w.must(err)
}

func (w *world) drawPermission(effect string) object {
	if effect == deny {
		return nil
	}
	grant := pick(w.rand, "all", "read,list", "write", "read,history", "delete,purge", "all,configure") + ":" + pick(w.rand, buckets...)
	return object{"Effect": allow, "Gives": pick(w.rand, grant, grant, "all:docs/a/", "read:wages/ann/", "readonly", "readwrite")}
}

// drawOwn returns a statement for an identity or a key.
func (w *world) drawOwn(effect string) object {
	if w.rand.IntN(8) == 0 {
		return object{"Effect": effect, "Action": "sts:AssumeRole", "Resource": pick(w.rand, "*", arn(home, "role/*"))}
	}
	return w.drawStatement(effect, w.drawBucket())
}

func (w *world) drawBucket() string { return pick(w.rand, "*", "*", "docs", "docs*", "wages") }

// drawPlain returns a statement that MinIO has too.
func (w *world) drawPlain(effect, bucket string) object {
	actions := []string{"s3:Get*", "s3:GetObject", "s3:Put*", "s3:PutObject", "s3:Delete*", "s3:DeleteObject", "s3:List*", "s3:ListBucket"}
	some := shuffle(w.rand, actions)[:1+w.rand.IntN(2)]
	if effect == allow && w.rand.IntN(2) == 0 {
		some = []string{"s3:*"}
	}
	resources := []string{bucket, bucket + pick(w.rand, "/*", "/*", "/a/*", "/a?n/*", "/${aws:username}/*")}
	if strings.HasSuffix(bucket, "*") && w.rand.IntN(3) > 0 { // alone, that matches all objects too
		resources[0] = buckets[0]
	}
	return object{"Effect": effect, "Action": some, "Resource": []string{"arn:aws:s3:::" + resources[0], "arn:aws:s3:::" + resources[1]}}
}

func (w *world) drawStatement(effect, bucket string) object {
	s := w.drawPlain(effect, bucket)
	switch w.rand.IntN(14) {
	case 0:
		s["NotAction"] = pick(w.rand, "s3:Get*", "s3:GetObject", "s3:Delete*", "s3:ListBucket")
		delete(s, "Action")
	case 1:
		s["NotResource"] = s["Resource"]
		delete(s, "Resource")
	case 2:
		s["Action"] = pickSome(w.rand, "s3:ReadPast", "s3:ListPast", "s3:DeleteSnapshot", "s3:DeleteObjectVersion")
	}
	if w.rand.IntN(4) == 0 {
		s["Condition"] = object{pick(w.rand, "StringEquals", "StringNotEquals", "StringEqualsIfExists"): pick(w.rand,
			object{"aws:username": pick(w.rand, "ann", "dee")}, object{"aws:PrincipalType": "AssumedRole"},
			object{pick(w.rand, "aws:PrincipalAccount", "aws:ResourceAccount"): pick(w.rand, home, tenant)})}
	}
	return s
}

func (w *world) drawPrincipal() object {
	return object{"AWS": pick(w.rand, "*", "*", arn(home, "root"), arn(tenant, "root"), arn(home, "user/ann"), arn(home, "user/bob"), arn(tenant, "user/dee"), arn(home, "role/for-docs"))}
}

func (w *world) drawTrust(effect string) object {
	if w.rand.IntN(3) == 0 {
		return object{"Effect": effect, "Action": "sts:AssumeRoleWithWebIdentity", "Principal": object{"Federated": issuer}, "Condition": object{"StringEquals": object{issuer + ":sub": "job"}}}
	}
	return object{"Effect": effect, "Action": "sts:AssumeRole", "Principal": w.drawPrincipal()}
}
