package target

import (
	"os"

	"golang.org/x/sys/unix"
)

// supportsSyncfs reports whether syncfs is known to reach stable storage. With FUSE and SMB it succeeds without doing so.
func supportsSyncfs(dir *os.File) bool {
	var fs unix.Statfs_t
	if unix.Fstatfs(int(dir.Fd()), &fs) != nil {
		return false
	}
	switch uint32(fs.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.EXFAT_SUPER_MAGIC,
		unix.MSDOS_SUPER_MAGIC, unix.NFS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return true
	}
	return false
}

func syncfs(dir *os.File) error { return retryInterrupted(dir, unix.Syncfs) }
