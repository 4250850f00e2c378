package literal

import (
	"strings"
	"testing"
)

func TestAmbiguousValues(t *testing.T) {
	for _, c := range []struct {
		read func(string) (string, error)
		want map[string]string
	}{
		{ReadGrant, map[string]string{
			"all:*": "", "admin": "", "read,list:docs/My Files/": "", "all:docs/at 10:30/": "",
			"all:home/ann/*": "", "all:home/*.jpg": "not a wildcard", "all:home/*/x": "not a wildcard", "all:home/${aws:username}/": "variables",
			"all:home/a/, read:docs": `"read:docs" is a part`, "all:home/a read,list:docs": `"read,list:docs" is a part`, "all:home/a,identity": `"identity"`,
			"all:home/a/,docs/b/": "not a list", "all:home/a/ docs": "not a list", "all:home/a/ ": "space", "all:home//a": "first folder",
		}},
		{ReadPrefix, map[string]string{"": "", "logs/": "", "literal:logs/": "needs no", "logs/\n": "line break", `"logs/"`: "quotes", "logs/\u00a0": "space"}},
		{ReadSuffix, map[string]string{".jpg": "", "*.jpg": "not a wildcard", ".jpg .png": "not a list"}},
		{ReadWord, map[string]string{"api://ashlar": "", "a,b": "not a list"}},
		{ReadMirror, map[string]string{"p:Domain Admins": "", "p:cn=a,dc=b": "", "p:a, b": "not a list", "p: a": "space", "p:team-*": "not a wildcard"}},
		{ReadPair, map[string]string{"a=b, c": "", "a=YQ==": "", "a=1,b=2": "not a list", "a=1&b=2": "not a list", "a = 1": "beside"}},
	} {
		for text, want := range c.want {
			got, err := c.read(text)
			if got != text || (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %q, %v; want %q", text, got, err, want)
			}
			if got, err := c.read(Marker + text); want != "" && (err != nil || got != text) {
				t.Errorf("%q with the marker: %q, %v", text, got, err)
			}
		}
	}
}
