//go:build unix

package app

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// isPrivate reports whether dir is a folder that only this user can enter.
func isPrivate(dir string) bool { return isPrivateTo(dir, os.Getuid()) }

func isPrivateTo(dir string, uid int) bool {
	info, err := os.Lstat(dir)
	if err != nil {
		return false
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	return ok && info.IsDir() && info.Mode().Perm()&0o077 == 0 && int(owner.Uid) == uid
}

// isOpenToOthers reports whether the mode of a secret's file is too permissive. Kubernetes and Docker mount
// secrets read-only, for one container, with modes such as 0644. Root hands a secret to a service through its
// group.
func isOpenToOthers(path string, info fs.FileInfo) bool {
	const readOnly = 1 // ST_RDONLY on Linux, and MNT_RDONLY on the BSDs
	var mount syscall.Statfs_t
	if syscall.Statfs(path, &mount) == nil && mount.Flags&readOnly != 0 {
		return false
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok && (owner.Uid == 0 || int(owner.Uid) != os.Getuid()) {
		return info.Mode().Perm()&0o007 != 0
	}
	return info.Mode().Perm()&0o077 != 0
}

// isLockedByOther reports whether another process has locked f. Otherwise it takes the lock, until f is closed. It
// returns false on a file system without locks.
func isLockedByOther(f *os.File, exclusive bool) bool {
	how := syscall.LOCK_SH
	if exclusive {
		how = syscall.LOCK_EX
	}
	return errors.Is(syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}

// findTemporaryFolderOfOwner returns the private folder in /dev/shm of the user who owns dir, or "".
func findTemporaryFolderOfOwner(dir string) string {
	var s syscall.Stat_t
	if syscall.Stat(dir, &s) != nil {
		return ""
	}
	if private := fmt.Sprintf("/dev/shm/ashlar-%d", s.Uid); isPrivateTo(private, int(s.Uid)) {
		return private
	}
	return ""
}
