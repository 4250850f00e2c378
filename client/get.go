package client

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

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
	if err = r.openAndHold(); err != nil {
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

// openObject looks up the object's metadata and the first batch of its block list.
func (r *Reader) openObject() (*pb.LookupAnswer, error) {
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
	return ans, r.acceptPage(ans)
}

// lookupRequest makes a request for the blocks of length bytes from offset on. A length
// of 0 means to the end.
func (r *Reader) lookupRequest(offset, length int64) *pb.LookupRequest {
	q := &pb.LookupRequest{
		Bucket: r.bucket, Name: r.name, Level: r.options.level.toWire(), IfVersion: r.options.ifVersion,
		Offset: uint64(offset), Length: uint64(length), VersionId: r.options.versionID, At: r.options.at,
	}
	if r.hold != nil {
		q.Hold = r.hold.id
	}
	return q
}

// acceptPage checks the blocks of a lookup response and queues them for reading.
func (r *Reader) acceptPage(ans *pb.LookupAnswer) error {
	if r.at == r.limit {
		return nil
	}
	if r.object.Inline {
		return r.acceptInline(ans)
	}
	page, err := r.parsePage(ans, max(r.at, r.next))
	if err == nil {
		r.setPage(page)
	}
	return err
}

func (r *Reader) setPage(page []extent) {
	r.page, r.next = page, page[len(page)-1].end()
	r.more = r.next < r.limit
}

// parsePage checks a lookup response, and returns its blocks from the one with the byte from to the end of the range.
func (r *Reader) parsePage(ans *pb.LookupAnswer, from int64) ([]extent, error) {
	page, err := parseExtents(ans)
	if err != nil {
		return nil, err
	}
	page = extentsFrom(page, from)
	for n := len(page); n > 0 && page[n-1].offset >= r.limit; n-- {
		page = page[:n-1]
	}
	if len(page) == 0 {
		return nil, protocol.Errorf(protocol.Internal, "a metaserver's response lacks the block at byte %d of %s", from, protocol.Quote(r.object.Name))
	}
	if end := page[len(page)-1].end(); end < r.limit && !ans.GetMore() {
		return nil, protocol.Errorf(protocol.Internal, "the blocks of %s end at byte %d of %d", protocol.Quote(r.object.Name), end, r.object.Size)
	}
	for _, i := range [...]int{0, len(page) - 1} {
		page[i] = page[i].narrow(r.options.offset, r.limit)
	}
	// Read and ReadAt share this slice. Clip it, or dropFetched would insert into the shared backing array.
	return slices.Clip(page), nil
}

func (r *Reader) acceptInline(ans *pb.LookupAnswer) error {
	content := ans.GetInline()
	if int64(len(content)) != r.object.Size {
		return protocol.Errorf(protocol.Internal, "the inline content of %s has %d bytes of %d", protocol.Quote(r.object.Name), len(content), r.object.Size)
	}
	if !r.object.Digest.IsZero() {
		if err := verifyInline(r.object.Digest, content); err != nil {
			return err
		}
	}
	r.counters.addInline(len(content))
	r.inline, r.current = content, content[r.at:r.limit]
	return nil
}

// hashers is a pool of *protocol.Hasher for verifyInline.
var hashers = sync.Pool{New: func() any { return protocol.NewHasher() }}

// verifyInline is digest.Verify with a pooled Hasher. A new one clears and copies 11 KB, which for a small object takes
// nearly as long as the hashing.
func verifyInline(digest Hash, content []byte) error {
	h := hashers.Get().(*protocol.Hasher)
	defer hashers.Put(h)
	h.Reset()
	_, _ = h.Write(content)
	if h.Sum() == digest {
		return nil
	}
	return digest.Verify(content)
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

func (r *Reader) advance(n int) {
	r.at += int64(n)
	if r.options.progress != nil && n > 0 {
		r.options.progress(r.at - r.options.offset)
	}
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
	if err != nil {
		r.releaseBlock()
		r.err = r.client.reportFailure(r.trace, err)
		return r.err
	}
	r.fetches = r.fetches[1:]
	r.releaseBudget(f)
	if f.err != nil {
		r.releaseBlock()
		r.err = r.client.reportFailure(r.trace, f.err)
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

// cutCurrent sets current to the part of the current block that the caller reads next.
func (r *Reader) cutCurrent() {
	plain := r.currentBlock.Plain
	r.current = plain[r.at-r.currentFrom : min(r.limit-r.currentFrom, int64(len(plain)))]
}

func (r *Reader) countFetch(f *fetch) {
	if f.cached {
		r.counters.addCached(f.extent.ref.Size)
	} else {
		r.counters.addFetched(len(f.block.Plain))
	}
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
