package apply

import (
	"strings"
	"testing"
)

func TestAmbiguousValuesAreRefused(t *testing.T) {
	w := startWorld(t)
	// Each file has a % where the marker belongs.
	for _, file := range []string{
		`users: {ann: {allow: "%all:home/*/ann"}}`,
		`groups: {staff: {allow: "%all:home/a read:docs"}}`,
		`keys: {app: {allow: "%all:home/a/, read:docs"}}`,
		`buckets: {docs: {lifecycle: [{prefix: "%/logs/*", expire-after: 1d}]}}`,
		"webhooks: {hook: {url: 'http://127.0.0.1:1/'}}\nbuckets: {docs: {notifications: [{webhook: hook, suffix: '%*.jpg'}]}}",
	} {
		checkAmbiguous(t, w, strings.ReplaceAll(file, "%", ""), strings.ReplaceAll(file, "%", "literal:"))
	}
	for _, file := range []string{
		`buckets: {docs: {trash: %6m}}`,
		`buckets: {docs: {snapshots: "every=%6m,last=2"}}`,
		`keys: {brief: {allow: "read:docs", expires: %24m}}`,
	} {
		checkAmbiguous(t, w, strings.ReplaceAll(file, "%", ""), strings.ReplaceAll(file, "%", "0h"))
	}
	checkAmbiguous(t, w, `limits: {owners: {ashlar: {bandwidth: 100Mb}}}`, `limits: {owners: {ashlar: {bandwidth: 100MB}}}`)
}

// checkAmbiguous requires that a server starts with an ambiguous file, both before and after its value is stored.
func checkAmbiguous(t *testing.T, w world, ambiguous, clear string) {
	t.Helper()
	if _, err := w.parse(ambiguous).Apply(t.Context(), w.c); err == nil || !strings.Contains(err.Error(), "is ambiguous") {
		t.Errorf("%s: %v", ambiguous, err)
	}
	if r, err := w.parse(ambiguous).Ensure(t.Context(), w.c); err != nil || len(r.Skipped) == 0 {
		t.Errorf("a start with %s: %+v, %v", ambiguous, r, err)
	}
	_, err := w.parse(clear).Apply(t.Context(), w.c)
	w.check(err)
	if r, err := w.parse(ambiguous).Ensure(t.Context(), w.c); err != nil || len(r.Skipped)+len(r.Changes) > 0 {
		t.Errorf("a start with %s, which is stored: %+v, %v", ambiguous, r, err)
	}
}
