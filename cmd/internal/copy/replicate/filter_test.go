package replicate

import (
	"slices"
	"strings"
	"testing"
)

func TestFilter(t *testing.T) {
	for _, c := range []struct{ include, exclude, in, out string }{
		{"", "", "docs/a logs/", ""},
		{"", "logs docs/tmp/", "docs/a docs/tmp", "logs/a docs/tmp/a"},
		{"", "docs/tmp*", "docs/a", "docs/tmp docs/tmp/a docs/tmpl/a"},
		{"docs", "", "docs/a", "docs2/a logs/a"},
		{"docs docs/tmp/keep/", "docs/tmp/", "docs/a docs/tmp/keep/a", "docs/tmp/a"},
		{"* logs-web/2026/", "logs-*", "docs/a logs-web/2026/a", "logs-db/a logs-web/2025/a"},
		{"logs-w* ashlar://logs-db/", "logs-* logs-web", "logs-wiki/a logs-db/a", "logs-web/a logs-mail/a docs/a"},
	} {
		f, err := ParseFilter(strings.Fields(c.include), strings.Fields(c.exclude))
		if err != nil {
			t.Fatal(err)
		}
		for path := range strings.FieldsSeq(c.in + " " + c.out) {
			bucket, name, _ := strings.Cut(path, "/")
			s, want := f.selectIn(bucket), slices.Contains(strings.Fields(c.in), path)
			listed := slices.DeleteFunc(s.roots(), func(root string) bool { return !strings.HasPrefix(name, root) })
			if s.includes(name) != want || want && len(listed) != 1 {
				t.Errorf("%+v: %s is included: %t, and listed under %q", c, path, !want, listed)
			}
		}
	}
	for _, wrong := range []string{"", "*/tmp/", "d*cs", "docs/tmp", "Docs", "ashlar.s3", "both"} {
		if _, err := ParseFilter([]string{wrong}, []string{"both/"}); err == nil {
			t.Errorf("%q was accepted", wrong)
		}
	}
}

// TestLanesStay: stored cursors depend on the lane of each name.
func TestLanesStay(t *testing.T) {
	for name, want := range map[string]int{"a": 9, "b": 13, "photos/2026/a.jpg": 12} {
		if got := laneOf(name); got != want {
			t.Errorf("%s is in lane %d, not %d", name, got, want)
		}
	}
}
