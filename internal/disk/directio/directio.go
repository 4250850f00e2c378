// Package directio describes writes that bypass the page cache (O_DIRECT), and provides their memory.
//
// A direct write saves the kernel the allocation, writeback and eviction of pages. The device reads the process's memory,
// which must be aligned. It should also be contiguous: 4 MiB of the Go heap are up to a thousand scattered pages, which
// halves the throughput of some virtual disks. So the bytes are copied to a [Buffer] in huge pages.
//
// A direct write makes nothing durable. The device may cache the bytes, and the file system has yet to record them, so
// the file needs the same sync as after any other write.
package directio

import "errors"

const (
	// PageSize is the least alignment of a direct write.
	PageSize = 4 << 10
	// MinSize is the size of the smallest file for which a direct write saves more than its system calls cost.
	MinSize = 512 << 10
)

// ErrRefused means that the system has not accepted a direct write, which is no fault of the disk. The content of the
// range is undefined, so the caller must write all of it again through the page cache.
var ErrRefused = errors.New("the system refuses direct writes")

// Limits says which direct writes a file system takes. The zero value means none.
type Limits struct {
	// Unit divides the offset and the length of each write. It is a multiple of PageSize.
	Unit int
	// MinSize is the size of the smallest file that should be written directly.
	MinSize int
}

// File is implemented by the open files that may support direct writes.
type File interface {
	// DirectLimits returns the limits of the file's file system.
	DirectLimits() Limits
	// WriteDirect writes all of b at this offset, or fails. No other call may use the file meanwhile. It takes over b,
	// and releases it when the disk is done with it, which is after the return if the disk hangs.
	WriteDirect(b *Buffer, offset int64) error
}
