package protocol

import (
	"strings"
	"testing"
)

func TestMatchName(t *testing.T) {
	for _, c := range []struct {
		pattern, name string
		want          bool
	}{
		{"", "a/b", true},
		{"*.jpg", "a/b/c.jpg", true},
		{"*.jpg", "c.jpg/d", false},
		{"*.jpg", "c.JPG", false},
		{"b", "a/b/", true},
		{"a/*.jpg", "a/c.jpg", true},
		{"a/*.jpg", "a/b/c.jpg", false},
		{"a/*.jpg", "x/a/c.jpg", false},
		{"?[0-9]", "é7", true},
		{`\[*`, "[a]", true},
		{"**raw**", "top/video/raw/a.mp4", true},
		{"**o/r**", "top/video/raw/a.mp4", true},
		{"**top**", "top/video/raw/a.mp4", false},
		{"*raw*", "top/video/raw/a.mp4", false},
	} {
		if err := CheckPattern(c.pattern); err != nil || MatchBelow(c.pattern, "top/", c.name) != c.want {
			t.Errorf("%q on %q: want %v; %v", c.pattern, c.name, c.want, err)
		}
	}
}

func TestMalformedPatterns(t *testing.T) {
	for _, pattern := range []string{"[", "a*[b", `a\`, "[]", "\xff", strings.Repeat("a", MaxPatternLength+1)} {
		if err := CheckPattern(pattern); KindOf(err) != InvalidArgument {
			t.Errorf("%q: %v", pattern, err)
		}
	}
}
