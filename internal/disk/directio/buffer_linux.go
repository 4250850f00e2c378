package directio

import (
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// newBuffer maps memory for size bytes in whole huge pages. It is unmapped when the Buffer is garbage.
func newBuffer(size int) (*Buffer, error) {
	// The space for the alignment stays inaccessible, so it does not count against `ulimit -d`.
	mapped, err := unix.Mmap(-1, 0, size+hugePage, unix.PROT_NONE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return nil, err
	}
	_ = unix.Madvise(mapped, unix.MADV_HUGEPAGE) // Small pages work too.
	skip := int(-uintptr(unsafe.Pointer(&mapped[0])) % hugePage)
	b := &Buffer{Data: mapped[skip : skip : skip+size]}
	runtime.AddCleanup(b, func(mapped []byte) { _ = unix.Munmap(mapped) }, mapped)
	return b, unix.Mprotect(b.Data[:size], unix.PROT_READ|unix.PROT_WRITE)
}
