package filter

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// parseRules reads rules such as "+*.jpg -tmp/".
func parseRules(rules string) (f Filter, err error) {
	for r := range strings.FieldsSeq(rules) {
		if err := f.Add(r[1:], r[0] == '+'); err != nil {
			return f, err
		}
	}
	return f, nil
}

func TestFilter(t *testing.T) {
	for _, c := range []struct{ rules, included, excluded, unread string }{
		{"", "a a/ a/b", "", ""},
		{"-*.o", "a.c a.o/b a.O", "a.o d/a.o \xff.o", ""},
		{"+*.jpg", "a.jpg d/e/a.jpg", "a.png d/ ajpg", ""},
		{"-* +*.jpg", "a.jpg d/a.jpg", "a.png d/a.png", ""},
		{"+*.jpg -/tmp/", "a.jpg d/tmp/a.jpg", "tmp/a.jpg a.png", "tmp/ tmp/d/"},
		{"-tmp/ +keep", "tmp/keep tmp atmp/b", "tmp/ tmp/a d/tmp/e/f", ""},
		{"-.git/**", ".gitignore", ".git/a/b d/.git/a", ".git/ d/.git/"},
		{"-d/*", "d/e/f", "d/a x/d/a", ""},
		{"+/d/e/*.go", "d/e/a.go", "x/d/e/a.go d/e/f/a.go", "x/ d/f/"},
		{"+*.{jpg,p?g}", "a.jpg a.pég", "a.gif a.p/g", ""},
		{`+[a-c][!0-9] +\*é(,)`, "ax *é(,)", "a1 dx xé(,)", ""},
	} {
		f, err := parseRules(c.rules)
		if err != nil {
			t.Fatal(err)
		}
		for name := range strings.FieldsSeq(c.included) {
			if !f.Includes(name) {
				t.Errorf("%s: excludes %q", c.rules, name)
			}
			checkReaches(t, f, name)
		}
		for name := range strings.FieldsSeq(c.excluded) {
			if f.Includes(name) {
				t.Errorf("%s: includes %q", c.rules, name)
			}
		}
		for name := range strings.FieldsSeq(c.unread) {
			if f.Reaches(name) {
				t.Errorf("%s: reads %q", c.rules, name)
			}
		}
	}
}

func checkReaches(t *testing.T, f Filter, name string) {
	t.Helper()
	for i := range len(name) {
		if name[i] == '/' && f.Includes(name) && !f.Reaches(name[:i+1]) {
			t.Errorf("%q is included, but %q is not read", name, name[:i+1])
		}
	}
}

func TestMalformedPatterns(t *testing.T) {
	for _, text := range []string{"", "[a", "[]", "[z-a]", "{a,b", `a\`, "./a", "\xff"} {
		if err := new(Filter).Add(text, true); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// FuzzFilter: every folder above an included name is read. Otherwise --delete would take a file for missing.
func FuzzFilter(f *testing.F) {
	f.Add("+/a/{b,c}/** -*.o", "a/b/c")
	f.Add("-a/ +/a/b", "a/b")
	f.Fuzz(func(t *testing.T, rules, name string) {
		if filter, err := parseRules(rules); err == nil {
			checkReaches(t, filter, name)
		}
	})
}
