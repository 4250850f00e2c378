package client

import (
	"io"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/protocol"
)

const (
	// A Reader caches up to keptBase blocks for ReadAt, plus keptPerCall for each call at peak concurrency. With a
	// fixed number, parallel callers would constantly evict each other's blocks.
	keptBase    = 4
	keptPerCall = 2
	// keptLeast is the number of blocks that ReadAt caches regardless of their size.
	keptLeast = 2
)

// ReadAt reads len(p) verified bytes at offset, which counts from the start of the range. It returns io.EOF if the
// range ends before p is full. It does not change the position of Read, and many goroutines may call it at once.
//
// ReadAt fetches only the blocks that p needs, several at a time; open the Reader with OnDemand to fetch no others. It
// keeps the last blocks for further small reads, until Close: six, and two more for each parallel caller. More than two
// are kept only up to the size of Config.MemoryBudget, and in addition to that budget. Of a large block, a small call
// fetches only the pages of 16 KiB that it needs, unless it continues an earlier call.
func (r *Reader) ReadAt(p []byte, offset int64) (n int, err error) {
	switch {
	case offset < 0:
		return 0, protocol.Errorf(protocol.InvalidArgument, "the offset must be 0 or more, not %d", offset)
	case r.ctx.Err() != nil:
		return 0, r.canceled()
	case offset >= r.Size():
		return 0, io.EOF
	}
	from := r.options.offset + offset
	want := p[:min(int64(len(p)), r.limit-from)]
	if r.object.Inline {
		n = copy(want, r.inline[from:])
	} else {
		n, err = r.copyBlocks(want, from)
		err = r.client.reportFailure(r.trace, err)
	}
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

// copyBlocks fills p with the object's bytes from an offset on.
func (r *Reader) copyBlocks(p []byte, from int64) (n int, err error) {
	r.kept.addCalls(1)
	defer r.kept.addCalls(-1)
	var page []extent
	var pending []*keptBlock
	// A failed lookup of the block list is reported only after the bytes before that point have been copied.
	var lookupErr error
	next, end := from, from+int64(len(p))
	sequential := r.kept.reaches(from)
	for n < len(p) && err == nil {
		for next < end && lookupErr == nil && len(pending) <= max(0, r.client.cfg.ReadAhead) {
			if len(page) == 0 {
				page, lookupErr = r.findPage(next)
				continue
			}
			pending = append(pending, r.useBlock(page[0], next, min(end, page[0].end()), sequential))
			next, page = page[0].end(), page[1:]
		}
		if len(pending) == 0 {
			return n, lookupErr
		}
		b := pending[0]
		pending = pending[1:]
		<-b.done
		if err = b.err; err == nil {
			n += copy(p[n:], b.block.Plain[from+int64(n)-b.extent.offset-int64(b.block.From):])
		}
		r.endUse(b)
	}
	for _, b := range pending {
		<-b.done
		r.endUse(b)
	}
	return n, err
}

// keptBlocks is ReadAt's cache of recent blocks, including those still being fetched.
type keptBlocks struct {
	mu sync.Mutex
	// blocks has the least recently used one first. size is their sum in bytes.
	blocks []*keptBlock
	size   int64
	// calls counts the running calls of ReadAt; mostCalls is its highest value.
	calls, mostCalls int
	closed           bool
}

// keptBlock is a block fetch shared by calls of ReadAt. Each call waits for the fetch to finish, so users == 0 implies
// that it has finished.
type keptBlock struct {
	fetch
	// from and to are the offsets in the object between which the fetch has the bytes, or will have them.
	from, to int64
	users    int
	counted  bool
	// failed keeps new calls from sharing this fetch, so that they retry.
	failed bool
}

func (k *keptBlocks) addCalls(n int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.calls += n
	k.mostCalls = max(k.mostCalls, k.calls)
}

// reaches reports whether offset lies in or directly after a cached range, which suggests a sequential read.
func (k *keptBlocks) reaches(offset int64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.ContainsFunc(k.blocks, func(b *keptBlock) bool { return b.from <= offset && offset <= b.to })
}

// useBlock returns a fetch that covers the bytes [from, to) in block e, starting one if necessary. For a sequential
// reader, it fetches the whole block. The caller waits for the fetch and then calls endUse.
func (r *Reader) useBlock(e extent, from, to int64, sequential bool) (b *keptBlock) {
	k := &r.kept
	k.mu.Lock()
	defer k.mu.Unlock()
	if i := slices.IndexFunc(k.blocks, func(b *keptBlock) bool { return b.from <= from && to <= b.to && !b.failed }); i >= 0 {
		b = k.blocks[i]
		k.blocks = slices.Delete(k.blocks, i, i+1)
	} else {
		if !sequential {
			e = e.narrow(from, to)
		}
		b = &keptBlock{fetch: fetch{extent: e, done: make(chan struct{})}, from: e.offset, to: e.end()}
		if e.ref.IsRange() {
			b.from, b.to = e.offset+int64(e.ref.Range.From), e.offset+int64(e.ref.Range.To)
		}
		k.size += int64(e.ref.Size)
		r.startFetch(r.ctx, &b.fetch)
	}
	b.users++
	k.blocks = append(k.blocks, b)
	return b
}

func (r *Reader) endUse(b *keptBlock) {
	k := &r.kept
	k.mu.Lock()
	defer k.mu.Unlock()
	b.users--
	if b.failed = b.err != nil; !b.failed && !b.counted {
		b.counted = true
		if len(b.block.Plain) == b.extent.ref.Size { // A request for a range may return the whole block.
			b.from, b.to = b.extent.offset, b.extent.end()
		}
		r.countFetch(&b.fetch)
	}
	k.trim(r.client.cfg.MemoryBudget)
}

// trim frees unused blocks that have failed or are too many. The caller holds mu.
func (k *keptBlocks) trim(mostBytes int64) {
	left := len(k.blocks)
	k.blocks = slices.DeleteFunc(k.blocks, func(b *keptBlock) bool {
		tooMany := left > keptBase+keptPerCall*k.mostCalls || left > keptLeast && k.size > mostBytes
		if b.users > 0 || !k.closed && !b.failed && !tooMany {
			return false
		}
		left--
		k.size -= int64(b.extent.ref.Size)
		b.block.Release()
		return true
	})
}

// close frees the blocks. Running calls free theirs when they end.
func (k *keptBlocks) close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.closed = true
	k.trim(0)
}
