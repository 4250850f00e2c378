package durable

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/internal/disk/device"
)

// TestSpaceCountsInFragments: virtiofs reports a transfer size of 1 MiB and blocks of 4
// KiB. With the wrong one of them, a disk seems 256 times as large.
func TestSpaceCountsInFragments(t *testing.T) {
	st := unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bavail: 10, Bfree: 20, Files: 600, Ffree: 7}
	if got, want := spaceFromStatfs(&st), (Space{Total: 4_096_000, Free: 40_960, Inodes: 600, FreeInodes: 7}); got != want {
		t.Errorf("space %+v, want %+v", got, want)
	}
	st.Frsize = 0
	if got := spaceFromStatfs(&st); got.Total != 1000<<20 {
		t.Errorf("without a fragment size: %+v", got)
	}
}

func TestSpaceSaysWhichFoldersShareIt(t *testing.T) {
	dir := t.TempDir()
	fs, err := OpenReal(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = fs.Close() }()
	if space, err := fs.Space(); err != nil || space.FileSystem == 0 || space.FileSystem != device.FileSystemOf(dir) {
		t.Errorf("the file system is %x, not %x: %v", space.FileSystem, device.FileSystemOf(dir), err)
	}
}
