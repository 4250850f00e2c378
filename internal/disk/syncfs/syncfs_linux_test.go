package syncfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyKnownKernelsAndFileSystemsAreReliable(t *testing.T) {
	for _, c := range []struct {
		release    string
		fileSystem uint32
		want       bool
	}{
		{"5.17.0", unix.EXT4_SUPER_MAGIC, true},
		{"6.1.0-28-amd64", unix.XFS_SUPER_MAGIC, true},
		{"4.19.0", unix.EXT4_SUPER_MAGIC, false},
		{"5.4.0-150-generic", unix.EXT4_SUPER_MAGIC, false},
		{"5.16.20", unix.XFS_SUPER_MAGIC, false},
		{"unknown", unix.EXT4_SUPER_MAGIC, false},
		{"6.1.0", unix.OVERLAYFS_SUPER_MAGIC, false},
		{"6.1.0", unix.FUSE_SUPER_MAGIC, false},
	} {
		if got := isReliableOn(c.release, c.fileSystem); got != c.want {
			t.Errorf("Linux %s, file system %#x: %t", c.release, c.fileSystem, got)
		}
	}
}
