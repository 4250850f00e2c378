//go:build unix

package target

import (
	"os"

	"golang.org/x/sys/unix"
)

const errReadOnlyDisk, errFileSize = unix.EROFS, unix.EFBIG

var (
	fullErrors     = []error{unix.ENOSPC, unix.EDQUOT}
	nameErrors     = []error{unix.ENAMETOOLONG, unix.EINVAL, unix.EILSEQ}
	detachedErrors = []error{unix.ENODEV, unix.ENXIO, unix.ESTALE, unix.ENOTCONN, unix.EHOSTDOWN}
	// SMB reports a held lock as EACCES.
	lockHeldErrors = []error{unix.EWOULDBLOCK, unix.EACCES}
)

func lockFile(f *os.File) error {
	return retryInterrupted(f, func(fd int) error { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) })
}

// fsync differs from File.Sync on macOS, where it leaves the slow flush of the drive's cache to the barrier.
func fsync(f *os.File) error { return retryInterrupted(f, unix.Fsync) }

func retryInterrupted(f *os.File, call func(fd int) error) error {
	for {
		if err := call(int(f.Fd())); err != unix.EINTR {
			return err
		}
	}
}
