package location

import (
	"os"
	"strings"
	"testing"
)

func TestParseObject(t *testing.T) {
	for in, want := range map[string]Object{
		"src/go":              {"src", "go"},
		"ashlar://src/a/b c/": {"src", "a/b c/"},
		"a.b-c/../x":          {"a.b-c", "../x"},
	} {
		if got, err := ParseObject(in); err != nil || got != want {
			t.Errorf("%s: got %v, %v", in, got, err)
		}
	}
	for _, in := range []string{"", "src", "src/", "/src/go", "S/x", "src/a\x00", "../x/y", "-"} {
		if got, err := ParseObject(in); err == nil {
			t.Errorf("accepted %q as %v", in, got)
		}
	}
}

func TestParsePrefix(t *testing.T) {
	for in, want := range map[string]Object{"src": {"src", ""}, "src/": {"src", ""}, "src/a/": {"src", "a/"}} {
		if got, err := ParsePrefix(in); err != nil || got != want {
			t.Errorf("%s: got %v, %v", in, got, err)
		}
	}
}

func TestFindWay(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"here", "both", "docs/both"} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	// The cluster has the buckets "both", "docs" and "src".
	has := func(o Object) (bool, error) {
		return o.Bucket == "both" || o.Bucket == "src" || o.Bucket == "docs" && o.Key != "only-here", nil
	}
	const up, down, within, refused = "up", "down", "within", "refused"
	for _, c := range []struct{ from, to, file, tree string }{
		// One place is explicit.
		{"/usr", "src/go", up, up},
		{"src/go", "/tmp", down, down},
		{"src/go", "./x", down, down},
		{"-", "src/go", up, up},
		{"./both", "src/go", up, up},
		{"both", "ashlar://src/go", up, up},
		{"ashlar://here/x", "src/go", down, down},
		// Both places are explicit and on the same side.
		{"/a", "./b", refused, refused},
		{"ashlar://a/b", "ashlar://c/d", within, within},
		// Only one direction is possible.
		{"here", "src/go", up, up},
		{"notes.txt", "src/go", up, refused},
		{"src/go", "Back", down, down},
		{"src/go", "x", down, down},
		{"src/go", "there", down, down},
		{"src", "x", refused, down},
		// from exists here and in the cluster.
		{"both", "new/go", up, refused},
		{"docs/both", "new/go", refused, refused},
		{"docs/both", "docs/new", refused, refused},
		// from exists on both sides, but to begins with a bucket and with no local
		// folder.
		{"both", "src/go", up, up},
		{"docs/both", "src/go", up, up},
		// from does not exist here, and to can be a path or a name in the cluster.
		{"docs/a", "docs/b", refused, refused},
		{"docs/a", "new/b", refused, refused},
		{"docs/a", "src", refused, refused},
		// from does not exist here, but to begins with a local folder and with no bucket.
		{"docs/a", "here/b", down, down},
	} {
		for _, isTree := range []bool{false, true} {
			want := c.file
			if isTree {
				want = c.tree
			}
			got := refused
			if way, err := FindWay(c.from, c.to, isTree, has); err == nil {
				got = map[Way]string{Up: up, Down: down, Within: within}[way]
			}
			if got != want {
				t.Errorf("%s to %s, a tree %v: %s, want %s", c.from, c.to, isTree, got, want)
			}
		}
	}
	_, err := FindWay("docs/a", "docs/b", false, has)
	for _, way := range []string{`"./docs/b"`, `"ashlar://docs/b"`} {
		if err == nil || !strings.Contains(err.Error(), way) {
			t.Errorf("%v does not name %s", err, way)
		}
	}
}

func TestCheckPath(t *testing.T) {
	for name, fine := range map[string]bool{"a": true, "a/b c/..d": true, "/a": false, "a//b": false, "a/../b": false, "./a": false, "a/": false} {
		if err := CheckPath(name); (err == nil) != fine {
			t.Errorf("%s: %v", name, err)
		}
	}
}
