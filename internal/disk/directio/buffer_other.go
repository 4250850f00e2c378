//go:build !linux

package directio

// newBuffer needs no alignment, because here only simulated disks take direct writes.
func newBuffer(size int) (*Buffer, error) { return &Buffer{Data: make([]byte, 0, size)}, nil }
