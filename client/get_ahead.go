package client

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxReadRounds bounds how many times a read tries all copies of a block. Their locations are looked up again between
// rounds.
const maxReadRounds = 4

// fetch is the running request for one block.
type fetch struct {
	extent  extent
	charged int64
	begun   time.Time
	done    chan struct{}
	block   *blocks.Block
	// cached: the block was in memory, or another Reader has fetched it.
	cached bool
	err    error
}

// awaitNextBlock waits for the next block. After ctx has ended it returns no block, even
// one that has arrived.
func (r *Reader) awaitNextBlock() (*fetch, error) {
	for r.ctx.Err() == nil {
		r.fillReadAhead()
		if !r.reserveNextBlock() {
			break
		}
		var done chan struct{}
		if len(r.fetches) > 0 {
			done = r.fetches[0].done
		} else {
			done = r.lookup.done
		}
		select {
		case <-done:
			if len(r.fetches) > 0 {
				return r.fetches[0], nil
			}
		case <-r.ctx.Done():
		}
	}
	return nil, r.canceled()
}

// fillReadAhead starts fetching further blocks and prefetches the next batch of the block list, without blocking. The
// block that the caller needs next is always requested (by reserveNextBlock if there is a ReadMemory); later blocks
// only while the memory budget allows.
func (r *Reader) fillReadAhead() {
	ahead := r.window.blocks
	if r.ramping {
		ahead = min(ahead, r.run)
	}
	for len(r.fetches) <= ahead && (len(r.page) > 0 || r.takePage()) {
		e := r.page[0]
		f := &fetch{extent: e, done: make(chan struct{})}
		if size := int64(e.ref.Size); r.client.getBudget.acquire(&r.share, size) {
			f.charged = size
		} else if len(r.fetches) > 0 || r.options.memory != nil {
			break
		}
		r.page = r.page[1:]
		r.fetches = append(r.fetches, f)
		r.startFetch(r.streamContext(), f)
	}
	if r.more && r.lookup == nil && len(r.page) <= ahead {
		r.startLookup()
	}
}

// pageLookup is the request in flight for the next batch of the object's block list.
type pageLookup struct {
	// early is set if the lookup is a prefetch, started before the caller needs its blocks.
	early    bool
	done     chan struct{}
	response *pb.LookupAnswer
	err      error
}

// startLookup requests the next batch of the object's block list in the background.
func (r *Reader) startLookup() {
	l := &pageLookup{early: len(r.fetches) > 0, done: make(chan struct{})}
	r.lookup = l
	if l.err = r.client.addCall(); l.err != nil {
		close(l.done)
		return
	}
	ctx, q := r.streamContext(), r.lookupRequest(r.next, r.limit-r.next)
	go func() {
		defer r.client.calls.Done()
		defer close(l.done)
		l.response, l.err = r.client.lookupObject(ctx, q)
	}()
}

// takePage switches to the next batch of the block list, if its lookup has finished. A failed prefetch is ignored,
// because a retry may succeed before the caller needs the batch. Any other error is queued like a block, so that the
// caller first gets the bytes before it.
func (r *Reader) takePage() bool {
	if r.lookup == nil {
		return false
	}
	select {
	case <-r.lookup.done:
	default:
		return false
	}
	l, err := r.lookup, r.explainGone(r.lookup.err)
	r.lookup = nil
	if err != nil && l.early {
		return false
	}
	if err == nil {
		err = r.acceptPage(l.response)
	}
	if err != nil {
		r.more = false
		f := &fetch{done: make(chan struct{}), err: err}
		close(f.done)
		r.fetches = append(r.fetches, f)
	}
	return err == nil
}

// reserveNextBlock waits for memory for the block that the caller needs next, and requests the block unless the
// read-ahead has done so. It returns false if the Reader's context is done.
func (r *Reader) reserveNextBlock() bool {
	if r.options.memory == nil || r.memory.size > 0 {
		return true
	}
	requested := false
	switch {
	case r.memory.dropped:
	case len(r.fetches) > 0:
		r.memory.extent, requested = r.fetches[0].extent, true
	case len(r.page) > 0:
		r.memory.extent, r.page = r.page[0], r.page[1:]
	default:
		return true
	}
	size := int64(r.memory.extent.ref.Size)
	if !r.options.memory.take(r.ctx, size) {
		return false
	}
	r.memory.size, r.memory.dropped = size, false
	if !requested {
		f := &fetch{extent: r.memory.extent, done: make(chan struct{})}
		r.fetches = append([]*fetch{f}, r.fetches...)
		r.startFetch(r.streamContext(), f)
	}
	return true
}

// streamContext returns the context for the requests of Read. An object of one block needs no separate context, because
// no seek can cancel its fetch.
func (r *Reader) streamContext() context.Context {
	if r.object.Blocks == 1 {
		return r.ctx
	}
	if r.stream == nil {
		r.stream, r.endStream = context.WithCancel(r.ctx)
	}
	return r.stream
}

// discardFetches waits for the first n fetches, and frees them.
func (r *Reader) discardFetches(n int) {
	for _, f := range r.fetches[:n] {
		<-f.done
		r.releaseBudget(f)
		f.block.Release()
	}
	r.fetches = r.fetches[n:]
}

// releaseBudget returns f's memory to the read-ahead budget.
func (r *Reader) releaseBudget(f *fetch) {
	r.client.getBudget.release(&r.share, f.charged)
	f.charged = 0
}

// startFetch takes f's block from the cache, or fetches it in the background.
func (r *Reader) startFetch(ctx context.Context, f *fetch) {
	f.begun = time.Now()
	if f.block = r.client.cache.Lookup(f.extent.ref); f.block != nil {
		f.cached = true
		close(f.done)
		return
	}
	if f.err = r.client.addCall(); f.err != nil {
		close(f.done)
		return
	}
	go func() {
		defer r.client.calls.Done()
		defer close(f.done)
		var fetched bool
		f.block, fetched, f.err = r.fetchBlock(ctx, f.extent)
		f.cached = !fetched
	}()
}

// fetchBlock fetches one block. If no copy can be read, it looks the object up again: the
// copies may have moved, or the object was replaced, which is not data loss.
func (r *Reader) fetchBlock(ctx context.Context, e extent) (b *blocks.Block, fetched bool, err error) {
	pauses := 0
	for round := 1; ; round++ {
		b, fetched, err = r.client.cache.Fetch(ctx, e.ref)
		kind := protocol.KindOf(err)
		if kind != protocol.DataLost && kind != protocol.Unavailable {
			return b, fetched, err
		}
		if round == maxReadRounds {
			return nil, false, r.explainUnreadable(ctx, e, err)
		}
		if kind == protocol.Unavailable {
			pauseReading(ctx, pauses)
			pauses++
		}
		again, changed := r.lookupAgain(ctx, e, true)
		if changed != nil {
			return nil, false, changed
		}
		if again.Copies == nil || kind == protocol.DataLost && slices.Equal(again.Copies, e.ref.Copies) {
			return nil, false, r.explainUnreadable(ctx, e, err)
		}
		again.Range = e.ref.Range
		e.ref = again
		r.pages.forget()
	}
}

// pauseReading waits before a block is read again. Each pause is four times as long as the one before.
func pauseReading(ctx context.Context, pauses int) {
	sleep.Backoff{First: 50 * time.Millisecond}.Wait(ctx, 2*pauses)
}

// explainUnreadable returns ErrChanged instead of err if the object was replaced or deleted, and only this read still
// keeps its old version from garbage collection. The caller may then read the new version.
func (r *Reader) explainUnreadable(ctx context.Context, e extent, err error) error {
	if r.hold == nil {
		return err
	}
	if _, changed := r.lookupAgain(ctx, e, false); changed != nil {
		return changed
	}
	return err
}

func (r *Reader) countFetch(f *fetch) {
	if f.cached {
		r.counters.addCached(f.extent.ref.Size)
	} else {
		r.counters.addFetched(len(f.block.Plain))
	}
}

// canceled returns the error of a Reader whose context is done.
func (r *Reader) canceled() error {
	return protocol.Errorf(protocol.Canceled, "reading %s: %w", protocol.Quote(r.name), context.Cause(r.ctx))
}
