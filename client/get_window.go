package client

import "time"

const (
	// adaptFrom is the smallest mean block size for which the read-ahead window adapts. With smaller blocks, a large
	// window would mean too many requests. It is below 256 KiB because a short last block lowers the mean.
	adaptFrom = 192 << 10
	// leastWindowBytes is the initial size of a read-ahead window of large blocks.
	leastWindowBytes = 12 << 20
	// longWait is longer than a busy CPU needs for a block. A caller that waits so long waits for a network or a disk.
	longWait = 10 * time.Millisecond
	// longFetch is longer than a round trip. If a fetch takes so long, the link is saturated.
	longFetch = 2 * time.Second
)

// readWindow is how many blocks a Reader fetches ahead. It begins at its minimum size, doubles when the link has been
// idle, and otherwise slowly shrinks back. It adapts to the caller's wait times. The fastest fetch would be a worse
// measure: one copy may be local or cached, and the next far away.
type readWindow struct {
	blocks int
	// blockSize is the mean size of the object's blocks, in bytes; 0 if the window is fixed.
	blockSize int64
	// calm counts the blocks delivered since the window was last resized.
	calm int
}

func (c *Client) newReadWindow(o Object) readWindow {
	w := readWindow{blocks: max(0, c.cfg.ReadAhead)}
	if size := o.Size / max(o.Blocks, 1); !c.hasOwnReadAhead && size >= adaptFrom {
		w.blockSize = size
		w.blocks = w.least()
	}
	return w
}

// least returns the minimum read-ahead window, in blocks: DefaultReadAhead, or fewer if blocks are large, so that one
// Reader does not take most of the memory budget.
func (w *readWindow) least() int {
	return int(min(max(leastWindowBytes/w.blockSize, 2), DefaultReadAhead))
}

// adapt resizes the read-ahead window when the caller gets a block. waited is how long the caller waited for it, and
// age is the time since it was requested. share is the Reader's fair share of read-ahead memory, in bytes.
func (w *readWindow) adapt(waited, age time.Duration, share int64) {
	if w.blockSize == 0 {
		return
	}
	// A saturated link or disk delivers the blocks of the window at even intervals. More of them would only queue in
	// front of other reads.
	interval := age / time.Duration(w.blocks+1)
	switch {
	case waited >= longWait && age >= longFetch:
		w.blocks, w.calm = w.blocks/2, 0
	case waited >= max(longWait, 2*interval):
		w.blocks, w.calm = 2*w.blocks, 0
	case w.calm < w.blocks:
		w.calm++
	default:
		w.blocks, w.calm = w.blocks-1, 0
	}
	// Cap the window at the Reader's fair share of memory, minus one for the block needed next. Keep the minimum
	// window, though: stalled Readers also lower the share, and a fast Reader may evict their blocks.
	w.blocks = max(int(min(int64(w.blocks), share/w.blockSize-1)), w.least())
}
