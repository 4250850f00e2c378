package syncfs

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// IsReliable reports whether Sync makes all writes to the file system of dir durable, or else fails.
func IsReliable(dir *os.File) bool {
	var system unix.Utsname
	var stat unix.Statfs_t
	if unix.Uname(&system) != nil || unix.Fstatfs(int(dir.Fd()), &stat) != nil {
		return false
	}
	return isReliableOn(unix.ByteSliceToString(system.Release[:]), uint32(stat.Type))
}

// isReliableOn knows the kernels and file systems that report every failed write. Linux reports none before 5.8, and drops
// some before 5.17. Other file systems, such as FUSE and overlays, may return before the bytes are on a disk.
func isReliableOn(release string, fileSystem uint32) bool {
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil {
		return false
	}
	switch fileSystem {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return major*1000+minor >= 5_017
	}
	return false
}

// Sync calls syncfs(2). It reports only the write errors since dir was opened.
func Sync(dir *os.File) error {
	for {
		if err := unix.Syncfs(int(dir.Fd())); err != unix.EINTR {
			return err
		}
	}
}
