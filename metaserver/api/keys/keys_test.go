package keys_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// log applies commands to a table in memory.
type log struct {
	table   *table.Memory
	machine *state.Machine
	index   uint64
	// now is the wall clock of the metaserver.
	now time.Time
	// behind, if set, is what this metaserver has applied of the log.
	behind state.View
}

func newLog(t testing.TB) *log {
	m := table.NewMemory()
	machine, err := state.Open(m)
	if err != nil {
		t.Fatal(err)
	}
	l := &log{table: m, machine: machine, now: time.UnixMilli(1_700_000_000_000)}
	_, err = l.propose(t.Context(), &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: []byte("cluster of a key"), Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: state.FeatureLevel},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func (l *log) propose(_ context.Context, cmd *record.Command) (*record.Result, error) {
	cmd.NowUnixMs = l.now.UnixMilli()
	entry, err := (&record.Entry{Commands: []*record.Command{cmd}}).MarshalVT()
	if err != nil {
		return nil, err
	}
	l.index++
	results, err := l.machine.Apply(l.index, 1, entry)
	if err != nil {
		return nil, err
	}
	if r := results[0]; r.GetKind() != 0 {
		return nil, &protocol.Error{Kind: protocol.Kind(r.GetKind()), Detail: r.GetDetail()}
	}
	return results[0], nil
}

func (l *log) view(_ context.Context, level pb.Level) (state.View, error) {
	if l.behind != nil && level == pb.Level_LEVEL_STALE {
		return l.behind, nil
	}
	return l.table.View(), nil
}

func newVerbs(l *log) *keys.Verbs {
	return keys.New(keys.Config{
		View: l.view, Propose: l.propose, Now: func() time.Time { return l.now },
		Applied: func(ctx context.Context) (state.View, error) { return l.view(ctx, pb.Level_LEVEL_STALE) },
		Sealer:  func() (*keys.Sealer, error) { return keys.OpenSealer(), nil },
	})
}

func createKey(t testing.TB, v *keys.Verbs, q *pb.KeyCreateRequest) access.Key {
	t.Helper()
	q.Grants = []*pb.Grant{{Verbs: uint32(access.Read), Bucket: "docs"}}
	made, err := v.Create(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	key, err := access.ParseKey(made.GetKey().GetId() + ":" + made.GetSecret())
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// TestEnd: a key with a time ends when the clock says so, and the refusal names the clock. Its uses are
// noted.
func TestEnd(t *testing.T) {
	l := newLog(t)
	v := newVerbs(l)
	key := createKey(t, v, &pb.KeyCreateRequest{KeepMs: 1000})
	if _, err := v.CheckNamed(t.Context(), key.ID); err != nil {
		t.Fatal(err)
	}
	if err := v.NoteUses(t.Context()); err != nil {
		t.Fatal(err)
	}
	listed, err := v.List(t.Context(), &pb.KeyListRequest{})
	if err != nil || len(listed.GetKeys()) != 1 || listed.GetKeys()[0].GetUsedUnixMs() != l.now.UnixMilli() {
		t.Errorf("listed %v, %v", listed, err)
	}
	l.now = l.now.Add(time.Minute)
	for what, check := range map[string]func() error{
		"named": func() error { _, err := v.CheckNamed(t.Context(), key.ID); return err },
		"proof": func() error { _, err := v.CheckProof(t.Context(), key.Authorize(nil), nil); return err },
	} {
		if err := check(); protocol.KindOf(err) != protocol.Unauthorized {
			t.Errorf("%s after the end: %v", what, err)
		}
	}
}

// TestLaggingMetaserver: a metaserver that has not heard of a new key or secret does not refuse it.
func TestLaggingMetaserver(t *testing.T) {
	l := newLog(t)
	v := newVerbs(l)
	before := l.table.View()
	key := createKey(t, v, &pb.KeyCreateRequest{})
	created := l.table.View()
	rotated, err := v.Rotate(t.Context(), &pb.KeyRotateRequest{Id: key.ID})
	if err != nil {
		t.Fatal(err)
	}
	old := key
	if key.Secret, err = access.ParseSecret(rotated.GetSecret()); err != nil {
		t.Fatal(err)
	}
	for what, behind := range map[string]state.View{"before the key": before, "before the new secret": created} {
		l.behind = behind
		if _, err := v.CheckProof(t.Context(), key.Authorize(nil), nil); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	l.behind = nil
	if _, err := v.CheckProof(t.Context(), old.Authorize(nil), nil); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("the old secret: %v", err)
	}
}

// TestRepeatedRequests: a client that got no answer sends its request again. This makes no second key,
// and does not end the secret that programs still use.
func TestRepeatedRequests(t *testing.T) {
	l := newLog(t)
	v := newVerbs(l)
	draw := func(b byte) string { return access.Secret{b}.Text() }
	create := &pb.KeyCreateRequest{Id: access.MakeID([10]byte{1}), Secret: draw(1)}
	first := createKey(t, v, create)
	if again := createKey(t, v, create); again != first {
		t.Errorf("made %v, then %v", first, again)
	}
	other := &pb.KeyCreateRequest{Id: first.ID, Secret: draw(2), Grants: create.GetGrants()}
	if _, err := v.Create(t.Context(), other); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("another key with the same id: %v", err)
	}
	listed, err := v.List(t.Context(), &pb.KeyListRequest{})
	if err != nil || len(listed.GetKeys()) != 1 {
		t.Fatalf("listed %v, %v", listed, err)
	}

	rotate := &pb.KeyRotateRequest{Id: first.ID, KeepOldMs: 60_000, Secret: draw(3), IfVersion: listed.GetKeys()[0].GetVersion()}
	for range 2 {
		if ans, err := v.Rotate(t.Context(), rotate); err != nil || ans.GetSecret() != rotate.GetSecret() {
			t.Fatalf("rotated: %v", err)
		}
	}
	if _, err := v.CheckProof(t.Context(), first.Authorize(nil), nil); err != nil {
		t.Errorf("the secret before the rotation: %v", err)
	}
	if _, err := v.Rotate(t.Context(), &pb.KeyRotateRequest{Id: first.ID}); err != nil {
		t.Fatal(err)
	}
	if _, err := v.Rotate(t.Context(), rotate); protocol.KindOf(err) != protocol.Changed {
		t.Errorf("again after another rotation: %v", err)
	}
}

// TestBadRequests: nothing is made of bad input, and no error shows a secret.
func TestBadRequests(t *testing.T) {
	l := newLog(t)
	v := newVerbs(l)
	secret := access.Secret{1}.Text()
	id := createKey(t, v, &pb.KeyCreateRequest{}).ID
	before := l.machine.Version()
	for what, call := range map[string]func() error{
		"a secret as the id": func() error { _, err := v.List(t.Context(), &pb.KeyListRequest{Id: secret}); return err },
		"half a secret": func() error {
			_, err := v.Rotate(t.Context(), &pb.KeyRotateRequest{Id: id, Secret: secret[:40]})
			return err
		},
		"no day": func() error {
			_, err := v.Ticket(t.Context(), &access.Principal{}, &pb.KeyTicketRequest{Id: id, Day: "20261301"})
			return err
		},
		"an id of another form": func() error {
			_, err := v.Create(t.Context(), &pb.KeyCreateRequest{Id: "mine", Grants: []*pb.Grant{{Verbs: uint32(access.Admin)}}})
			return err
		},
	} {
		if err := call(); protocol.KindOf(err) != protocol.InvalidArgument || strings.Contains(err.Error(), secret[8:20]) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if l.machine.Version() != before {
		t.Error("something was changed")
	}
}

// A gateway gets a ticket if a valid secret has made a signature of version 2.
func TestTicketNeedsAValidSecret(t *testing.T) {
	l := newLog(t)
	v := newVerbs(l)
	key, other := createKey(t, v, &pb.KeyCreateRequest{}), createKey(t, v, &pb.KeyCreateRequest{})
	verify := func(secret string, texts ...[]byte) (bool, error) {
		mac := hmac.New(sha1.New, []byte(secret))
		mac.Write([]byte("signed"))
		operator := &access.Principal{Grants: access.Grants{{Verbs: access.Admin}}}
		ans, err := v.Ticket(t.Context(), operator, &pb.KeyTicketRequest{Id: key.ID, Texts: texts, Signature: mac.Sum(nil)})
		return len(ans.GetTicket()) > 0, err
	}
	want := func(what, secret string, want bool) {
		t.Helper()
		if valid, err := verify(secret, []byte("not signed"), []byte("signed")); valid != want || err != nil {
			t.Errorf("%s: %t, %v", what, valid, err)
		}
	}
	want("its secret", key.Secret.Text(), true)
	want("the secret of another key", other.Secret.Text(), false)
	rotated, err := v.Rotate(t.Context(), &pb.KeyRotateRequest{Id: key.ID, KeepOldMs: 1000})
	if err != nil {
		t.Fatal(err)
	}
	want("the old secret, while it counts", key.Secret.Text(), true)
	l.now = l.now.Add(time.Minute)
	want("the old secret, later", key.Secret.Text(), false)
	want("the new secret", rotated.GetSecret(), true)
	for _, texts := range [][][]byte{make([][]byte, 9), {make([]byte, 64<<10+1)}} {
		if _, err := verify(rotated.GetSecret(), texts...); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%d texts of %d bytes: %v", len(texts), len(texts[0]), err)
		}
	}
	if _, err := v.Revoke(t.Context(), &pb.KeyRevokeRequest{Id: key.ID}); err != nil {
		t.Fatal(err)
	}
	if valid, err := verify(rotated.GetSecret(), []byte("signed")); valid || err != nil {
		t.Errorf("a revoked key: %t, %v", valid, err)
	}
}

// BenchmarkCheckProof measures what a key adds to each request.
func BenchmarkCheckProof(b *testing.B) {
	v := newVerbs(newLog(b))
	key := createKey(b, v, &pb.KeyCreateRequest{})
	binding := make([]byte, 32)
	header := key.Authorize(binding)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := v.CheckProof(b.Context(), header, binding); err != nil {
			b.Fatal(err)
		}
	}
}
