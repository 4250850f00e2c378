//go:build unix

package advice

import "syscall"

// ownerOf returns the owner of a file, or root if it is unknown.
func ownerOf(path string) (uid, gid int) {
	var info syscall.Stat_t
	if err := syscall.Stat(path, &info); err != nil {
		return 0, 0
	}
	return int(info.Uid), int(info.Gid)
}
