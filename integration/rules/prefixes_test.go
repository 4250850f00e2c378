package rules

import (
	"path/filepath"
	"testing"
)

func TestPrefixes(t *testing.T) {
	for _, dir := range []string{"metaserver/state", "client"} {
		found, err := CheckPrefixes(filepath.Join(root, dir))
		if err != nil {
			t.Fatal(err)
		}
		checkClean(t, found)
	}
}

func TestPrefixesReportsUnknownOnes(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "doc.go"), "// # Files\n//\n//   - lock: locks.\n//   - gone: nothing.\n//\n// # Invariants\n//\n//   - apply: no prefix.\npackage a\n")
	for _, name := range []string{"lock_apply.go", "lock_apply_test.go", "export_test.go", "apply_lock.go", "lock.go", "locks.go"} {
		writeFile(t, filepath.Join(dir, name), "package a\n")
	}
	found, err := CheckPrefixes(dir)
	if err != nil {
		t.Fatal(err)
	}
	checkReports(t, found, "apply_lock.go: has an unknown prefix", "locks.go: has an unknown prefix", "doc.go: lists the prefix gone")
}
