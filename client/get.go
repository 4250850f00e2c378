package client

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A read runs through this file from top to bottom. It looks up the block list (get_pages.go), pins the blocks
// (get_hold.go), and fetches them ahead of the caller (get_ahead.go). None of those files calls back into this one.

// maxOpenRounds bounds how many times Get starts over because the object was replaced before it could be pinned.
const maxOpenRounds = 4

// Reader reads one object or a range of it. It is not safe for concurrent use, except
// that ReadAt and Close may be called at any time. If the object is replaced or deleted
// meanwhile, the cluster keeps the old content until Close. Where it cannot, such as on a full disk, the Reader
// continues as long as the old blocks exist and then fails with ErrChanged.
type Reader struct {
	client *Client
	// trace is nil if the read is part of a larger operation.
	trace    *trace.Trace
	bucket   string
	name     string
	options  options
	counters counters
	object   Object
	// hold pins the blocks against garbage collection. It is nil if the read fetches nothing after its start.
	hold *hold
	// inline is the content of an object that is stored in metadata.
	inline []byte
	pages  knownPages
	kept   keptBlocks

	ctx    context.Context
	cancel context.CancelCauseFunc

	// Read holds mu while it waits; Close cancels ctx before it locks mu.
	mu sync.Mutex
	// at is the offset of the next byte for the caller, limit the end of the range.
	at, limit int64
	// page is the part of the current batch of the block list that has not been fetched yet. If more is set, another
	// batch starts at the object offset next.
	page []extent
	more bool
	next int64
	// lookup is the request in flight for the next batch of the block list.
	lookup *pageLookup
	// fetches are the running requests, in order. current is the unread rest of the current block, which is
	// currentBlock, or of an object that is stored in metadata.
	fetches      []*fetch
	share        readShare
	window       readWindow
	current      []byte
	currentBlock *blocks.Block
	currentFrom  int64 // the offset of currentBlock
	memory       blockMemory
	err          error

	// moved is set when Seek has changed the offset, while the current block and the read-ahead still belong to the old
	// offset.
	moved bool
	// ramping limits the read-ahead to run, the number of whole blocks that the caller has consumed since it last seeked
	// outside the read-ahead.
	ramping bool
	run     int
	// stream is the context of fetches and lookup, which a seek outside the read-ahead cancels with endStream.
	stream    context.Context
	endStream context.CancelFunc

	closed bool
}

// Get opens bucket/name for reading and starts to fetch its first blocks, unless it has the option OnDemand.
// ctx applies to all later reads, not only to this call. The caller must close the Reader.
func (c *Client) Get(ctx context.Context, bucket, name string, opts ...Option) (*Reader, error) {
	o, err := applyOptions(verbGet, opts)
	if err == nil {
		err = errors.Join(protocol.CheckBucket(bucket), protocol.CheckName(name))
	}
	if err == nil && o.offset < 0 {
		err = protocol.Errorf(protocol.RangeInvalid, "a range must begin at byte 0 or later, not at %d", o.offset)
	}
	if err != nil {
		return nil, err
	}
	r := &Reader{client: c, bucket: bucket, name: name, options: o, counters: counters{parent: &c.stats}}
	ctx, r.trace = follow(ctx)
	if r.ctx, r.cancel, err = c.openCall(ctx); err != nil {
		return nil, err
	}
	defer c.calls.Done()
	if err = r.open(); err != nil {
		r.cancel(err)
		return nil, c.reportFailure(r.trace, err)
	}
	r.share = c.getBudget.newShare(r)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pages.first, r.window = r.page, c.newReadWindow(r.object)
	if r.ramping = o.onDemand; !o.onDemand {
		r.fillReadAhead()
	}
	return r, nil
}

// open looks up the object, and keeps that version readable to its end.
func (r *Reader) open() error {
	asked, askedID := r.options.ifVersion, r.options.versionID
	for round := 1; ; round++ {
		first, err := r.lookupFirstPage()
		if err != nil {
			return err
		}
		replaced := r.holdObject(first)
		if !replaced || round == maxOpenRounds {
			return nil
		}
		r.options.ifVersion, r.options.versionID = asked, askedID
		r.hold, r.page, r.next, r.more = nil, nil, 0, false
	}
}

// lookupFirstPage looks up the object's metadata and the first batch of its block list.
func (r *Reader) lookupFirstPage() (*pb.LookupAnswer, error) {
	ans, err := r.client.lookupObject(r.ctx, r.lookupRequest(r.options.offset, r.options.length))
	if err != nil {
		return nil, err
	}
	if r.object, err = objectFromWire(ans.GetObject()); err != nil {
		return nil, err
	}
	r.at, r.limit = r.options.offset, r.object.Size
	if r.at >= r.limit && r.at > 0 {
		return nil, protocol.Errorf(protocol.RangeInvalid, "the range begins at %d; the object has %d bytes", r.at, r.limit)
	}
	if r.options.length > 0 && r.options.length < r.limit-r.at {
		r.limit = r.at + r.options.length
	}
	// Later batches of the block list must come from this same version of the object.
	r.options.ifVersion, r.options.versionID = pbversion.To(r.object.Version), pinVersionID(r.options.versionID, ans.GetObject())
	err = r.acceptPage(ans)
	if err == nil && r.options.accept != nil {
		err = r.options.accept(r.object)
	}
	if err == nil && r.object.IsEncrypted() && !r.options.ciphertext {
		err = protocol.RefuseEncrypted(r.bucket, r.name)
	}
	return ans, err
}

// Read returns verified bytes, and io.EOF only after the last byte of the range.
func (r *Reader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.followSeek(); err != nil {
		return 0, err
	}
	if err := r.loadCurrent(); err != nil {
		return 0, err
	}
	n := copy(p, r.current)
	r.current = r.current[n:]
	r.leaveBlock()
	r.advance(n)
	return n, nil
}

// loadCurrent waits for the next block if current is empty.
func (r *Reader) loadCurrent() error {
	if len(r.current) > 0 {
		return nil
	}
	if r.err != nil {
		return r.err
	}
	r.releaseBlock()
	if r.at >= r.limit {
		return io.EOF
	}
	again, asked := r.memory.dropped, time.Now()
	f, err := r.awaitNextBlock()
	if err == nil {
		r.fetches = r.fetches[1:]
		r.releaseBudget(f)
		err = f.err
	}
	if err != nil {
		r.releaseBlock()
		r.err = r.client.reportFailure(r.trace, err)
		return r.err
	}
	if !again {
		share := r.client.getBudget.noteTaken(&r.share, int64(f.extent.ref.Size))
		r.window.adapt(time.Since(asked), time.Since(f.begun), share)
	}
	r.countFetch(f)
	r.currentBlock, r.currentFrom = f.block, f.extent.offset+int64(f.block.From)
	r.cutCurrent()
	if !r.ramping || r.run > 0 {
		r.fillReadAhead()
	}
	// The rest of a block proves nothing: it may be a few bytes, or fit into the buffers of a socket that nobody reads.
	if r.at == f.extent.offset {
		r.run++
	}
	return nil
}

func (r *Reader) advance(n int) {
	r.at += int64(n)
	if r.options.progress != nil && n > 0 {
		r.options.progress(r.at - r.options.offset)
	}
}

// WriteTo writes the rest of the range to w, block by block. It copies nothing, unless a ReadMemory is short of memory.
func (r *Reader) WriteTo(w io.Writer) (int64, error) {
	var sum int64
	for {
		chunk, whole, lent, err := r.takeBlock()
		if err == io.EOF {
			return sum, nil
		}
		if err != nil {
			return sum, err
		}
		n, err := w.Write(chunk)
		sum += int64(n)
		if err == nil && n < len(chunk) {
			err = io.ErrShortWrite
		}
		r.mu.Lock()
		r.advance(n)
		if err != nil && r.err == nil {
			r.releaseBlock()
			r.err = protocol.Errorf(protocol.Canceled, "reading stopped because writing failed: %w", err)
		}
		r.mu.Unlock()
		whole.Release()
		if lent > 0 {
			r.options.memory.takeBack(lent)
		}
		if err != nil {
			return sum, err
		}
	}
}

// takeBlock hands the current block to the caller. chunk is its unread part; whole is the block itself, which the
// caller must release; lent is its charge against the ReadMemory. If the ReadMemory cannot spare a whole block, chunk
// is a copy of part of it, and whole is nil.
func (r *Reader) takeBlock() (chunk []byte, whole *blocks.Block, lent int64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.followSeek(); err != nil {
		return nil, nil, 0, err
	}
	r.ramping = r.ramping && r.at > 0 // From the start of the object, WriteTo is a whole download.
	if err := r.loadCurrent(); err != nil {
		return nil, nil, 0, err
	}
	if r.memory.size > 0 {
		if lent = r.options.memory.lend(r); lent == 0 {
			return r.copyPiece(), nil, 0, nil
		}
	}
	chunk, whole = r.current, r.currentBlock
	r.current, r.currentBlock = nil, nil
	return chunk, whole, lent, nil
}

var errReaderClosed = &protocol.Error{Kind: protocol.Canceled, Detail: "the reader is closed", Err: fs.ErrClosed}

// Close stops the reading and frees its memory. It never fails; later reads do.
func (r *Reader) Close() error {
	if r.cancel == nil {
		return nil
	}
	r.cancel(errReaderClosed)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil
	}
	r.closed = true
	r.discardFetches(len(r.fetches))
	r.releaseBlock()
	r.kept.close()
	r.fetches, r.page = nil, nil
	if r.err == nil {
		r.err = errReaderClosed
	}
	if r.options.stats != nil {
		*r.options.stats = r.counters.snapshot()
	}
	return nil
}

// Object returns the metadata of the object that is being read.
func (r *Reader) Object() Object { return r.object }

// Offset returns the offset of the next byte in the object.
func (r *Reader) Offset() int64 { return r.at }

// Remaining returns how many bytes of the range are left.
func (r *Reader) Remaining() int64 { return max(0, r.limit-r.at) }

// Size returns the length of the range in bytes. Without WithRange, it is the object's size.
func (r *Reader) Size() int64 { return r.limit - r.options.offset }

// Stats returns what this Reader has transferred so far.
func (r *Reader) Stats() Stats { return r.counters.snapshot() }
