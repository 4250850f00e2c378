package disks

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// identifyFile returns what no copy of a file keeps: its time of birth, or else its inode number.
func identifyFile(path string) string {
	var s unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &s)
	switch {
	case err != nil:
		return ""
	case s.Mask&unix.STATX_BTIME != 0 && s.Btime.Sec != 0:
		return fmt.Sprintf("born %d.%09d\n", s.Btime.Sec, s.Btime.Nsec)
	}
	return fmt.Sprintf("inode %d\n", s.Ino)
}
