package client

import (
	"runtime"
	"time"
)

const (
	// adaptFrom is the mean size of blocks from which the read-ahead adapts. A few smaller ones cost little.
	adaptFrom = 256 << 10
	// longWait is longer than a CPU needs for a block. A caller that waits so long waits for a network or a disk.
	longWait = 3 * time.Millisecond
	// longFetch is longer than a round trip. If a fetch takes so long, the link is full, and more fetches would only queue.
	longFetch = 2 * time.Second
)

// readWindow is how many blocks a Reader fetches ahead. Blocks that lie in memory before they are needed push each other out of
// the CPU's cache, so it begins small. It doubles while the caller waits, and slowly shrinks while the caller does not.
type readWindow struct {
	blocks, least int
	// blockSize is the mean size of the object's blocks, in bytes; 0 if the window is fixed.
	blockSize int64
	// calm counts the blocks without a long wait since the last change.
	calm int
}

// leastReadAhead returns the smallest window that keeps the CPUs busy.
func leastReadAhead() int { return min(max(runtime.GOMAXPROCS(0), 2), DefaultReadAhead) }

func (c *Client) newReadWindow(o Object) readWindow {
	size := o.Size / max(o.Blocks, 1)
	if c.leastAhead == 0 || size < adaptFrom {
		return readWindow{blocks: max(0, c.cfg.ReadAhead)}
	}
	return readWindow{blocks: c.leastAhead, least: c.leastAhead, blockSize: size}
}

// adapt is called when the caller gets a block. waited is how long it has waited for it, and age the time since the block was
// requested. share is the Reader's fair share of the budget, in bytes.
func (w *readWindow) adapt(waited, age time.Duration, share int64) {
	if w.blockSize == 0 {
		return
	}
	switch {
	case waited >= longWait && age < longFetch:
		w.blocks, w.calm = 2*w.blocks, 0
	case w.calm < w.blocks:
		w.calm++
	default:
		w.blocks, w.calm = max(w.blocks-1, w.least), 0
	}
	// Stalled Readers lower the share too, and a fast one may take their blocks.
	w.blocks = int(min(int64(w.blocks), max(share/w.blockSize, DefaultReadAhead)))
}
