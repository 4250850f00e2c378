package client

import (
	"io"
	"math"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// Seek sets where the next Read or WriteTo begins. Positions count from the start of the range, as in an
// io.SectionReader, and may lie beyond its end.
//
// Seek sends no request. The next read uses the blocks that the Reader has or is fetching. If its position is in none of
// them, the read-ahead is canceled and grows again as with OnDemand. A Seek to another position clears the error of a
// failed read, so a caller can skip a lost block.
//
// Without OnDemand, a range within one block is fetched at once and not pinned against garbage collection. If the
// object is replaced, reading that block a second time may fail with ErrChanged.
func (r *Reader) Seek(offset int64, whence int) (int64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return 0, errReaderClosed
	}
	var base int64
	switch whence {
	case io.SeekStart:
		base = r.options.offset
	case io.SeekCurrent:
		base = r.at
	case io.SeekEnd:
		base = r.limit
	default:
		return 0, protocol.Errorf(protocol.InvalidArgument, "whence must be io.SeekStart, io.SeekCurrent or io.SeekEnd, not %d", whence)
	}
	if offset < r.options.offset-base || offset > math.MaxInt64-base {
		return 0, protocol.Errorf(protocol.InvalidArgument, "cannot seek by %d from position %d; the new position must be 0 or more and fit into an int64",
			offset, base-r.options.offset)
	}
	if to := base + offset; to != r.at {
		r.at, r.moved, r.err = to, true, nil
	}
	return r.at - r.options.offset, nil
}

// followSeek repositions the Reader's buffered blocks after a Seek. At the end of the range it returns io.EOF and keeps
// the blocks, because a caller that only wants the size seeks to the end and back.
func (r *Reader) followSeek() error {
	switch {
	case !r.moved:
		return nil
	case r.err != nil:
		return r.err
	case r.at >= r.limit:
		return io.EOF
	case r.object.Inline:
		r.current = r.inline[r.at:r.limit]
	case r.currentBlock != nil && r.at >= r.currentFrom && r.at-r.currentFrom < int64(len(r.currentBlock.Plain)):
		r.cutCurrent()
	default:
		r.releaseBlock()
		r.memory.dropped = false
		if i := slices.IndexFunc(r.fetches, func(f *fetch) bool { return f.extent.contains(r.at) }); i >= 0 {
			r.discardFetches(i)
		} else if r.err = r.client.reportFailure(r.trace, r.jump()); r.err != nil {
			return r.err
		}
	}
	r.moved = false
	return nil
}

// cutCurrent sets current to the part of the current block that the caller reads next.
func (r *Reader) cutCurrent() {
	plain := r.currentBlock.Plain
	r.current = plain[r.at-r.currentFrom : min(r.limit-r.currentFrom, int64(len(plain)))]
}

// jump cancels the read-ahead, and queues the blocks from the Reader's position on.
func (r *Reader) jump() error {
	if r.stream != nil {
		r.endStream()
	}
	r.discardFetches(len(r.fetches))
	r.stream, r.lookup, r.page, r.more = nil, nil, nil, false
	r.ramping, r.run = true, 0
	page, err := r.findPage(r.at)
	if err == nil {
		r.setPage(page)
	}
	return err
}
