package durable

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// syncTells reports whether syncfs reports every failed write. That is known for some file systems, from
// Linux 5.17 on. Others, such as FUSE and overlays, may return from syncfs before the bytes are on a disk.
func syncTells(dir *os.File) bool {
	var u unix.Utsname
	var major, minor int
	if err := unix.Uname(&u); err != nil {
		return false
	}
	if n, _ := fmt.Sscanf(unix.ByteSliceToString(u.Release[:]), "%d.%d", &major, &minor); n != 2 || major < 5 || major == 5 && minor < 17 {
		return false
	}
	var st unix.Statfs_t
	if err := runSyscall(dir, "fstatfs", func(fd int) error { return unix.Fstatfs(fd, &st) }); err != nil {
		return false
	}
	switch int64(st.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return true
	}
	return false
}
