// Package memlimit has the shares of a process's memory that all its servers use together, so that their sum does not grow
// with the number of disks, ports or CPUs.
//
// A command that runs servers calls [Set] before it starts them. Until then, memory is unlimited. The shares of the roles
// themselves, such as the caches, are in their configurations.
package memlimit

import (
	"math"
	"runtime"
	"sync/atomic"
)

const (
	// The memory is divided into parts. The shares below take an eighth of them together.
	parts                                                   = 80
	connectionParts, directParts, codecParts, verifiedParts = 5, 2, 2, 1

	// minConnections leaves space for the largest valid message.
	minConnections = 32 << 20
	// codecMemory is what a codec keeps for blocks of the usual size.
	codecMemory = 4 << 20
	minCodecs   = 2
	// memoryPerReplay is four times the journal of a disk. minReplays lets a disk start while two others hang.
	memoryPerReplay = 256 << 20
	minReplays      = 3
)

// Limit is the memory that a process may use, in bytes.
type Limit int64

var current atomic.Int64

func init() { Set(math.MaxInt64) }

// Set states the limit of this process.
func Set(l Limit) { current.Store(int64(l)) }

// Current returns the limit of this process.
func Current() Limit { return Limit(current.Load()) }

// Shared returns the sum of all shares, in bytes.
func (l Limit) Shared() int64 {
	return l.Connections() + l.DirectWrites() + l.share(codecParts) + l.VerifiedBlocks()
}

func (l Limit) share(n int64) int64 { return int64(l) / parts * n }

// Connections returns the bytes for the connections of all ports, with their parsed requests.
func (l Limit) Connections() int64 { return max(l.share(connectionParts), minConnections) }

// DirectWrites returns the bytes for the buffers of direct writes, which lie outside the Go heap.
func (l Limit) DirectWrites() int64 { return l.share(directParts) }

// VerifiedBlocks returns the bytes in which blockservers remember the blocks that they have verified.
func (l Limit) VerifiedBlocks() int64 { return l.share(verifiedParts) }

// Codecs returns how many blocks may be compressed or decompressed at once: perCPU for each CPU, if the memory allows it.
func (l Limit) Codecs(perCPU int) int {
	return int(min(int64(perCPU*runtime.GOMAXPROCS(0)), max(l.share(codecParts)/codecMemory, minCodecs)))
}

// Replays returns how many disks may replay their journals at once. They use the memory that requests have later.
func (l Limit) Replays() int64 { return max(int64(l)/memoryPerReplay, minReplays) }
