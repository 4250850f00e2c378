package keys_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// people is a log with identities of the default owner.
type people struct {
	*testing.T
	log   *log
	verbs *keys.Verbs
	made  byte
}

func newPeople(t *testing.T) *people {
	l := newLog(t)
	return &people{T: t, log: l, verbs: newVerbs(l)}
}

func (p *people) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *people) apply(cmd *record.Command) *record.Result {
	p.Helper()
	result, err := p.log.propose(p.Context(), cmd)
	p.must(err)
	return result
}

func (p *people) newID(kind pb.IdentityKind) string {
	p.made++
	return identities.MakeID(kind, [identities.RandomSize]byte{p.made})
}

// put creates x, or replaces it if it has an id.
func (p *people) put(x *pb.Identity) *pb.Identity {
	p.Helper()
	put := &record.PutIdentity{}
	if x.Id == "" {
		x.Id, x.Owner, x.Path = p.newID(x.Kind), protocol.DefaultOwner, "/"
	} else {
		p.read(func(r state.Reader) {
			old, err := state.IdentityByID(r, x.Id)
			p.must(err)
			put.IfVersion = old.Version
		})
	}
	put.Identity = proto.CloneOf(x)
	p.apply(&record.Command{Body: &record.Command_PutIdentity{PutIdentity: put}})
	return x
}

func (p *people) read(fn func(state.Reader)) {
	view := p.log.table.View()
	fn(view)
	p.must(view.Close())
}

func (p *people) newKey(q *pb.KeyCreateRequest) access.Key {
	p.Helper()
	made, err := p.verbs.Create(p.Context(), q)
	p.must(err)
	key, err := access.NewKey(made.GetKey().GetId(), made.GetSecret())
	p.must(err)
	return key
}

func (p *people) issue(s keys.Session) access.Key {
	p.Helper()
	p.read(func(r state.Reader) {
		cluster, err := state.ClusterRow(r)
		p.must(err)
		s.Owner, s.Issued = protocol.DefaultOwner, state.PresentVersion(cluster)
	})
	key, _, err := p.verbs.Issue(p.Context(), s, time.Hour)
	p.must(err)
	return key
}

// expect compares what a key may do in the bucket docs: "admin", the letters r and w, or "refused".
func (p *people) expect(when string, key access.Key, want string) {
	p.Helper()
	got := "refused"
	holder, err := p.verbs.CheckProof(p.Context(), key.Authorize(nil), nil)
	if protocol.KindOf(err) != protocol.Unauthorized {
		p.must(err)
		got = describeRights(holder.Principal())
	}
	if got != want {
		p.Errorf("%s: %q, want %q (%v)", when, got, want, err)
	}
}

func describeRights(who access.Principal) (letters string) {
	if who.IsOperator() {
		return "admin"
	}
	for i, action := range []access.Action{access.GetObject, access.PutObject} {
		if access.Decide(&who, access.Request{Action: action, Bucket: "docs", Name: "a"}, &access.Bucket{Owner: who.Owner}, nil).Allowed {
			letters += "rw"[i : i+1]
		}
	}
	return letters
}

func documentOf(effect, action string) string {
	return `{"Statement": {"Effect": "` + effect + `", "Action": "` + action + `", "Resource": "*"}}`
}

func namedPolicy(name, document string) *pb.Identity {
	policy := &pb.Identity{Kind: identities.Policy, Name: name}
	identities.SetDocument(policy, document)
	return policy
}

func everywhere(verbs access.Verbs) []*pb.Grant { return []*pb.Grant{{Verbs: uint32(verbs)}} }

// Each step fills the cache for the next one.
func TestEveryChangeOfRightsHoldsAtOnce(t *testing.T) {
	p := newPeople(t)
	policy := p.put(namedPolicy("docs", documentOf("Allow", "s3:GetObject")))
	group := p.put(&pb.Identity{Kind: identities.Group, Name: "staff"})
	user := p.put(&pb.Identity{Kind: identities.User, Name: "ann"})
	key, session := p.newKey(&pb.KeyCreateRequest{User: "ann"}), p.issue(keys.Session{User: user.Id})
	for _, step := range []struct {
		what   string
		row    *pb.Identity
		change func()
		want   string
	}{
		{"at first", user, func() {}, ""},
		{"in an empty group", user, func() { user.Groups = []string{"staff"} }, ""},
		{"with the group's policy", group, func() { group.Attached = []string{"docs"} }, "r"},
		{"with its next version", policy, func() { identities.SetDocument(policy, documentOf("Allow", "s3:*")) }, "rw"},
		{"with its former one", policy, func() { policy.DefaultVersion = 1 }, "r"},
		{"with a grant of the group", group, func() { group.Grants = everywhere(access.Write) }, "rw"},
		{"with an own Deny", user, func() {
			user.InlinePolicies = []*pb.InlinePolicy{{Name: "no", Document: documentOf("Deny", "s3:Get*")}}
		}, "w"},
		{"in a disabled group", group, func() { group.Disabled = true }, ""},
		{"in an enabled one", group, func() { group.Disabled = false }, "w"},
		{"outside the group", user, func() { user.Groups = nil }, ""},
		{"with a built-in policy", user, func() { user.Attached = []string{"readwrite"} }, "w"},
		{"back in the group", user, func() { user.Groups = []string{"staff"} }, "w"},
		{"with the group's Deny", policy, func() { identities.SetDocument(policy, documentOf("Deny", "s3:Put*")) }, ""},
		{"with the Deny of a disabled group", group, func() { group.Disabled = true }, ""},
		{"disabled", user, func() { user.Disabled = true }, "refused"},
	} {
		step.change()
		p.put(step.row)
		p.expect("the key "+step.what, key, step.want)
		p.expect("the session "+step.what, session, step.want)
	}
}

// What a request has read from an old state must not stay in the cache for a new one.
func TestAnOldViewLeavesNoOldRights(t *testing.T) {
	p := newPeople(t)
	group := p.put(&pb.Identity{Kind: identities.Group, Name: "staff", Grants: everywhere(access.All)})
	p.put(&pb.Identity{Kind: identities.User, Name: "ann", Groups: []string{"staff"}})
	key, old := p.newKey(&pb.KeyCreateRequest{User: "ann"}), p.log.table.View()
	group.Grants = everywhere(access.Read)
	p.put(group)
	p.expect("after the change", key, "r")
	p.log.behind = old
	p.expect("in the old view", key, "rw")
	p.log.behind = nil
	p.expect("after that", key, "r")
}

func TestAMirroredAdminHoldsOnlyInTheConsole(t *testing.T) {
	p := newPeople(t)
	provider := p.put(&pb.Identity{Kind: identities.Provider, Name: "corp", Provider: &pb.Provider{Issuer: "https://id.example", Audiences: []string{"ashlar"}}})
	mirror := func(name string, verbs access.Verbs) {
		p.put(&pb.Identity{Kind: identities.Group, Name: name, Grants: everywhere(verbs), Mirror: &pb.Mirror{Provider: "corp", Group: name}})
	}
	mirror("ops", access.Admin)
	mirror("staff", access.Read)
	signIn := func(groups ...string) string {
		q := &record.SignIn{ProviderId: provider.Id, Subject: "1", ClaimedGroups: groups, NewUserId: p.newID(identities.User), Names: []string{"ann"}}
		p.read(func(r state.Reader) {
			row, err := state.IdentityByID(r, provider.Id)
			p.must(err)
			q.Verified = row.Version
		})
		return p.apply(&record.Command{Body: &record.Command_SignIn{SignIn: q}}).GetIdentity().GetId()
	}
	user := signIn("ops", "staff")
	console := p.issue(keys.Session{User: user, Console: true})
	p.expect("the sign-in", console, "admin")
	p.expect("another session", p.issue(keys.Session{User: user}), "r")
	p.expect("a limited sign-in", p.issue(keys.Session{User: user, Console: true, Limits: []keys.Limit{{Attached: []string{"readwrite"}}}}), "r")
	p.expect("a key", p.newKey(&pb.KeyCreateRequest{User: "ann"}), "r")
	signIn("staff")
	p.expect("the sign-in after the person has left the group", console, "r")
}

func TestALimitDoesNotOutliveItsPolicies(t *testing.T) {
	p := newPeople(t)
	policy := p.put(namedPolicy("no-writes", documentOf("Deny", "s3:Put*")))
	user := p.put(&pb.Identity{Kind: identities.User, Name: "ann", Grants: everywhere(access.All)})
	session := p.issue(keys.Session{User: user.Id, Limits: []keys.Limit{{Attached: []string{"readwrite", policy.Id}}}})
	p.expect("with the Deny", session, "r")
	holder, err := p.verbs.CheckProof(t.Context(), session.Authorize(nil), nil)
	if p.must(err); !slices.Equal(holder.Describe().GetIds(), []string{user.Id, policy.Id}) || holder.KeyID() != user.Id {
		t.Errorf("its jobs end with %v, and its requests count for %s", holder.Describe(), holder.KeyID())
	}
	p.apply(&record.Command{Body: &record.Command_RemoveIdentity{RemoveIdentity: &record.RemoveIdentity{Id: policy.Id}}})
	p.expect("without it", session, "refused")
}

func TestNoSessionBeginsThatEveryRequestWouldRefuse(t *testing.T) {
	p := newPeople(t)
	user := p.put(&pb.Identity{Kind: identities.User, Name: "ann", Grants: everywhere(access.All)})
	costly := `{"Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": ["*", "arn:aws:s3:::` + strings.Repeat("*a", access.MaxPolicyCost) + `*"]}}`
	var ids []string
	for i := range access.MaxActorCost/access.MaxPolicyCost + 1 {
		ids = append(ids, p.put(namedPolicy(fmt.Sprint("costly", i), costly)).Id)
	}
	p.expect("with all but one", p.issue(keys.Session{User: user.Id, Limits: []keys.Limit{{Attached: ids[1:]}}}), "rw")
	if _, _, err := p.verbs.Issue(t.Context(), keys.Session{User: user.Id, Limits: []keys.Limit{{Attached: ids}}}, time.Hour); protocol.KindOf(err) != protocol.LimitExceeded {
		t.Errorf("with all: %v", err)
	}
}

func TestTheLimitOfAUsersKeyIsNoRight(t *testing.T) {
	p := newPeople(t)
	p.put(&pb.Identity{Kind: identities.User, Name: "ann", Grants: everywhere(access.Read)})
	key := p.newKey(&pb.KeyCreateRequest{User: "ann", Grants: everywhere(access.All)})
	p.expect("the key", key, "r")
	p.read(func(r state.Reader) {
		row, err := state.FindKey(r, key.ID)
		if p.must(err); describeRights(p.verbs.HolderOf(row, protocol.Version{}).Principal()) != "" {
			t.Error("HolderOf takes the limit for a right")
		}
	})
}
