package store_test

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/protocol"
)

func TestTheScrubGetsAFolderInTheOrderOfItsInodes(t *testing.T) {
	const count = 300 // more than one system call lists
	dir := filepath.Join(t.TempDir(), "disk")
	f := newFiller(t, store.Config{Dirs: []store.Dir{{Path: dir}}}, 1)
	folder := filepath.Join(dir, "data", "00", "00")
	noError(t, os.Mkdir(folder, 0o700))
	for i := range count {
		h := protocol.HashOf([]byte{byte(i), byte(i >> 8)})
		h[0], h[1] = 0, 0
		noError(t, os.WriteFile(filepath.Join(folder, h.String()), nil, 0o600))
	}
	hashes, err := f.store.ListFolderHashes(0, 0)
	noError(t, err)
	var inodes []uint64
	for _, h := range hashes {
		info, err := os.Stat(filepath.Join(folder, h.String()))
		noError(t, err)
		inodes = append(inodes, info.Sys().(*syscall.Stat_t).Ino)
	}
	if len(inodes) != count || !slices.IsSorted(inodes) {
		t.Errorf("%d of %d files, with the inodes %v", len(inodes), count, inodes)
	}
}
