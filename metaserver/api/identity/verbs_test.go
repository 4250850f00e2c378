package identity

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const allowRead = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*"}]}`

// world is Verbs on a state machine in memory.
type world struct {
	*testing.T
	*Verbs
	table *table.Memory
	// The contexts of requests from an operator, and from keys of two owners with the grant identity.
	operator, acme, rival context.Context
}

type senderKey struct{}

func newWorld(t *testing.T) *world {
	w := &world{T: t, table: table.NewMemory()}
	machine, err := state.Open(w.table)
	w.want(0, err)
	var mu sync.Mutex
	cfg := keys.Config{
		View:    func(context.Context, pb.Level) (state.View, error) { return w.table.View(), nil },
		Applied: func(context.Context) (state.View, error) { return w.table.View(), nil },
		Sealer:  func() (*keys.Sealer, error) { return keys.OpenSealer(), nil },
		Now:     time.Now,
		Propose: func(_ context.Context, cmd *record.Command) (*record.Result, error) {
			mu.Lock()
			defer mu.Unlock()
			cmd.NowUnixMs = time.Now().UnixMilli()
			entry, _ := (&record.Entry{Commands: []*record.Command{cmd}}).MarshalVT()
			index, _ := machine.Applied()
			results, err := machine.Apply(index+1, 1, entry)
			if err != nil {
				return nil, err
			}
			if r := results[0]; r.Kind != 0 {
				return r, &protocol.Error{Kind: protocol.Kind(r.Kind), Detail: r.Detail}
			}
			return results[0], nil
		},
	}
	w.Verbs = New(Config{Config: cfg, Keys: keys.New(cfg), Sender: func(ctx context.Context) access.Principal { return ctx.Value(senderKey{}).(access.Principal) }})
	w.operator, w.acme, w.rival = w.as("ashlar", access.Admin), w.as("acme", access.Identity), w.as("rival", access.Identity)
	w.ok(cfg.Propose(w.operator, &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: []byte("cluster of users"), Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: state.FeatureLevel},
	}}}))
	t.Cleanup(func() { w.want(0, state.Check(w.table)) })
	return w
}

func (w *world) as(owner string, verbs access.Verbs) context.Context {
	return context.WithValue(w.Context(), senderKey{}, access.Principal{Key: "key", Owner: owner, Grants: access.Grants{{Verbs: verbs}}})
}

func (w *world) want(kind protocol.Kind, err error) {
	w.Helper()
	if protocol.KindOf(err) != kind {
		w.Fatalf("%v; want %s", err, kind)
	}
}

func (w *world) ok(_ any, err error) {
	w.Helper()
	w.want(0, err)
}

func errOf(_ any, err error) error { return err }

func (w *world) create(ctx context.Context, x *pb.Identity) *pb.IdentityRef {
	w.Helper()
	ans, err := w.Put(ctx, &pb.IdentityPutRequest{Identity: x})
	w.want(0, err)
	return identities.Ref(ans.Identity)
}

func (w *world) edit(ctx context.Context, ref *pb.IdentityRef, edit func(*pb.Identity)) error {
	return errOf(w.Update(ctx, ref, func(x *pb.Identity) error { edit(x); return nil }))
}

func (w *world) createKey(ctx context.Context, q *pb.KeyCreateRequest) string {
	w.Helper()
	ans, err := w.CreateKey(ctx, q)
	w.want(0, err)
	return ans.Key.Id
}

func newPolicy(name, document string) *pb.Identity {
	x := &pb.Identity{Kind: identities.Policy, Name: name}
	identities.SetDocument(x, document)
	return x
}

func newProvider(owner string) *pb.Identity {
	return &pb.Identity{Kind: identities.Provider, Owner: owner, Name: "sso", Provider: &pb.Provider{Issuer: "https://sso.example", Audiences: []string{"ashlar"}, ClientId: "console"}}
}

func newPerson(owner, name string) *pb.Identity {
	return &pb.Identity{Kind: identities.User, Owner: owner, Name: name, Account: &pb.Account{Provider: "sso", Subject: name, SignedInUnixMs: time.Now().UnixMilli()}}
}

func TestOwnersStayApart(t *testing.T) {
	w := newWorld(t)
	ann := w.create(w.acme, &pb.Identity{Kind: identities.User, Name: "ann"})
	annKey := w.createKey(w.acme, &pb.KeyCreateRequest{User: "ann"})
	plainKey := w.createKey(w.operator, &pb.KeyCreateRequest{Owner: "rival"})
	byID := &pb.IdentityRef{Kind: identities.User, Id: ann.Id}
	found, err := w.Get(w.operator, &pb.IdentityGetRequest{Identity: byID})
	w.want(0, err)
	version := found.Identity.Version
	for ctx, refs := range map[context.Context]map[*pb.IdentityRef]protocol.Kind{
		w.rival:                  {ann: protocol.Unauthorized, byID: protocol.NotFound, {Kind: identities.User, Name: "ann"}: protocol.NotFound},
		w.as("acme", access.All): {ann: protocol.Unauthorized},
	} {
		for ref, kind := range refs {
			w.want(kind, errOf(w.Get(ctx, &pb.IdentityGetRequest{Identity: ref})))
			w.want(kind, errOf(w.List(ctx, &pb.IdentityListRequest{Using: ref})))
			w.want(kind, errOf(w.Delete(ctx, &pb.IdentityDeleteRequest{Identity: ref})))
			w.want(kind, errOf(w.RevokeSessions(ctx, &pb.SessionsRevokeRequest{Identity: ref})))
			w.want(kind, errOf(w.Put(ctx, &pb.IdentityPutRequest{IfVersion: version, Identity: &pb.Identity{Kind: ref.Kind, Owner: ref.Owner, Name: ref.Name, Id: ref.Id, Disabled: true}})))
		}
	}
	w.want(protocol.Unauthorized, errOf(w.Put(w.rival, &pb.IdentityPutRequest{Identity: &pb.Identity{Kind: identities.User, Owner: "acme", Name: "spy"}})))
	w.want(protocol.Unauthorized, errOf(w.CreateKey(w.rival, &pb.KeyCreateRequest{Owner: "acme", User: "ann"})))
	w.want(protocol.Unauthorized, errOf(w.CreateKey(w.rival, &pb.KeyCreateRequest{Owner: "rival"})))
	w.want(protocol.Unauthorized, errOf(w.ListKeys(w.rival, &pb.KeyListRequest{Owner: "acme"})))
	for _, id := range []string{annKey, plainKey} {
		w.want(protocol.NotFound, errOf(w.ListKeys(w.rival, &pb.KeyListRequest{Id: id})))
		w.want(protocol.NotFound, errOf(w.RotateKey(w.rival, &pb.KeyRotateRequest{Id: id})))
		w.want(protocol.NotFound, errOf(w.SetKey(w.rival, &pb.KeySetRequest{Id: id, Inactive: true})))
		w.want(protocol.NotFound, errOf(w.RevokeKey(w.rival, &pb.KeyRevokeRequest{Id: id})))
	}
	for ctx, want := range map[context.Context][2]int{w.rival: {0, 0}, w.acme: {1, 1}, w.operator: {1, 2}} {
		listed, err := w.List(ctx, &pb.IdentityListRequest{AllOwners: true})
		w.want(0, err)
		keys, err := w.ListKeys(ctx, &pb.KeyListRequest{})
		if got := [2]int{len(listed.Identities), len(keys.GetKeys())}; got != want || err != nil {
			t.Errorf("%v identities and keys, not %v: %v", got, want, err)
		}
	}
	w.ok(w.RotateKey(w.acme, &pb.KeyRotateRequest{Id: annKey}))
	if set, err := w.SetKey(w.acme, &pb.KeySetRequest{Id: annKey, Inactive: true}); err != nil || !set.Key.Inactive || set.Key.User != "ann" {
		t.Error(set, err)
	}
	// A tenant cannot choose an id, but its request can be repeated.
	w.ok(w.Delete(w.acme, &pb.IdentityDeleteRequest{Identity: ann}))
	twin := &pb.Identity{Kind: identities.User, Name: "ann", Id: ann.Id}
	if first, again := w.create(w.rival, twin), w.create(w.rival, twin); first.Id == ann.Id || first.Id != again.Id {
		t.Errorf("asking twice for %s gives %s and %s", ann.Id, first.Id, again.Id)
	}
}

func TestOnlyOperatorsSayWhoGetsIn(t *testing.T) {
	w := newWorld(t)
	mirror := func() *pb.Identity {
		return &pb.Identity{Kind: identities.Group, Owner: "acme", Name: "admins", Mirror: &pb.Mirror{Provider: "sso", Group: "ops"}, Grants: []*pb.Grant{{Verbs: uint32(access.Admin)}}}
	}
	var refs []*pb.IdentityRef
	for _, x := range []*pb.Identity{newProvider("acme"), mirror(), newPerson("acme", "pat")} {
		w.want(protocol.Unauthorized, errOf(w.Put(w.acme, &pb.IdentityPutRequest{Identity: x})))
		refs = append(refs, w.create(w.operator, x))
	}
	for _, ref := range refs[:2] {
		w.want(protocol.Unauthorized, w.edit(w.acme, ref, func(x *pb.Identity) { x.Mirror, x.Grants, x.Description = nil, nil, "mine" }))
		w.want(protocol.Unauthorized, errOf(w.Delete(w.acme, &pb.IdentityDeleteRequest{Identity: ref})))
	}
	pat := refs[2]
	w.want(protocol.Unauthorized, w.edit(w.acme, pat, func(x *pb.Identity) { x.Account.Subject = "me" }))
	w.want(protocol.Unauthorized, w.edit(w.acme, pat, func(x *pb.Identity) { x.Account = nil }))
	w.want(protocol.InvalidArgument, w.edit(w.acme, pat, func(x *pb.Identity) { x.Groups = []string{"admins"} }))
	w.want(protocol.InvalidArgument, w.edit(w.acme, pat, func(x *pb.Identity) { x.Grants = mirror().Grants }))
	x, err := w.Update(w.acme, pat, func(x *pb.Identity) error {
		x.Description, x.Account.ClaimedGroups, x.Account.SignedInUnixMs = "text", []string{"ops"}, 1<<60
		return nil
	})
	if err != nil || x.Description != "text" || len(x.Account.ClaimedGroups) > 0 {
		t.Errorf("a tenant has made up a sign-in: %v, %v", x, err)
	}
	w.want(protocol.Unauthorized, errOf(w.RevokeSessions(w.acme, &pb.SessionsRevokeRequest{All: true})))
	w.want(protocol.Unauthorized, errOf(w.Settings(w.acme, &pb.IdentitySettingsRequest{})))
	w.want(protocol.InvalidArgument, errOf(w.RevokeSessions(w.operator, &pb.SessionsRevokeRequest{})))
	w.ok(w.Settings(w.operator, &pb.IdentitySettingsRequest{PauseKeysAfterMs: new(uint64(5000))}))
	if settings, err := w.Settings(w.operator, &pb.IdentitySettingsRequest{}); err != nil || settings.PauseKeysAfterMs != 5000 {
		t.Error(settings, err)
	}
}

func TestDocuments(t *testing.T) {
	w := newWorld(t)
	for _, x := range []*pb.Identity{
		newPolicy("bad", "{"),
		{Kind: identities.User, Name: "bad", InlinePolicies: []*pb.InlinePolicy{{Name: "p", Document: "[]"}}},
		{Kind: identities.Role, Name: "bad", TrustPolicy: allowRead},
	} {
		w.want(protocol.MalformedPolicy, errOf(w.Put(w.acme, &pb.IdentityPutRequest{Identity: x, DryRun: true})))
	}
	w.want(protocol.InvalidArgument, errOf(w.Put(w.acme, &pb.IdentityPutRequest{})))
	sent := "\n\t" + allowRead + " "
	w.ok(w.Put(w.acme, &pb.IdentityPutRequest{Identity: newPolicy("read", allowRead), DryRun: true}))
	if found, err := w.Get(w.acme, &pb.IdentityGetRequest{Identity: w.create(w.acme, newPolicy("read", sent))}); err != nil || identities.Document(found.Identity) != sent {
		t.Error(found, err)
	}
	builtin := &pb.IdentityRef{Kind: identities.Policy, Name: "ReadOnly"}
	if found, err := w.Get(w.acme, &pb.IdentityGetRequest{Identity: builtin}); err != nil || !found.Identity.BuiltIn || identities.Document(found.Identity) == "" {
		t.Error(found, err)
	}
	w.want(protocol.InvalidArgument, w.edit(w.acme, builtin, func(x *pb.Identity) { identities.SetDocument(x, allowRead) }))
	w.want(protocol.InvalidArgument, errOf(w.Delete(w.acme, &pb.IdentityDeleteRequest{Identity: builtin})))
}

// Whoever assumed such a role would get their own rights instead, which may be wider.
func TestNoRoleIsNamedSelf(t *testing.T) {
	w := newWorld(t)
	const trust = `{"Statement": {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "acme"}}}`
	role := w.create(w.acme, &pb.Identity{Kind: identities.Role, Name: "ci", TrustPolicy: trust})
	w.want(protocol.InvalidArgument, errOf(w.Put(w.acme, &pb.IdentityPutRequest{Identity: &pb.Identity{Kind: identities.Role, Name: "self", TrustPolicy: trust}})))
	w.want(protocol.InvalidArgument, w.edit(w.acme, role, func(x *pb.Identity) { x.Name = "Self" }))
	w.create(w.acme, &pb.Identity{Kind: identities.User, Name: "self"})
}

// TestTotalsAreBounded fills a user's rights, and then tries each way to add more.
func TestTotalsAreBounded(t *testing.T) {
	w := newWorld(t)
	const size = 16 << 10
	large := strings.Replace(allowRead, `"Effect"`, `"Sid": "`+strings.Repeat("x", size-len(allowRead)-100)+`", "Effect"`, 1)
	var names []string
	for i := range access.MaxActorSize / size {
		names = append(names, w.create(w.acme, newPolicy(fmt.Sprint("p", i), large)).Name)
	}
	small := w.create(w.acme, newPolicy("small", allowRead))
	group := w.create(w.acme, &pb.Identity{Kind: identities.Group, Name: "staff", Attached: []string{"small"}})
	w.create(w.acme, &pb.Identity{Kind: identities.Group, Name: "large", Attached: names[:1]})
	ann := w.create(w.acme, &pb.Identity{Kind: identities.User, Name: "ann", Attached: names, Groups: []string{"staff"}})
	inline := func(x *pb.Identity) { x.InlinePolicies = []*pb.InlinePolicy{{Name: "more", Document: large}} }
	w.want(protocol.LimitExceeded, w.edit(w.acme, ann, inline))
	w.want(protocol.LimitExceeded, w.edit(w.acme, ann, func(x *pb.Identity) { x.Groups = []string{"large"} }))
	w.want(protocol.LimitExceeded, w.edit(w.acme, group, inline))
	w.want(protocol.LimitExceeded, w.edit(w.acme, small, func(x *pb.Identity) { identities.SetDocument(x, large) }))
	w.want(0, w.edit(w.acme, group, func(x *pb.Identity) { inline(x); x.Disabled = true }))
	w.want(protocol.LimitExceeded, w.edit(w.acme, group, func(x *pb.Identity) { x.Disabled = false }))
}

func TestConcurrentUpdatesLoseNothing(t *testing.T) {
	w := newWorld(t)
	ann := w.create(w.acme, &pb.Identity{Kind: identities.User, Name: "ann"})
	var all sync.WaitGroup
	for i := range protocol.MaxAttachedPolicies {
		name := w.create(w.acme, newPolicy(fmt.Sprint("p", i), allowRead)).Name
		all.Go(func() {
			if err := w.edit(w.acme, ann, func(x *pb.Identity) { x.Attached = append(x.Attached, name) }); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	// This one is sure to meet another change.
	tries := 0
	x, err := w.Update(w.acme, ann, func(x *pb.Identity) error {
		if tries++; tries == 1 {
			w.want(0, w.edit(w.acme, ann, func(x *pb.Identity) { x.Description = "text" }))
		}
		x.Disabled = true
		return nil
	})
	if err != nil || len(x.Attached) != protocol.MaxAttachedPolicies || x.Description != "text" || !x.Disabled {
		t.Error(x, err)
	}
}

func TestOnlyRevocationsOfTenantsArePaced(t *testing.T) {
	w := newWorld(t)
	ann := w.create(w.acme, &pb.Identity{Kind: identities.User, Name: "ann"})
	w.want(0, w.edit(w.acme, ann, func(x *pb.Identity) { x.Disabled = true }))
	paid := w.pace.paid["acme"]
	w.want(protocol.Conflict, errOf(w.Delete(w.acme, &pb.IdentityDeleteRequest{OnlyIfEmpty: true, Identity: w.create(w.acme, &pb.Identity{Kind: identities.User, Name: "bob", Attached: []string{"readonly"}})})))
	w.want(0, w.edit(w.acme, ann, func(x *pb.Identity) { x.Description = "text" }))
	if later := w.pace.paid["acme"]; paid.IsZero() || later.After(paid) && later.After(time.Now()) {
		t.Errorf("paid until %v, and then %v", paid, later)
	}
	w.pace.paid["acme"] = time.Now().Add(time.Hour)
	key := w.createKey(w.acme, &pb.KeyCreateRequest{User: w.create(w.acme, &pb.Identity{Kind: identities.User, Name: "eve"}).Name})
	enable := func(x *pb.Identity) { x.Disabled = false }
	w.want(protocol.Busy, w.edit(w.acme, ann, enable))
	w.want(protocol.Busy, errOf(w.Delete(w.acme, &pb.IdentityDeleteRequest{Identity: ann})))
	w.want(protocol.Busy, errOf(w.RevokeSessions(w.acme, &pb.SessionsRevokeRequest{Identity: ann})))
	w.want(protocol.Busy, errOf(w.RevokeKey(w.acme, &pb.KeyRevokeRequest{Id: key})))
	w.want(0, w.edit(w.operator, ann, enable))
}

func TestClientSecret(t *testing.T) {
	w := newWorld(t)
	const secret = "the client secret"
	made, err := w.Put(w.operator, &pb.IdentityPutRequest{Identity: newProvider(""), ClientSecret: new(secret)})
	w.want(0, err)
	ref := identities.Ref(made.Identity)
	stored := func() string {
		x, err := state.IdentityByID(w.table, ref.Id)
		if err != nil || bytes.Contains(x.SealedSecret, []byte(secret)) || x.Provider.HasClientSecret != (len(x.SealedSecret) > 0) {
			t.Fatal(x, err)
		}
		text, _ := keys.OpenSealer().OpenClientSecret(x.Provider.Issuer, x.Provider.ClientId, x.SealedSecret)
		return text
	}
	for _, dryRun := range []bool{true, false} {
		if ans, err := w.Put(w.operator, &pb.IdentityPutRequest{Identity: made.Identity, IfVersion: made.Identity.Version, ClientSecret: new(secret), DryRun: dryRun}); err != nil || ans.Changed {
			t.Errorf("the same secret again: %v, %v", ans, err)
		}
	}
	w.want(0, w.edit(w.operator, ref, func(x *pb.Identity) { x.Provider.DisplayName = "SSO" }))
	w.want(protocol.InvalidArgument, w.edit(w.operator, ref, func(x *pb.Identity) { x.Provider.Issuer = "https://elsewhere.example" }))
	if got := stored(); got != secret {
		t.Errorf("the secret is %q", got)
	}
	w.want(0, w.edit(w.operator, ref, func(x *pb.Identity) { x.Provider.ClientId = "" }))
	if x, _ := state.IdentityByID(w.table, ref.Id); stored() != "" || len(x.SealedSecret) > 0 {
		t.Error("the secret has outlived its client ID")
	}
}

func TestOwnKeys(t *testing.T) {
	w := newWorld(t)
	w.create(w.operator, newProvider("acme"))
	pat, sam := w.create(w.operator, newPerson("acme", "pat")).Id, w.create(w.operator, newPerson("acme", "sam")).Id
	ctx := w.as("acme", access.Read)
	made, err := w.CreateOwnKey(ctx, pat, &pb.KeyCreateRequest{User: "sam", Owner: "rival"})
	if err != nil || made.Key.User != "pat" || made.Key.Owner != "acme" || !made.Key.SelfMade || made.Key.Paused {
		t.Fatal(made, err)
	}
	given := w.createKey(w.acme, &pb.KeyCreateRequest{User: "pat"})
	for user, want := range map[string]int{pat: 2, sam: 0} {
		if listed, err := w.ListOwnKeys(ctx, user, &pb.KeyListRequest{User: "pat"}); err != nil || len(listed.Keys) != want {
			t.Error(listed, err)
		}
	}
	w.want(protocol.NotFound, errOf(w.RevokeOwnKey(ctx, sam, &pb.KeyRevokeRequest{Id: made.Key.Id})))
	w.want(protocol.Unauthorized, errOf(w.RevokeOwnKey(ctx, pat, &pb.KeyRevokeRequest{Id: given})))
	w.ok(w.RevokeOwnKey(ctx, pat, &pb.KeyRevokeRequest{Id: made.Key.Id}))
}

func TestAPersonCannotHoldUpAManager(t *testing.T) {
	w := newWorld(t)
	w.create(w.operator, newProvider("acme"))
	pat, ctx := w.create(w.operator, newPerson("acme", "pat")), w.as("acme", access.Read)
	revokeOne := func() error {
		made, err := w.CreateOwnKey(ctx, pat.Id, &pb.KeyCreateRequest{})
		w.want(0, err)
		return errOf(w.RevokeOwnKey(ctx, pat.Id, &pb.KeyRevokeRequest{Id: made.Key.Id}))
	}
	w.want(0, revokeOne())
	if len(w.pace.paid) > 0 {
		t.Error("a person's change counts for the managers")
	}
	w.paceOfPeople.paid["acme"] = time.Now().Add(time.Hour)
	w.want(protocol.Busy, revokeOne())
	w.want(0, w.edit(w.acme, pat, func(x *pb.Identity) { x.Disabled = true }))
}

func TestImportOfAUsersKey(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"ann", "bob"} {
		w.create(w.acme, &pb.Identity{Kind: identities.User, Name: name})
	}
	q := &pb.KeyImportRequest{Id: "ann", Secret: "a secret of MinIO", Owner: new("acme"), User: "ann", Policy: new(allowRead), Inactive: new(true)}
	for _, changes := range []bool{true, false} {
		if ans, err := w.cfg.Keys.Import(w.operator, q); err != nil || ans.Changed != changes || ans.Key.User != "ann" || !ans.Key.Inactive {
			t.Fatal(ans, err)
		}
	}
	q.User, q.Replace = "bob", true
	w.want(protocol.PreconditionFailed, errOf(w.cfg.Keys.Import(w.operator, q)))
	ans, err := w.cfg.Keys.Import(w.operator, &pb.KeyImportRequest{Id: "ann", Name: "laptop", Update: true})
	if err != nil || ans.Key.User != "ann" || !ans.Key.Inactive || ans.Key.Policy != allowRead {
		t.Errorf("an update that names no user: %v, %v", ans, err)
	}
}

func TestAnOwnerCannotUndoWhatAnOperatorHasDisabled(t *testing.T) {
	w := newWorld(t)
	ann := w.create(w.acme, &pb.Identity{Kind: identities.User, Name: "ann"})
	key := w.createKey(w.acme, &pb.KeyCreateRequest{User: "ann"})
	for _, set := range []func(context.Context, bool) error{
		func(ctx context.Context, off bool) error {
			return errOf(w.SetKey(ctx, &pb.KeySetRequest{Id: key, Inactive: off}))
		},
		func(ctx context.Context, off bool) error {
			return w.edit(ctx, ann, func(x *pb.Identity) { x.Disabled = off })
		},
	} {
		w.want(0, set(w.acme, true))
		w.want(0, set(w.acme, false))
		w.want(0, set(w.acme, true))
		w.want(0, set(w.operator, true))
		w.want(0, set(w.acme, true)) // It must not make the decision the owner's again.
		w.want(protocol.Unauthorized, set(w.acme, false))
		w.want(0, set(w.operator, false))
		w.want(0, set(w.operator, true))
	}
	w.want(protocol.Unauthorized, w.edit(w.acme, ann, func(x *pb.Identity) { x.Name = "former" }))
	w.want(protocol.Unauthorized, errOf(w.Delete(w.acme, &pb.IdentityDeleteRequest{Identity: ann})))
}

func TestDescriptionEndsMinIORulesOnlyOnPurpose(t *testing.T) {
	for _, mark := range []string{miniopolicy.Imported, miniopolicy.Administered} {
		w := newWorld(t)
		ann := w.create(w.operator, &pb.Identity{Kind: identities.User, Name: "ann", Description: mark})
		describe := func(text string) error { return w.edit(w.operator, ann, func(x *pb.Identity) { x.Description = text }) }
		for _, text := range []string{"first floor", mark + ", first floor", ""} {
			w.want(protocol.InvalidArgument, describe(text))
		}
		w.want(0, w.edit(w.operator, ann, func(x *pb.Identity) { x.Disabled = true }))
		w.want(0, describe(miniopolicy.Exempt))
		w.want(0, describe("first floor"))
	}
}
