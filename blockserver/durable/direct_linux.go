package durable

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/internal/disk/directio"
)

// DirectLimits implements directio.File.
func (f realFile) DirectLimits() directio.Limits {
	var system unix.Statfs_t
	var file unix.Statx_t
	err := runSyscall(f.File, "fstatfs", func(fd int) error {
		// Before Linux 4.11, and in some sandboxes, there is no statx. Then the mask stays empty.
		_ = unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &file)
		return unix.Fstatfs(fd, &system)
	})
	if err != nil {
		return directio.Limits{}
	}
	return chooseDirectLimits(&system, &file)
}

// chooseDirectLimits allows direct writes only on ext4 and XFS. Others accept O_DIRECT too, but gain nothing or lose:
// btrfs and ZFS may copy the bytes anyway, tmpfs has only the page cache, and NFS, SMB and FUSE wait for their server.
func chooseDirectLimits(system *unix.Statfs_t, file *unix.Statx_t) directio.Limits {
	if kind := uint32(system.Type); kind != unix.EXT4_SUPER_MAGIC && kind != unix.XFS_SUPER_MAGIC {
		return directio.Limits{}
	}
	// A direct write must share neither a page nor a block with buffered ones. A block is at least a sector, which is
	// all that kernels before 6.1 require. They do not report the alignment.
	unit := max(directio.PageSize, os.Getpagesize(), int(system.Bsize))
	if file.Mask&unix.STATX_DIOALIGN != 0 {
		if file.Dio_offset_align == 0 || file.Dio_mem_align > directio.PageSize {
			return directio.Limits{}
		}
		unit = max(unit, int(file.Dio_offset_align))
	}
	return directio.Limits{Unit: unit, MinSize: directio.MinSize}
}

// WriteDirect implements directio.File.
func (f realFile) WriteDirect(b *directio.Buffer, offset int64) error {
	defer b.Release()
	if err := f.setDirect(true); err != nil {
		return fmt.Errorf("%w: %w", directio.ErrRefused, err)
	}
	_, err := f.WriteAt(b.Data, offset) // It continues after a short write.
	if failed := f.setDirect(false); failed != nil {
		return failed
	}
	// The last two mean that the kernel could not pin the memory.
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOMEM) || errors.Is(err, unix.EFAULT) {
		return fmt.Errorf("%w: %w", directio.ErrRefused, err)
	}
	return err
}

func (f realFile) setDirect(isDirect bool) error {
	return runSyscall(f.File, "fcntl", func(fd int) error {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		if err != nil {
			return err
		}
		flags &^= unix.O_DIRECT
		if isDirect {
			flags |= unix.O_DIRECT
		}
		_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags)
		return err
	})
}
