package durable

import (
	"errors"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// directAlign is a multiple of the sector size of disks, which may be up to 64 KiB since Linux
// 6.15. For O_DIRECT, addresses, offsets and lengths must be multiples of the sector size.
const directAlign = 64 << 10

// readPastCache reads a file with O_DIRECT, so that the bytes come from the disk and the page
// cache stays unchanged. If the file system refuses that, when the file is opened or read,
// it drops the file from the cache before and after an ordinary read.
func (r *real) readPastCache(name string, limit int64, buf []byte) ([]byte, error) {
	content, err := r.readWhole(name, os.O_RDONLY|unix.O_DIRECT, limit, buf, readAligned)
	if !errors.Is(err, unix.EINVAL) {
		return content, err
	}
	return r.readWhole(name, os.O_RDONLY, limit, buf, func(f *os.File, size int, buf []byte) ([]byte, error) {
		forgetCache(f, 0)
		defer forgetCache(f, 0)
		return readAligned(f, size, buf)
	})
}

// forgetCache asks the system to drop the file from the page cache, except the pages that
// begin before from. A file system may ignore that.
func forgetCache(f *os.File, from int64) {
	_ = runSyscall(f, "fadvise", func(fd int) error { return unix.Fadvise(fd, from, 0, unix.FADV_DONTNEED) })
}

// readAligned reads up to size bytes from the beginning of a file in a way that O_DIRECT
// allows.
func readAligned(f *os.File, size int, buf []byte) ([]byte, error) {
	buf = alignedBuffer(buf, size)
	n := 0
	err := runSyscall(f, "read", func(fd int) error {
		for n < size {
			got, err := unix.Pread(fd, buf[n:cap(buf)], int64(n))
			if err != nil || got <= 0 {
				return err
			}
			n += got
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return buf[:min(n, size)], nil
}

// alignedBuffer returns an empty slice at an aligned address whose capacity is size,
// rounded up; it is part of buf if there is space.
func alignedBuffer(buf []byte, size int) []byte {
	size = (size + directAlign - 1) / directAlign * directAlign
	for {
		buf = slices.Grow(buf[:0], 1)
		full := buf[:cap(buf)]
		skip := int(-uintptr(unsafe.Pointer(unsafe.SliceData(full))) % directAlign)
		if len(full) >= skip+size {
			return full[skip : skip : skip+size]
		}
		buf = make([]byte, 0, size+directAlign)
	}
}

// isBadSector reports whether err means that the device cannot read a sector, so that
// another try would fail too. The kernel's block layer returns these errors for a failed
// medium, target or checksum (block/blk-core.c, blk_errors).
func isBadSector(err error) bool {
	return errors.Is(err, unix.ENODATA) || errors.Is(err, unix.EREMOTEIO) || errors.Is(err, unix.EILSEQ)
}

// isLostDevice reports whether err means that the device does not respond. That says nothing
// about the file.
func isLostDevice(err error) bool {
	return errors.Is(err, unix.ETIMEDOUT) || errors.Is(err, unix.ENOLINK) || errors.Is(err, unix.ENODEV)
}

// isDamaged reports whether err means that the file system's own data about the file is
// damaged.
func isDamaged(err error) bool { return errors.Is(err, unix.EUCLEAN) || errors.Is(err, unix.EBADMSG) }
