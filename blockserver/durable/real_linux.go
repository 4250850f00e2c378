package durable

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// openBeneath opens a regular file with a single system call. It follows no link, and does
// not block on a device or pipe that has the name. Without O_NOATIME, the first read of a new
// block would write an inode, and so would each listing of a changed folder.
func (r *real) openBeneath(name string, flag int) (*os.File, error) {
	isNew := flag&unix.O_EXCL != 0
	if !isNew {
		flag |= unix.O_NONBLOCK
	}
	fd, err := r.openat2(name, flag|unix.O_NOATIME)
	if hasNoOpenat2(err) {
		return r.openByRoot(name, flag&^unix.O_NONBLOCK)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	if isNew {
		return os.NewFile(uintptr(fd), name), nil
	}
	var st unix.Stat_t
	if err = unix.Fstat(fd, &st); err == nil && st.Mode&unix.S_IFMT != unix.S_IFREG {
		err = fs.ErrInvalid
	}
	if err == nil {
		_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, flag&^unix.O_NONBLOCK|unix.O_NOATIME)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: errors.Join(err, unix.Close(fd))}
	}
	return os.NewFile(uintptr(fd), name), nil
}

func (r *real) openDirBeneath(name string) (*os.File, error) {
	fd, err := r.openat2(name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOATIME)
	if hasNoOpenat2(err) {
		return r.openDirByRoot(name)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "opendir", Path: name, Err: err}
	}
	return os.NewFile(uintptr(fd), name), nil
}

// hasNoOpenat2 reports whether openat2 cannot be used: the kernel lacks it, a sandbox forbids it, or O_NOATIME was
// refused because another user owns the file.
func hasNoOpenat2(err error) bool {
	return errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM)
}

func (r *real) openat2(name string, flag int) (fd int, err error) {
	how := &unix.OpenHow{
		Flags:   uint64(flag | unix.O_CLOEXEC | unix.O_NOFOLLOW),
		Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS,
	}
	if flag&os.O_CREATE != 0 {
		how.Mode = fileMode
	}
	conn, err := r.dir.SyscallConn()
	if err != nil {
		return -1, err
	}
	again := func(err error) bool { return err == unix.EINTR || err == unix.EAGAIN }
	outer := conn.Control(func(dir uintptr) {
		// EAGAIN means that a rename ran at the same time; openat2(2) says to try again.
		for fd, err = -1, unix.EAGAIN; again(err); {
			fd, err = unix.Openat2(int(dir), name, how)
		}
	})
	return fd, errors.Join(outer, err)
}

func datasync(f *os.File) error {
	return runSyscall(f, "fdatasync", unix.Fdatasync)
}

// beginWriting ignores errors: a sync reports them as well.
func beginWriting(f *os.File) {
	_ = runSyscall(f, "sync_file_range", func(fd int) error {
		return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE)
	})
}

func allocate(f *os.File, size int64) error {
	return runSyscall(f, "fallocate", func(fd int) error { return unix.Fallocate(fd, 0, 0, size) })
}

// syncFileSystem calls syncfs(2). Since Linux 5.8 that also reports earlier write errors.
func syncFileSystem(dir *os.File) error {
	return runSyscall(dir, "syncfs", unix.Syncfs)
}

func spaceOf(dir *os.File) (Space, error) {
	var st unix.Statfs_t
	if err := runSyscall(dir, "fstatfs", func(fd int) error { return unix.Fstatfs(fd, &st) }); err != nil {
		return Space{}, err
	}
	return spaceFromStatfs(&st), nil
}

// spaceFromStatfs converts the result of statfs(2). The counts are in fragments (f_frsize).
// f_bsize is only the best size for a transfer, and much larger on some file systems.
func spaceFromStatfs(st *unix.Statfs_t) Space {
	unit := uint64(st.Frsize)
	if unit == 0 {
		unit = uint64(st.Bsize) // kernels before 2.6 report only this one
	}
	return Space{Total: st.Blocks * unit, Free: st.Bavail * unit, Inodes: st.Files, FreeInodes: st.Ffree, ReadOnly: st.Flags&unix.ST_RDONLY != 0}
}

func lockFile(f *os.File) error {
	return runSyscall(f, "flock", func(fd int) error {
		return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB)
	})
}

// runSyscall runs a system call on f's descriptor, and repeats it if a signal interrupts
// it.
func runSyscall(f *os.File, verb string, call func(fd int) error) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var inner error
	outer := conn.Control(func(fd uintptr) {
		for inner = unix.EINTR; inner == unix.EINTR; {
			inner = call(int(fd))
		}
	})
	if inner != nil {
		inner = &fs.PathError{Op: verb, Path: f.Name(), Err: inner}
	}
	return errors.Join(outer, inner)
}
