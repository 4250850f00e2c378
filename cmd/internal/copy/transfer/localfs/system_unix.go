//go:build unix

package localfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

var thisSystem = unixPrecision

// sector is the unit of a file's allocated size, in bytes.
const sector = 512

// hasHoles reports whether a file takes less space on disk than its size.
func hasHoles(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int64(stat.Blocks)*sector < info.Size()
}

// fileID identifies a file, whatever its names are.
type fileID struct{ device, inode uint64 }

func idOf(_ string, info fs.FileInfo) (fileID, bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return fileID{}, false
	}
	return fileID{uint64(stat.Dev), uint64(stat.Ino)}, true
}

// diskOf identifies the file system of a file.
func diskOf(info fs.FileInfo) uint64 {
	id, _ := idOf("", info)
	return id.device
}

// setModified sets a file's time of modification. Root.Chtimes counts nanoseconds since
// 1970 in 64 bits, which end in the year 2262; the system call has no such limit.
func setModified(root *os.Root, path string, at time.Time) error {
	if at.Equal(time.Unix(0, at.UnixNano())) {
		return root.Chtimes(path, time.Time{}, at)
	}
	dir, err := root.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	modified, err := unix.TimeToTimespec(at)
	if err != nil {
		return &fs.PathError{Op: "chtimes", Path: path, Err: err}
	}
	times := []unix.Timespec{modified, modified} // not every system can leave one out
	if err := unix.UtimesNanoAt(int(dir.Fd()), filepath.Base(path), times, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return &fs.PathError{Op: "chtimes", Path: path, Err: err}
	}
	return nil
}

func replace(root *os.Root, aside, local string) error { return root.Rename(aside, local) }

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }
