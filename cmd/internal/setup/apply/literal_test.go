package apply

import (
	"strings"
	"testing"
)

func TestLiteralValuesAreNamed(t *testing.T) {
	w := startWorld(t)
	for file, want := range map[string]string{
		`users: {ann: {allow: "all:home/*/ann"}}`:                                                                              `"*/ann"`,
		"groups:\n  staff:\n    allow: all:home/a\n      read:docs":                                                            `"a read:docs"`,
		`keys: {app: {allow: "all:home/a/, read:docs"}}`:                                                                       `"a/, read:docs"`,
		`buckets: {docs: {lifecycle: [{prefix: logs/*, expire-after: 1d}]}}`:                                                   `"logs/*"`,
		"webhooks: {hook: {url: 'http://127.0.0.1:1/'}}\nbuckets: {docs: {notifications: [{webhook: hook, suffix: '*.jpg'}]}}": `"*.jpg"`,
	} {
		p, err := w.parse(file).Plan(t.Context(), w.c)
		w.check(err)
		if !strings.Contains(strings.Join(p.Warnings, "\n"), want+" is taken literally") {
			t.Errorf("%s: %q", file, p.Warnings)
		}
	}
}
