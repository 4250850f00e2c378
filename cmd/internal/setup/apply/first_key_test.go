package apply

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestANewFirstKeyRevokesTheFormerOne(t *testing.T) {
	w := startWorld(t)
	start := func(id string, valid ...string) {
		t.Helper()
		s, err := Load(Sources{AccessKey: id, SecretKey: hush})
		w.check(err)
		_, err = s.Ensure(t.Context(), w.c)
		w.check(err)
		_, err = s.MarkReplacedKeys(t.Context(), w.c)
		w.check(err)
		var got []string
		for k, err := range admin.New(w.c).Keys(t.Context()) {
			w.check(err)
			got = append(got, k.GetId()+": "+k.GetName())
		}
		if !slices.Equal(got, valid) {
			t.Fatalf("after a start with %s, the keys are %q, not %q", id, got, valid)
		}
	}
	start("a", "a: first key")
	start("b", "b: first key")
	start("a", "b: first key")
	_, err := admin.New(w.c).ImportKey(t.Context(), &pb.KeyImportRequest{Id: "b", Name: "kept", Update: true, KeepGrants: true})
	w.check(err)
	start("c", "b: kept", "c: first key")
	start("b", "b: kept", "c: replaced first key")
	start("c", "b: kept", "c: first key")
}
