package browse

import (
	"io/fs"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestZipPaths(t *testing.T) {
	paths, long := newZipPaths(), strings.Repeat("é", 200)
	for _, c := range [][2]string{
		{"A.txt", "A.txt"},
		{"a (2).txt", "a (2).txt"},
		{"a.txt", "a (3).txt"},
		{"f", "f"},
		{"f/x", "f (2)/x"},
		{"f/y", "f (2)/y"},
		{"F/x", "F (3)/x"},
		{"\u00e9", "\u00e9"},
		{"e\u0301", "e\u0301 (2)"},
		{"../../x", ".%2E/.%2E/x"},
		{"/etc//./x", "_/etc/_/%2E/x"},
		{`C:\..\x`, "C%3A%5C..%5Cx"},
		{"..\u200c/x", "%2E%2E%E2%80%8C/x"},
		{"has content/", "has content/_"},
		{"nul.txt", "_nul.txt"},
		{"x. ", "x.%20"},
		{"a\nb", "a%0Ab"},
		{"REPORT~1.TXT", "REPORT%7E1.TXT"},
		{long + "1.txt", long[:246] + " (1).txt"},
		{long + "2.txt", long[:246] + "  (2).txt"},
	} {
		if got := paths.assign(c[0], false); got != c[1] {
			t.Errorf("%q becomes %q, not %q", c[0], got, c[1])
		}
	}
}

func FuzzZipPaths(f *testing.F) {
	f.Add("a,A,a/b,../a,a (2),/,a.,a%2E")
	f.Fuzz(func(t *testing.T, names string) {
		if !utf8.ValidString(names) {
			return
		}
		paths := newZipPaths()
		var earlier []string
		for name := range strings.SplitSeq(names, ",") {
			path := paths.assign(name, false)
			if !fs.ValidPath(path) || path == "." || strings.ContainsAny(path, "\\:\x00") {
				t.Fatalf("%q becomes %q", name, path)
			}
			path = strings.ToUpper(path) + "/"
			for _, other := range earlier {
				if strings.HasPrefix(path, other) || strings.HasPrefix(other, path) {
					t.Fatalf("%q collides with %q", path, other)
				}
			}
			earlier = append(earlier, path)
		}
	})
}
