//go:build scenarios

package spill

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyAbandonedFoldersAreRemoved(t *testing.T) {
	parent := t.TempDir()
	create := func() *Folder {
		f, err := MakeFolder(parent, "backup.*.part")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Remove() })
		return f
	}
	running, killed, renamed := create(), create(), create()
	kept, foreign := filepath.Join(parent, "kept"), filepath.Join(parent, tablePattern+"1")
	err := errors.Join(killed.lock.Close(), renamed.lock.Close(), os.Rename(renamed.Path, kept), os.Mkdir(foreign, 0o700), CheckParent(parent))
	if err != nil {
		t.Fatal(err)
	}
	for path, stays := range map[string]bool{running.Path: true, killed.Path: false, kept: true, foreign: true} {
		if _, err := os.Stat(path); stays != (err == nil) {
			t.Errorf("%s should stay: %v; got %v", path, stays, err)
		}
	}
}

func TestAPlantedLockFileDeletesNothing(t *testing.T) {
	parent := t.TempDir()
	planted := filepath.Join(parent, "photos", lockName)
	err := errors.Join(os.Mkdir(filepath.Dir(planted), 0o700), os.WriteFile(planted, []byte("photos"), 0o600), CheckParent(parent))
	if _, gone := os.Stat(planted); err != nil || gone != nil {
		t.Fatal(err, gone)
	}
}

func TestATableNeedsItsFolderOnlyWhenItGrows(t *testing.T) {
	rows := New(filepath.Join(t.TempDir(), "missing"))
	rows.Put([]byte("small"), []byte("row"))
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	rows.Put([]byte("large"), make([]byte, maxMemory))
	if err := rows.Err(); !errors.Is(err, ErrFolder) || rows.Close() != nil {
		t.Errorf("got %v", err)
	}
}
