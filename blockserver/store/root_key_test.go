//go:build unix

package store_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/security/atrest"
)

func TestAddedFolderIsApartFromRootKey(t *testing.T) {
	dir := t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	open := func(keys atrest.Keys, names ...string) error {
		cfg := store.Config{Keys: keys, RefuseEmpty: true}
		for _, name := range names {
			cfg.Dirs = append(cfg.Dirs, store.Dir{Path: filepath.Join(dir, name)})
		}
		s, err := store.Open(cfg)
		if err != nil {
			return err
		}
		return s.Close()
	}
	file := filepath.Join(dir, "root.key")
	withoutFile, err := atrest.CreateRootKey(file)
	check(err)
	check(open(atrest.Keys{Root: withoutFile}, "a", "b"))
	near, err := atrest.Settings{File: file}.Load(t.Context(), nil)
	check(err)

	if err := open(near, "a", "b", "new"); err == nil || !strings.Contains(err.Error(), "same disk") {
		t.Errorf("a new folder beside the key: %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "new")); err == nil {
		t.Error("the refused folder was made")
	}
	// Neither an existing folder nor a dead disk stops the start.
	check(os.RemoveAll(filepath.Join(dir, "b")))
	check(open(near, "a", "b"))
}
