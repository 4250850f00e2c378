package directio

import (
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

const hugePage = 2 << 20

// newBuffer maps memory for size bytes, which is unmapped when the Buffer is garbage.
func newBuffer(size int) (*Buffer, error) {
	size = (size + hugePage - 1) / hugePage * hugePage
	mapped, err := unix.Mmap(-1, 0, size+hugePage, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return nil, err
	}
	_ = unix.Madvise(mapped, unix.MADV_HUGEPAGE) // Small pages work too.
	skip := int(-uintptr(unsafe.Pointer(&mapped[0])) % hugePage)
	b := &Buffer{Data: mapped[skip : skip : skip+size]}
	runtime.AddCleanup(b, func(mapped []byte) { _ = unix.Munmap(mapped) }, mapped)
	return b, nil
}
