//go:build unix

// Package hits records which blocks of statements have run. Only the overlay of package coverage imports it.
//
// Go's own counters are written when a process exits, and scenarios kill their servers. So all processes of a job map one
// file, with a byte for each block.
package hits

import (
	"cmp"
	"os"
	"syscall"
)

// These are the same in package coverage, which the product must not import.
const (
	variable   = "COVERAGE_HITS"
	mostBlocks = 1 << 19
)

var blocks = mapFile()

func mapFile() *[mostBlocks]byte {
	program, _ := os.Executable()
	file, err := syscall.Open(cmp.Or(os.Getenv(variable), program+".hits"), syscall.O_RDWR, 0)
	if err != nil {
		return new([mostBlocks]byte)
	}
	defer func() { _ = syscall.Close(file) }()
	shared, err := syscall.Mmap(file, 0, mostBlocks, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	return (*[mostBlocks]byte)(shared)
}

// Mark records that a block has run. It reads first, because cores that write to one cache line slow each other down.
func Mark(block int) {
	if blocks[block] == 0 {
		blocks[block] = 1
	}
}
