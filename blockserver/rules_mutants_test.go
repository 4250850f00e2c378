//go:build mutants

package blockserver

import "testing"

func TestWhyNot(t *testing.T) {
	for r, check := range standInChecks {
		t.Run(string(r), func(t *testing.T) {
			t.Parallel()
			b := newStripeBed(t)
			for _, n := range b.nodes {
				n.leftOut.rules.Store(r, true)
			}
			err := check(b)
			if err == nil {
				t.Fatalf("without %s nothing fails", r)
			}
			t.Logf("without %s: %v", r, err)
		})
	}
}

func TestWhyNotDirect(t *testing.T) {
	for r, check := range directChecks {
		t.Run(string(r), func(t *testing.T) {
			t.Parallel()
			b := newDirectBed(t)
			b.leftOut.rules.Store(r, true)
			if check(b) == nil {
				t.Fatalf("without %s nothing fails", r)
			}
		})
	}
}
