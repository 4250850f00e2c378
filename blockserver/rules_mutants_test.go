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
