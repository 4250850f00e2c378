package state_test

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestWhy runs a scenario for each rule that safety rests on, named after it: a history of
// reclamation.md, Why each rule, which the rules refuse or survive. `make mutants` runs the
// same histories with that one rule left out (TestWhyNot).
//
// The rows of that table which rest on blockservers alone (absent before Lost, touch
// verifies, delete below and not at t, acknowledge what is durable) have their tests in
// blockserver/store.
func TestWhy(t *testing.T) {
	files, err := filepath.Glob("testdata/why/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scenarios", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) { runScenario(t, file) })
	}
}
