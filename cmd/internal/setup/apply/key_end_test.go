package apply

import (
	"strings"
	"testing"
)

func TestTheFileEndsAKey(t *testing.T) {
	t.Parallel()
	w := startWorld(t)
	const first = "keys: {app: {id: webapp, allow: 'all:*', expires: 30d}}"
	w.apply(first, "key app: create with the id webapp", "key app: allow: none -> all:*", "key app: expires: never -> 30d")
	w.apply(strings.Replace(first, "30d", "90d", 1), "key app: expires: 30d -> 90d")
	shorter := w.parse(first)
	r, err := shorter.Apply(w.Context(), w.c)
	if err != nil || !strings.HasSuffix(lines(r.Changes), "-> 30d") || w.plan(shorter) != "" {
		t.Errorf("a shorter period: %v, %v", r, err)
	}

	if got := w.plan(w.parse("keys: {app: {revoked: true}}")); !strings.Contains(got, "refused") || !strings.Contains(got, "`id: webapp`") {
		t.Errorf("without its id: %s", got)
	}
	r, err = w.parse("keys: {other: {id: wbapp, revoked: true}}").Apply(w.Context(), w.c)
	if err != nil || len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], "nothing was revoked") {
		t.Errorf("with a wrong id: %v, %v", r, err)
	}
	const last = "keys: {app: {id: webapp, secret-env: GONE, revoked: true}}"
	w.apply(last, "key app: revoked: false -> true")
	if r, err = w.parse(last).Apply(w.Context(), w.c); err != nil || len(r.Warnings) > 0 {
		t.Errorf("a second run: %v, %v", r, err)
	}
	r, err = w.parse(first).Ensure(w.Context(), w.c)
	if err != nil || len(r.Changes) > 0 || !strings.Contains(lines(r.Skipped), "was revoked") {
		t.Errorf("the old file: %v, %v", r, err)
	}
}
