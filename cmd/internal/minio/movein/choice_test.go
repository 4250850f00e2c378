package movein

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
)

func TestStoreWithObjectsOfItsOwnIsNotSetAsideUnasked(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a", "files/b"))
	b.copyUntil("files/a")
	b.change(func(rec *record) { rec.Phase = copying })
	write(t, filepath.Join(b.drives[0], "files", "c"), "new")
	b.runMinIO()
	isHarmless := func(cause string) bool {
		err := b.start("")
		expectOffer(t, err, cause, "again")
		refusal, _ := errors.AsType[*Refusal](err)
		return refusal.harmless != ""
	}
	if !isHarmless("served none") {
		t.Error("a partial copy needs a choice")
	}

	_, err := b.client.CreateBucket(t.Context(), "own", client.BucketChange{})
	must(t, err)
	_, err = b.client.Put(t.Context(), "own", "only-here", strings.NewReader("content"))
	must(t, err)
	if isHarmless("bucket own") {
		t.Error("a client's object would be set aside without a choice")
	}
}
