package keys_test

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func grantOf(verbs access.Verbs) []*pb.Grant { return []*pb.Grant{{Verbs: uint32(verbs)}} }

// TestImport: what each request does to a key that exists, has expired or was revoked.
func TestImport(t *testing.T) {
	l := newLog(t)
	v := newVerbs(l)
	read, all := grantOf(access.Read), grantOf(access.All)
	step := func(what string, q *pb.KeyImportRequest, want, valid string) {
		t.Helper()
		q.Id = "minioadmin"
		before := l.index
		ans, err := v.Import(t.Context(), q)
		got := map[bool]string{true: "changed", false: "same"}[ans.GetChanged()]
		if err != nil {
			got = protocol.KindOf(err).String()
		}
		if proposed := l.index > before; got != want || proposed != (want == "changed" && !q.DryRun) {
			t.Errorf("%s: %s, not %s; proposed: %v; %v", what, got, want, proposed, err)
		}
		for _, secret := range []string{"first", "second"} {
			key, _ := access.NewKey(q.Id, secret)
			if _, err := v.CheckProof(t.Context(), key.Authorize([]byte("binding")), []byte("binding")); (err == nil) != (secret == valid) {
				t.Errorf("%s: the secret %s: %v", what, secret, err)
			}
		}
	}
	const conflict = "precondition-failed"
	step("a dry run", &pb.KeyImportRequest{Secret: "first", Grants: read, DryRun: true}, "changed", "")
	step("a dry run without grants", &pb.KeyImportRequest{Secret: "first", DryRun: true}, "invalid-argument", "")
	step("no secret", &pb.KeyImportRequest{Grants: read}, "invalid-argument", "")
	step("an update of nothing", &pb.KeyImportRequest{Grants: read, Update: true}, "not-found", "")
	step("new", &pb.KeyImportRequest{Secret: "first", Grants: read}, "changed", "first")
	step("again", &pb.KeyImportRequest{Secret: "first", Grants: read}, "same", "first")
	step("another secret", &pb.KeyImportRequest{Secret: "second", Grants: read, Update: true}, conflict, "first")
	step("other grants", &pb.KeyImportRequest{Secret: "first", Grants: all}, conflict, "first")
	step("an expiry", &pb.KeyImportRequest{Secret: "first", Grants: read, KeepMs: 1000}, conflict, "first")
	step("an update", &pb.KeyImportRequest{Grants: all, KeepMs: 1000, Update: true}, "changed", "first")
	l.now = l.now.Add(time.Minute)
	step("expired", &pb.KeyImportRequest{Secret: "first", Grants: all, KeepMs: 1000, Update: true}, "same", "")
	step("expired, and updated without an expiry", &pb.KeyImportRequest{Secret: "first", Grants: read, Update: true}, "changed", "")
	step("replaced", &pb.KeyImportRequest{Secret: "second", Grants: all, Replace: true}, "changed", "second")
	step("replaced again", &pb.KeyImportRequest{Secret: "second", Grants: all, Replace: true}, "same", "second")
	if _, err := v.Revoke(t.Context(), &pb.KeyRevokeRequest{Id: "minioadmin"}); err != nil {
		t.Fatal(err)
	}
	step("revoked", &pb.KeyImportRequest{Secret: "second", Grants: all, Update: true}, conflict, "")
	step("revived", &pb.KeyImportRequest{Secret: "first", Grants: all, Replace: true}, "changed", "first")
}

func TestImportRestoresALostSecretUnlessItWasRotated(t *testing.T) {
	for _, isRotated := range []bool{false, true} {
		l := newLog(t)
		q := &pb.KeyImportRequest{Id: "minioadmin", Secret: "first", Grants: grantOf(access.Read), Update: true}
		_, err := newVerbs(l).Import(t.Context(), q)
		if err == nil && isRotated {
			_, err = newVerbs(l).Rotate(t.Context(), &pb.KeyRotateRequest{Id: q.Id})
		}
		if err != nil {
			t.Fatal(err)
		}
		restored := keys.New(keys.Config{
			View: l.view, Propose: l.propose, Now: func() time.Time { return l.now },
			Applied: func(ctx context.Context) (state.View, error) { return l.view(ctx, pb.Level_LEVEL_STALE) },
			Sealer:  func() (*keys.Sealer, error) { return keys.NewSealer(bytes.Repeat([]byte{1}, keys.MinFile)) },
		})
		_, err = restored.Import(t.Context(), q)
		key, _ := access.NewKey(q.Id, q.Secret)
		_, refusal := restored.CheckProof(t.Context(), key.Authorize([]byte("binding")), []byte("binding"))
		if (err != nil) != isRotated || (refusal != nil) != isRotated {
			t.Errorf("rotated: %v; the import: %v; the proof: %v", isRotated, err, refusal)
		}
	}
}

// TestImportOvertaken: another machine imports the same id between the check and the command. The log has no secret.
func TestImportOvertaken(t *testing.T) {
	const mine = "the secret of this machine"
	for other, want := range map[string]protocol.Kind{mine: 0, "another": protocol.PreconditionFailed} {
		l := newLog(t)
		v := keys.New(keys.Config{
			View: l.view, Now: func() time.Time { return l.now },
			Applied: func(ctx context.Context) (state.View, error) { return l.view(ctx, pb.Level_LEVEL_STALE) },
			Sealer:  func() (*keys.Sealer, error) { return keys.OpenSealer(), nil },
			Propose: func(ctx context.Context, cmd *record.Command) (*record.Result, error) {
				if entry, err := cmd.MarshalVT(); err != nil || bytes.Contains(entry, []byte(mine)) {
					t.Errorf("the command shows the secret, or %v", err)
				}
				if _, err := newVerbs(l).Import(ctx, &pb.KeyImportRequest{Id: "app", Secret: other, Grants: grantOf(access.All)}); err != nil {
					t.Fatal(err)
				}
				return l.propose(ctx, cmd)
			},
		})
		ans, err := v.Import(t.Context(), &pb.KeyImportRequest{Id: "app", Secret: mine, Grants: grantOf(access.All)})
		if (err == nil) != (want == 0) || err != nil && protocol.KindOf(err) != want || ans.GetChanged() {
			t.Errorf("after %q: %v, %v", other, ans, err)
		}
	}
}
