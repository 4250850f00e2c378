package replicate

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestKeysThroughAnExport(t *testing.T) {
	s := startSites(t)
	ctx, second := t.Context(), admin.New(s.target)
	key := s.newKey()
	operator := s.createKey(s.source, &pb.KeyCreateRequest{Name: "boss", Grants: grants(access.Admin)})
	s.check(admin.New(s.source).RotateKey(ctx, key.ID, 0))
	data, notes, err := CollectIdentities(ctx, s.source)
	if s.must(err); bytes.Contains(data, []byte(operator.ID)) || !strings.Contains(strings.Join(notes, ""), "boss") {
		t.Errorf("an operator's key must be left out and named; the notes are %q", notes)
	}
	unsent, err := findUnsentKeys(ctx, s.source)
	if s.must(err); !unsent[key.ID] {
		t.Error("a failback would take the export for a replication, and undo the rotation")
	}
	expect := func(overwrite bool, outcome string) {
		t.Helper()
		done, err := Promoter{Target: s.target, Overwrite: overwrite}.RestoreIdentities(ctx, data, nil)
		if s.must(err); !slices.ContainsFunc(done, func(k KeyPromotion) bool { return k.ID == key.ID && k.Outcome == outcome }) {
			t.Errorf("key %s should be %s: %+v", key.ID, outcome, done)
		}
		if left, err := readStandbyKeys(ctx, s.target); err != nil || len(left) > 0 {
			t.Errorf("standby keys remain: %v, %v", left, err)
		}
	}
	expect(false, protocol.KeyAdded)
	expect(false, protocol.KeyUnchanged)
	s.must(second.RevokeKey(ctx, key.ID))
	expect(false, protocol.KeyKept)
	expect(true, protocol.KeyAdded)

	if _, err := (Promoter{Target: s.target}).RestoreIdentities(ctx, []byte(`{"key":{"id":"a","only_on_mondays":true}}`), nil); protocol.KindOf(err) != protocol.Unsupported {
		t.Errorf("a key with an unknown field: %v", err)
	}
}

func FuzzDecodeIdentities(f *testing.F) {
	f.Add([]byte(`{"key":{"id":"a"},"secret":"s"}` + "\n" + `{"identity":{"id":"b","name":"ann"}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		all, _ := decodeIdentities(data)
		for _, q := range all {
			if q.GetRemove() || q.Standby.GetRevoked() || !isFromExport(q.Standby) {
				t.Errorf("the file has chosen more than a key: %v", q)
			}
		}
	})
}
