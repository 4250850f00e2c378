package transfer

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/protocol"
)

// TestWithinComparesObjectsOfParts: an object without a digest is copied again only if a block differs, even one
// behind the first page.
func TestWithinComparesObjectsOfParts(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1)).Client()
	for _, name := range []string{"a", "b"} {
		if _, err := c.Put(t.Context(), "parts", name, strings.NewReader(strings.Repeat(name, 8<<10))); err != nil {
			t.Fatal(err)
		}
	}
	compose := func(name, last string) {
		t.Helper()
		sources := append(slices.Repeat([]client.Source{{Bucket: "parts", Name: "a"}}, protocol.MaxBlocksPerPage), client.Source{Bucket: "parts", Name: last})
		if o, err := c.Compose(t.Context(), "parts", name, sources); err != nil || o.Digest != (protocol.Hash{}) {
			t.Fatalf("%+v, %v", o, err)
		}
	}
	expect := func(copied, skipped int64) {
		t.Helper()
		s, err := Within(t.Context(), Config{Client: c, Parallel: DefaultParallelWithin}, Below{"parts", "from"}, Below{"parts", "to"}, false)
		if err != nil || s.Files != copied || s.Skipped != skipped {
			t.Fatalf("%+v, %v; want %d copied and %d skipped", s, err, copied, skipped)
		}
	}
	compose("from/1", "a")
	compose("from/2", "a")
	expect(2, 0)
	expect(0, 2)
	compose("from/1", "b")
	expect(1, 1)
	compose("to/2", "b")
	expect(1, 1)
	expect(0, 2)

	// More long objects than a session can have uploads.
	const many = 2 * protocol.MaxUploadsPerSession
	for i := range many {
		if _, err := c.Copy(t.Context(), client.Source{Bucket: "parts", Name: "from/1"}, "parts", fmt.Sprint("from/more/", i)); err != nil {
			t.Fatal(err)
		}
	}
	expect(many, 2)
}

// TestWithinRefusesLateNames: an object that is stored during a move upwards cannot replace another source.
func TestWithinRefusesLateNames(t *testing.T) {
	w := within{from: Below{"bucket", "x/y"}, to: Below{"bucket", "x"}, moves: true}
	if _, err := w.transferPair(t.Context(), pair{source: client.Object{Name: "x/y/y/a"}}); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("got %v", err)
	}
}
