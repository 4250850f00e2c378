//go:build scenarios

package product

import "strings"

var uniqueSteps = []step{
	{name: "du-unique", weight: 2, run: checkUniqueSpace},
}

// checkUniqueSpace compares `du --unique` with the model, which knows what can retain a block but not its size on disk.
func checkUniqueSpace(w *world) bool {
	s, b := w.active, w.pickBucket(anyBucket)
	if b == nil {
		return false
	}
	type space struct{ Bytes int64 }
	got := decode[struct {
		Unique  space
		KeptBy  map[string]space `json:"kept_by"`
		Objects int              `json:"examined_objects"`
		Exact   bool
	}](w, s.run("du", "--unique", b.name))

	versions := 0
	for _, v := range b.all {
		if !v.Marker {
			versions++
		}
	}
	if !got.Exact || got.Objects < versions {
		w.fail("the model has %d versions in %s, and du --unique reports %+v", versions, b.name, got)
	}
	for kind, exists := range map[string]bool{
		"current": len(b.currents()) > 0, "noncurrent": versions > len(b.currents()), "locks": b.hasObjectLock(),
	} {
		if kept, found := got.KeptBy[kind]; !found || kept.Bytes > 0 && !exists {
			w.fail("du --unique of %s is wrong about the kind %q: %+v", b.name, kind, got)
		}
	}
	rest := got.Unique.Bytes
	for _, kept := range got.KeptBy {
		rest -= kept.Bytes
	}
	if rounding := int64(len(got.KeptBy)); max(rest, -rest) > rounding {
		w.fail("the parts of du --unique of %s do not add up: %+v", b.name, got)
	}
	if r := s.try("du", "--unique", b.name, "--use-key", s.writeKey(b.owner)); r.exit == 0 || !strings.Contains(r.String(), "unauthorized") {
		w.fail("du --unique must refuse the tenant %s: %v", b.owner, r)
	}
	return true
}
