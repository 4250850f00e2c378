package export

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/unicode/norm"
	"pgregory.net/rapid"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/integration/chance"
)

func init() { chance.SeedRapid() }

func assignAll(portable bool, names ...string) (paths []string) {
	s := newScratch("")
	n := namer{
		root: "bucket", portable: portable, limits: target.Limits{MaxName: 500, MaxSegment: 255},
		claims: table[claim]{s, "c"}, parents: table[bool]{s, "d"},
	}
	for _, name := range names {
		n.announce(name)
	}
	for _, name := range names {
		paths = append(paths, n.assign(name))
	}
	return paths
}

func TestNamesNeverCollideOrEscape(t *testing.T) {
	segment := rapid.OneOf(rapid.StringN(0, 3, -1), rapid.SampledFrom([]string{
		"a", "A", "", ".", "..", "a.", "a ", `..\a`, "c:", "nul", "NUL.txt", "com1", "\u00e9", "e\u0301", "\u00c9", "\u0131", "i", "\n", "LONGNA~1.TXT",
		mapSegment("a", "a/0"), mapSegment("A", "A/0"), longFolder, strings.Repeat("x", 255), strings.Repeat("\u00e9", 128),
	}))
	name := rapid.Map(rapid.SliceOfN(segment, 1, 4), func(s []string) string { return strings.Join(s, "/") })
	unportable := regexp.MustCompile(`(?i)["*:<>?|]|[. ]$|^(nul|com1)(\.|$)|^longna~1\.txt$`)
	rapid.Check(t, func(t *rapid.T) {
		portable, isFolder := rapid.Bool().Draw(t, "portable"), map[string]bool{}
		for _, file := range assignAll(portable, rapid.SliceOfNDistinct(name, 20, 60, rapid.ID).Draw(t, "names")...) {
			if err := checkPlainPath(file, "bucket"); err != nil || len(file) > 500 {
				t.Fatalf("%q: %v", file, err)
			}
			for p := file; p != "."; p = path.Dir(p) {
				if len(path.Base(p)) > 255 || portable && unportable.MatchString(path.Base(p)) {
					t.Fatalf("the target cannot hold %q", p)
				}
				key := p
				if portable {
					key = strings.ToUpper(norm.NFC.String(p))
				}
				if folder, exists := isFolder[key]; exists && (!folder || p == file) {
					t.Fatalf("%q collides at %q", file, p)
				}
				isFolder[key] = p != file
			}
		}
	})
}

func TestNamesStayWherePossible(t *testing.T) {
	names := []string{"12:00.log", "A.txt", "a.txt", "d", "d/.é 1"}
	hash := regexp.MustCompile(`~[0-9a-f]{12}`)
	for portable, want := range map[bool][]string{
		false: {"12:00.log", "A.txt", "a.txt", "d~", "d/.é 1"},
		true:  {"12_00~.log", "A.txt", "a~.txt", "d~", "d/.é 1"},
	} {
		got := assignAll(portable, names...)
		if !slices.EqualFunc(got, want, func(g, w string) bool { return hash.ReplaceAllString(g, "~") == "bucket/"+w }) {
			t.Errorf("portable %v: got %q, want %q", portable, got, want)
		}
	}
}
