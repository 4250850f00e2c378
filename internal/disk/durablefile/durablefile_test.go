package durablefile

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// makeDir syncs every folder that gets a new name in it, up to the folder that existed
// before.
func TestMakeDir(t *testing.T) {
	there := t.TempDir()
	dir := filepath.Join(there, "a", "b", "c")
	var synced []string
	note := func(dir string) error {
		synced = append(synced, dir)
		return SyncDir(dir)
	}
	if err := makeDir(dir, note); err != nil {
		t.Fatal(err)
	}
	if want := []string{there, filepath.Join(there, "a"), filepath.Join(there, "a", "b")}; !slices.Equal(synced, want) {
		t.Errorf("synced %q, not %q", synced, want)
	}
	if err := makeDir(dir, note); err != nil || len(synced) != 3 {
		t.Errorf("a folder that is there: %v, synced %q", err, synced)
	}
	if err := os.WriteFile(filepath.Join(dir, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if MakeDir(filepath.Join(dir, "file")) == nil || MakeDir(filepath.Join(dir, "file", "d")) == nil {
		t.Error("a file is taken for a folder")
	}
}

// Replace overwrites what a crash has left under the temporary name, and leaves only the file.
func TestReplace(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	for _, content := range []string{"first", "2nd"} {
		if err := os.WriteFile(path+TempSuffix, []byte("left by a crash"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Replace(path, []byte(content)); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(path)
		if entries, _ := os.ReadDir(dir); err != nil || string(got) != content || len(entries) != 1 {
			t.Errorf("holds %q (%v) beside %d other files, want %q alone", got, err, len(entries)-1, content)
		}
	}
}
