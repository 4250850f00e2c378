package s3_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
)

// testPullPartTable: an object whose table is stored can be read by parts in another cluster.
func testPullPartTable(t *testing.T, from *world, u unevenParts, name string, parts int) {
	to, path := newWorld(t), "/parts/"+name
	to.must(200, "PUT", "/parts", "")
	o := to.check(to.c.Pull(t.Context(), from.c, client.Source{Bucket: "parts", Name: name}, "parts", name, nil))
	if !strings.HasPrefix(o.UserMetadata["s3:part-table"], "@") {
		t.Fatalf("the table is not stored: %v", o.UserMetadata)
	}
	to.mustBeOnePart(path)
	for range 2 {
		if err := s3.PullPartTable(t.Context(), to.c, from.c, o); err != nil {
			t.Fatal(err)
		}
	}
	if left := to.sweepTables(); left != 1 {
		t.Errorf("one object has %d tables", left)
	}
	u.check(to, path, parts, true)

	for e, err := range to.c.List(t.Context(), s3.StateBucket, client.WithPrefix("part-table/")) {
		huge := to.check(e.Object, err).Name + "-huge"
		from.check(from.c.Put(t.Context(), s3.StateBucket, huge, strings.NewReader(strings.Repeat("x", 2<<20))))
		o.UserMetadata["s3:part-table"] += "-huge"
		if err := errors.Join(s3.PullPartTable(t.Context(), to.c, from.c, o), from.c.Delete(t.Context(), s3.StateBucket, huge)); err != nil {
			t.Fatal(err)
		}
		if _, err := to.c.Stat(t.Context(), s3.StateBucket, huge); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("the source has stored 2 MiB as a table: %v", err)
		}
	}
}
