// Package directio describes writes that bypass the page cache (O_DIRECT), and lays out memory for them.
//
// A direct write saves the kernel a copy, and the allocation and eviction of pages. The device reads the caller's
// memory, so a byte's address must equal its offset in the file, modulo [PageSize]. Whoever fills a buffer arranges that
// with [Place]. It is only an optimization: a [File] copies bytes that lie elsewhere.
//
// A direct write makes nothing durable. The device may cache the bytes, and the file system has yet to record them, so
// the file needs the same sync as after any other write.
package directio

import (
	"errors"
	"slices"
	"unsafe"

	"github.com/ashlar/ashlar/internal/block/bufferpool"
)

const (
	// PageSize is the alignment of memory for direct writes.
	PageSize = 4 << 10
	// MinSize is the size of the smallest file for which a direct write saves more than its system calls cost.
	MinSize = 512 << 10
)

// ErrRefused means that the system has not accepted a direct write, which is no fault of the disk. The content of the
// range is undefined, so the caller must write all of it again through the page cache.
var ErrRefused = errors.New("the file system refuses direct writes")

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
	// WriteDirect writes all of p at this offset, or fails. No other call may use the file meanwhile.
	WriteDirect(p []byte, offset int64) error
}

// Place returns an empty slice within buf, for the bytes from this offset of a file on. The capacity of buf must be at
// least PageSize, and that of the result is PageSize less.
func Place(buf []byte, offset int) []byte {
	skip := int((uintptr(offset) - addressOf(buf)) % PageSize)
	return buf[skip : skip : skip+cap(buf)-PageSize]
}

// IsAligned reports whether p begins at a multiple of PageSize.
func IsAligned(p []byte) bool { return addressOf(p)%PageSize == 0 }

func addressOf(p []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(p))) }

var buffers bufferpool.Pool

// Clone returns an aligned copy of p. release gives its memory back for reuse.
func Clone(p []byte) (aligned []byte, release func()) {
	buf := buffers.Get(len(p))
	buf.Data = slices.Grow(buf.Data, len(p)+PageSize)
	return append(Place(buf.Data, 0), p...), func() { buffers.Put(buf) }
}
