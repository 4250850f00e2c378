//go:build scenarios

package noninterference

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// kind is what a drawn key is. In the last two, the drawn rights are only a limit. Their parent has all rights in the
// buckets of the victim and over its identities, and the bucket's policy allows it everything too.
type kind string

const (
	plainKey       kind = ""
	userKey        kind = "the key of a user"
	roleSession    kind = "a session of a role"
	limitedKey     kind = "the limited key of a user"
	limitedSession kind = "a limited session"
)

func (k *key) isLimited() bool { return k.kind == limitedKey || k.kind == limitedSession }
func (k *key) isSession() bool { return k.kind == roleSession || k.kind == limitedSession }

// isGuest reports whether k needs both its own Allow and the bucket's.
func (k *key) isGuest() bool { return k.kind != plainKey && k.owner != victim }

// isKeptOut reports whether k has only one of the two.
func (k *key) isKeptOut() bool {
	return k.isGuest() && !(k.form == byBucketPolicy && k.hasWildcard || k.form != byBucketPolicy && k.isInvited)
}

// drawIdentities returns one key for each way to get rights from an identity.
func (w *world) drawIdentities() []*key {
	stranger := func() string { return draw(w, neighbour, protocol.DefaultOwner) }
	either := func() kind { return draw(w, userKey, roleSession) }
	own := func() form { return draw(w, byGrants, byKeyPolicy) }
	guests := draw(w, [2]kind{userKey, roleSession}, [2]kind{roleSession, userKey})
	return []*key{
		{kind: either(), owner: victim},
		{kind: limitedKey, owner: victim, form: own()},
		{kind: limitedSession, owner: victim, form: byKeyPolicy},
		{kind: guests[0], owner: stranger(), form: own(), lists: everything, reads: openFolder, writes: true, hasWildcard: true, manages: true},
		{kind: either(), owner: stranger(), form: byBucketPolicy, hasWildcard: draw(w, false, true)},
		{kind: guests[1], owner: stranger(), form: own(), isInvited: true},
	}
}

// arn returns the name of k in policies.
func (k *key) arn() string {
	switch k.kind {
	case userKey, limitedKey:
		return access.NewARN(k.owner, access.KindUser, "/", "user-"+k.id).String()
	case roleSession:
		return access.NewARN(k.owner, access.KindRole, "/", "role-"+k.id).String()
	}
	return "arn:aws:iam::" + k.owner + ":user/" + k.id
}

func allowEverythingIn(bucket string) statement {
	return statement{"Effect": "Allow", "Action": "s3:*", "Resource": []string{"arn:aws:s3:::" + bucket, "arn:aws:s3:::" + bucket + "/*"}}
}

// invitation returns what a bucket's policy gives to k beyond its drawn rights.
func (k *key) invitation(bucket string) []statement {
	if !k.isInvited && !k.isLimited() {
		return nil
	}
	s := allowEverythingIn(bucket)
	s["Principal"] = map[string]string{"AWS": k.arn()}
	return []statement{s}
}

func (w *world) parseGrants(texts ...string) (grants []*pb.Grant) {
	for _, text := range texts {
		g, err := access.ParseGrant(text)
		w.must(err)
		grants = append(grants, identities.GrantToPB(g))
	}
	return grants
}

func (w *world) putIdentity(x *pb.Identity) *pb.Identity {
	w.t.Helper()
	ans, err := admin.New(w.operator).PutIdentity(w.t.Context(), &pb.IdentityPutRequest{Identity: x})
	w.must(err)
	return ans.GetIdentity()
}

// attach gives x a document, inline or as a named policy.
func (w *world) attach(x *pb.Identity, document string) {
	switch {
	case document == "":
	case draw(w, false, true):
		x.InlinePolicies = []*pb.InlinePolicy{{Name: "drawn", Document: document}}
	default:
		policy := &pb.Identity{Kind: identities.Policy, Owner: x.Owner, Name: "of-" + x.Name}
		identities.SetDocument(policy, document)
		x.Attached = []string{w.putIdentity(policy).GetName()}
	}
}

func trustOf(principal string) string {
	return string(policyOf(statement{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": map[string]string{"AWS": principal}}))
}

// addIdentity makes a key that is not plain, and its key file.
func (w *world) addIdentity(k *key) {
	grants, document := w.parseGrants(k.grants()...), k.ownPolicy()
	wide := w.parseGrants(allVerbs+"*", "identity")
	q := &pb.KeyImportRequest{Id: k.id, Secret: secretOf(k.id), Owner: &k.owner}
	assume := url.Values{"Action": {"AssumeRole"}, "RoleSessionName": {"walk"}}
	switch k.kind {
	case userKey:
		group := &pb.Identity{Kind: identities.Group, Owner: k.owner, Name: "group-" + k.id}
		user := &pb.Identity{Kind: identities.User, Owner: k.owner, Name: "user-" + k.id, Groups: []string{group.Name}}
		draw(w, user, group).Grants = grants
		w.attach(draw(w, user, group), document)
		w.putIdentity(group)
		q.User = w.putIdentity(user).GetName()
	case limitedKey:
		q.User = w.putIdentity(&pb.Identity{Kind: identities.User, Owner: k.owner, Name: "user-" + k.id, Grants: wide}).GetName()
		q.Grants, q.Policy = grants, &document
	case roleSession:
		role := &pb.Identity{Kind: identities.Role, Owner: k.owner, Name: "role-" + k.id, Grants: grants, TrustPolicy: trustOf("arn:aws:iam::" + k.owner + ":user/" + k.id)}
		w.attach(role, document)
		w.putIdentity(role)
		q.Grants = wide // none of which the session has
		assume.Set("RoleArn", k.arn())
	case limitedSession:
		q.Grants = wide
		assume.Set("Policy", string(policyOf(append(k.ownStatements(), allowEverythingIn(k.ownBucket()), allowEverythingIn(forkOf(k.ownBucket())))...)))
	}
	_, err := admin.New(w.operator).ImportKey(w.t.Context(), q)
	w.must(err)
	if k.isSession() {
		w.sessions[k.id] = w.beginSession(k.id, assume)
	}
	c := w.credentialsOf(k.id)
	text := fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", c.ID, c.SecretText())
	if c.Token != "" {
		text = fmt.Appendf(text, "aws_session_token = %s\n", string(c.Token))
	}
	w.write(k.id+".key", text)
}

// credentialsOf returns the session that stands for an id, or else the key.
func (w *world) credentialsOf(id string) access.Key {
	if session, ok := w.sessions[id]; ok {
		return session
	}
	key, err := access.NewKey(id, secretOf(id))
	w.must(err)
	return key
}

// query signs a request of STS or IAM, and forwards it as a gateway does.
func (w *world) query(id, service string, params url.Values) *pb.QueryAnswer {
	w.t.Helper()
	return w.forward(id, service, "POST\n/\n", []byte(params.Encode()))
}

// forward takes the first three lines of the canonical request as target.
func (w *world) forward(id, service, target string, body []byte) *pb.QueryAnswer {
	w.t.Helper()
	const region = "" // as MinIO's admin calls require
	key, stamp := w.credentialsOf(id), time.Now().UTC().Format("20060102T150405Z")
	canonical := fmt.Appendf(nil, "%s\nhost:ashlar\n\nhost\n%x", target, sha256.Sum256(body))
	mac := hmac.New(sha256.New, key.SigningKey(stamp[:8], region, service))
	mac.Write(fmt.Appendf(nil, "AWS4-HMAC-SHA256\n%s\n%s/%s/%s/aws4_request\n%x", stamp, stamp[:8], region, service, sha256.Sum256(canonical)))
	ans := &pb.QueryAnswer{}
	w.ask(protocol.PathQuery, &pb.QueryRequest{
		Body: body, KeyId: key.ID, Token: string(key.Token), CanonicalRequest: canonical, Stamp: stamp, Region: region, Service: service, Signature: mac.Sum(nil),
	}, ans)
	return ans
}

func (w *world) beginSession(id string, params url.Values) access.Key {
	w.t.Helper()
	var result struct {
		ID     string `xml:"AssumeRoleResult>Credentials>AccessKeyId"`
		Secret string `xml:"AssumeRoleResult>Credentials>SecretAccessKey"`
		Token  string `xml:"AssumeRoleResult>Credentials>SessionToken"`
	}
	ans := w.query(id, "sts", params)
	if err := xml.Unmarshal(ans.GetBody(), &result); err != nil || result.Token == "" {
		w.t.Fatalf("%s gets no session: %s", id, ans.GetBody())
	}
	key, err := access.NewTemporaryKey(result.ID, result.Secret, result.Token)
	w.must(err)
	return key
}

// clerk is the name of a user, a group, a role and a policy of the victim, which every key knows. clerkKey is that user's.
const clerk, clerkKey = "clerk", "clerk-key"

var clerkKinds = []pb.IdentityKind{identities.User, identities.Group, identities.Role, identities.Policy}

// plantIdentities gives the victim identities with marks. It returns the known user.
func (w *world) plantIdentities() (user *pb.Identity) {
	mark := func() string { return w.newMark(access.Identities, nobodys) }
	for _, kind := range clerkKinds {
		for _, name := range []string{mark(), clerk} {
			x := &pb.Identity{Kind: kind, Owner: victim, Name: name, Path: "/" + mark() + "/"}
			rights := allowEverythingIn(plain)
			rights["Sid"] = mark()
			if kind == identities.Policy {
				identities.SetDocument(x, string(policyOf(rights)))
			} else {
				x.InlinePolicies = []*pb.InlinePolicy{{Name: clerk, Document: string(policyOf(rights))}}
			}
			if kind == identities.Role {
				x.TrustPolicy = trustOf("*")
			}
			if x = w.putIdentity(x); kind == identities.User {
				user = x
			}
		}
	}
	_, err := admin.New(w.operator).ImportKey(w.t.Context(), &pb.KeyImportRequest{Id: clerkKey, Secret: secretOf(clerkKey), Name: mark(), Owner: new(victim), User: clerk})
	w.must(err)
	return user
}

// identityProbes returns requests about the identities of the victim. user is its known one.
func identityProbes(user *pb.Identity) (all []nativeProbe) {
	add := func(path string, u use, requests ...rpc.Message) {
		for _, q := range requests {
			all = append(all, nativeProbe{path, u, q})
		}
	}
	refs := []*pb.IdentityRef{{Kind: identities.User, Id: user.GetId()}}
	for _, kind := range clerkKinds {
		refs = append(refs, &pb.IdentityRef{Kind: kind, Owner: victim, Name: clerk})
	}
	for _, ref := range refs {
		add(protocol.PathIdentityGet, reads, &pb.IdentityGetRequest{Identity: ref})
		add(protocol.PathIdentityList, reads, &pb.IdentityListRequest{Using: ref}, &pb.IdentityListRequest{Kind: ref.Kind, Owner: victim})
		add(protocol.PathIdentityDelete, alters, &pb.IdentityDeleteRequest{Identity: ref})
		add(protocol.PathSessionsRevoke, alters, &pb.SessionsRevokeRequest{Identity: ref})
	}
	add(protocol.PathIdentityList, reads, &pb.IdentityListRequest{AllOwners: true}, &pb.IdentityListRequest{AllOwners: true, Limit: 1})
	add(protocol.PathIdentityPut, alters,
		&pb.IdentityPutRequest{Identity: &pb.Identity{Kind: identities.User, Owner: victim, Name: "intruder"}},
		&pb.IdentityPutRequest{Identity: &pb.Identity{Kind: identities.User, Id: user.GetId(), Name: "intruder"}, IfVersion: user.GetVersion()},
		&pb.IdentityPutRequest{Identity: &pb.Identity{Kind: identities.User, Id: user.GetId(), Name: "intruder"}, DryRun: true})
	add(protocol.PathSessionsRevoke, alters, &pb.SessionsRevokeRequest{All: true})
	add(protocol.PathKeyList, reads, &pb.KeyListRequest{}, &pb.KeyListRequest{Id: clerkKey}, &pb.KeyListRequest{Owner: victim}, &pb.KeyListRequest{Owner: victim, User: clerk})
	add(protocol.PathKeyCreate, alters, &pb.KeyCreateRequest{Owner: victim, User: clerk}, &pb.KeyCreateRequest{Owner: victim, Grants: []*pb.Grant{{Verbs: uint32(access.All)}}})
	for _, id := range []string{clerkKey, "control"} {
		add(protocol.PathKeyRotate, alters, &pb.KeyRotateRequest{Id: id})
		add(protocol.PathKeySet, alters, &pb.KeySetRequest{Id: id, Inactive: true})
		add(protocol.PathKeyRevoke, alters, &pb.KeyRevokeRequest{Id: id})
	}
	return all
}

// walkIdentities sends the probes, and the like as requests of STS and IAM.
func (v *visit) walkIdentities(changes bool) {
	for _, p := range identityProbes(v.w.clerk) {
		if (p.use != reads) == changes {
			_ = v.ask(p.path, p.request)
		}
	}
	policy := access.NewARN(victim, access.KindPolicy, "/", clerk).String()
	queries := []string{"ListUsers", "ListRoles", "GetUser&UserName=clerk", "GetRole&RoleName=clerk", "ListAccessKeys&UserName=clerk", "GetPolicy&PolicyArn=" + policy, "ListEntitiesForPolicy&PolicyArn=" + policy}
	if changes {
		queries = []string{"CreateAccessKey&UserName=clerk", "DeleteAccessKey&UserName=clerk&AccessKeyId=" + clerkKey, "DeleteRolePolicy&RoleName=clerk&PolicyName=clerk", "DeletePolicy&PolicyArn=" + policy}
	}
	for _, text := range queries {
		params, err := url.ParseQuery("Version=2010-05-08&Action=" + text)
		v.w.must(err)
		v.judge("IAM "+text, v.w.query(v.key.id, "iam", params).GetBody())
	}
	if !changes {
		return
	}
	role := access.NewARN(victim, access.KindRole, "/", clerk).String()
	ans := v.w.query(v.key.id, "sts", url.Values{"Action": {"AssumeRole"}, "RoleSessionName": {"walk"}, "RoleArn": {role}})
	if v.judge("AssumeRole", ans.GetBody()); ans.GetStatus() != http.StatusForbidden || ans.GetCode() != "AccessDenied" {
		v.w.t.Errorf("%s asks for the victim's role, and gets %s", v.key, ans.GetBody())
	}
}

// observeIdentities returns what an operator sees of the victim's identities and keys.
func (w *world) observeIdentities() (seen string) {
	operator := admin.New(w.operator)
	for x, err := range operator.Identities(w.t.Context(), &pb.IdentityListRequest{Owner: victim}) {
		w.must(err)
		seen += fmt.Sprintln(x.GetName(), x.GetVersion(), x.GetSessionsEnded())
	}
	keys := &pb.KeyListAnswer{}
	w.ask(protocol.PathKeyList, &pb.KeyListRequest{}, keys)
	for _, k := range keys.GetKeys() {
		if k.GetOwner() == victim {
			seen += fmt.Sprintln(k.GetId(), k.GetVersion())
		}
	}
	return seen
}
