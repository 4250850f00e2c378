package apply

import (
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestANewFirstKeyRevokesTheFormerOne(t *testing.T) {
	w := startWorld(t)
	machine, skipped := "one", ""
	start := func(id string, valid ...string) {
		t.Helper()
		s, err := Load(Sources{AccessKey: id, SecretKey: hush})
		w.check(err)
		r, err := s.AtStartOf(machine).Ensure(t.Context(), w.c)
		w.check(err)
		skipped = lines(r.Skipped)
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

	machine = "two" // Its settings may be the older ones.
	for range 2 {
		start("b", "b: kept", "c: first key")
		if !strings.Contains(skipped, "ashlar key revoke c") {
			t.Errorf("the start reports %q", skipped)
		}
	}
	machine = "one"
	start("b", "b: kept")
}
