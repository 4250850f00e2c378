package literal

import (
	"strings"
	"testing"
)

func TestWarnings(t *testing.T) {
	for _, c := range []struct {
		warn func(string) []string
		want map[string]string
	}{
		{func(text string) []string { return WarnOfGrants(text) }, map[string]string{
			"all:*": "", "admin": "", "read,list:docs/My Files/": "", "all:docs/at 10:30/": "",
			"all:home/ann/*": "", "all:home/*.jpg": "not a wildcard", "all:home/*/x": "not a wildcard", "all:home/${aws:username}/": "variables",
			"all:home/a/, read:docs": `"read:docs" is a part`, "all:home/a read,list:docs": `"read,list:docs" is a part`, "all:home/a,identity": `"identity"`,
			"all:home/a/,docs/b/": "not a list", "all:home/a/ docs": "not a list", "all:home/a/ ": "space", "all:home//a": "first folder",
		}},
		{WarnOfPrefix, map[string]string{"": "", "logs/": "", "logs/\n": "line break", `"logs/"`: "quotes", "logs/\u00a0": "space"}},
		{WarnOfSuffix, map[string]string{".jpg": "", "*.jpg": "not a wildcard", ".jpg .png": "not a list"}},
		{WarnOfWord, map[string]string{"api://ashlar": "", "a,b": "not a list"}},
		{WarnOfGroup, map[string]string{"Domain Admins": "", "cn=a,dc=b": "", "a, b": "not a list", " a": "space", "team-*": "not a wildcard"}},
		{WarnOfPair, map[string]string{"a=b, c": "", "a=YQ==": "", "a=1,b=2": "not a list", "a=1&b=2": "not a list", "a = 1": "beside"}},
	} {
		for text, want := range c.want {
			if got := strings.Join(c.warn(text), "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("%q: %q, want %q", text, got, want)
			}
		}
	}
}
