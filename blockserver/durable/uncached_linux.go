package durable

import (
	"errors"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// directAlign is an alignment that O_DIRECT accepts on every disk. Addresses, offsets and
// lengths must be multiples of it.
const directAlign = 4096

// openPastCache opens a file with O_DIRECT, so that reads come from the disk and leave the
// page cache unchanged. If the file system has no O_DIRECT, it drops the file from the
// cache first, and the caller does the same after reading.
func (r *real) openPastCache(name string) (f *os.File, direct bool, err error) {
	f, err = r.openBeneath(name, os.O_RDONLY|unix.O_DIRECT)
	if !errors.Is(err, unix.EINVAL) {
		return f, true, err
	}
	if f, err = r.openBeneath(name, os.O_RDONLY); err == nil {
		forgetCache(f, 0)
	}
	return f, false, err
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
		// Only the last read ends between two multiples of directAlign.
		for n < size && n%directAlign == 0 {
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
// rounded up; it is part of buf if there is room.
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

// isLostDevice reports whether err means that the device does not answer. That says nothing
// about the file.
func isLostDevice(err error) bool {
	return errors.Is(err, unix.ETIMEDOUT) || errors.Is(err, unix.ENOLINK) || errors.Is(err, unix.ENODEV)
}

// isDamaged reports whether err means that the file system's own data about the file is
// damaged.
func isDamaged(err error) bool { return errors.Is(err, unix.EUCLEAN) || errors.Is(err, unix.EBADMSG) }
