package app

import (
	"bytes"
	"fmt"
	"testing"
)

// TestLossyGoesOnAfterAnEmptyWrite: an empty write is ignored, and later lines are still
// written. The package that prints tables sometimes writes nothing.
func TestLossyGoesOnAfterAnEmptyWrite(t *testing.T) {
	var out bytes.Buffer
	w := newLossy(&out)
	for _, text := range []string{"one ", "", "two"} {
		if _, err := fmt.Fprint(w, text); err != nil {
			t.Fatal(err)
		}
	}
	w.close()
	if out.String() != "one two" {
		t.Errorf("wrote %q", out.String())
	}
}
