package client

import (
	"context"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// extent is one block of an object and its offset in it.
type extent struct {
	offset int64
	ref    blocks.Ref
}

func (e extent) end() int64 { return e.offset + int64(e.ref.Size) }

func (e extent) contains(offset int64) bool { return e.offset <= offset && offset < e.end() }

// narrow restricts e to the object's byte range [from, to), for a reader that needs only that range.
func (e extent) narrow(from, to int64) extent {
	e.ref = e.ref.Narrow(from-e.offset, to-e.offset)
	return e
}

// extentsFrom returns the extents in page starting with the block that contains offset, or nil if no block contains it.
func extentsFrom(page []extent, offset int64) []extent {
	if i := slices.IndexFunc(page, func(e extent) bool { return e.contains(offset) }); i >= 0 {
		return page[i:]
	}
	return nil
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

// parseExtents reads the blocks of a lookup response and checks their sizes and copies,
// because the sizes decide how much memory is allocated.
func parseExtents(ans *pb.LookupAnswer) ([]extent, error) {
	b := ans.GetBlocks()
	n := len(b.GetPlainSizes())
	if len(b.GetHashes()) != n*protocol.HashSize || n > protocol.MaxBlocksPerPage {
		return nil, protocol.Errorf(protocol.Internal, "a metaserver sent an inconsistent block list: %d bytes of hashes and %d sizes", len(b.GetHashes()), n)
	}
	list := make([]extent, n)
	offset := int64(ans.GetFirstOffset())
	for i := range list {
		size := b.GetPlainSizes()[i]
		if size == 0 || size > protocol.MaxBlockSize {
			return nil, protocol.Errorf(protocol.Internal, "block %d in a metaserver's block list has the invalid size %d", i, size)
		}
		list[i] = extent{offset: offset, ref: blocks.Ref{Hash: protocol.Hash(b.GetHashes()[i*protocol.HashSize:]), Size: int(size)}}
		if i < len(ans.GetPasses()) {
			list[i].ref.Pass = string(ans.GetPasses()[i])
		}
		offset += int64(size)
	}
	for _, c := range ans.GetCopies() {
		if int(c.GetBlock()) >= n {
			return nil, protocol.Errorf(protocol.Internal, "a metaserver listed a copy of block %d, but there are only %d blocks", c.GetBlock(), n)
		}
		ref := &list[c.GetBlock()].ref
		ref.Copies = append(ref.Copies, blocks.Copy{Node: protocol.NodeID(c.GetNode()), Trusted: c.GetTrusted(), StandIn: c.GetStandIn()})
	}
	return list, nil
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

// findPage returns the block list entry that contains offset, and some entries after it. offset must lie within the
// Reader's range. The caller must not modify the result.
func (r *Reader) findPage(offset int64) ([]extent, error) {
	if page := r.pages.find(offset); page != nil {
		return page, nil
	}
	if err := r.client.addCall(); err != nil {
		return nil, err
	}
	defer r.client.calls.Done()
	ans, err := r.client.lookupObject(r.ctx, r.lookupRequest(offset, r.limit-offset))
	if err != nil {
		return nil, r.explainGone(err)
	}
	page, err := r.parsePage(ans, offset)
	if err == nil {
		r.pages.add(page)
	}
	return page, err
}

// lookupAgain asks the leader where the copies of e are now, and for a new read token. It returns ErrChanged if the
// object is no longer the version being read, and no copies if the leader does not respond.
func (r *Reader) lookupAgain(ctx context.Context, e extent, throughHold bool) (now blocks.Ref, err error) {
	q := r.lookupRequest(e.offset, 1)
	if !throughHold {
		q.Hold = nil
	}
	q.Level = pb.Level_LEVEL_LINEARIZABLE
	readproof.Of(ctx).Drop() // The blockservers may have acted on a newer state.
	ans, err := r.client.lookupObject(ctx, q)
	if err = r.explainGone(err); protocol.KindOf(err) == protocol.Changed {
		return now, err
	}
	if err != nil {
		return now, nil
	}
	list, err := parseExtents(ans)
	if err != nil {
		return now, err
	}
	for _, x := range list {
		if x.offset == e.offset && x.ref.Hash == e.ref.Hash {
			return x.ref, nil
		}
	}
	return now, nil
}

// explainGone turns the error of a later lookup into ErrChanged if the version being read is gone.
func (r *Reader) explainGone(err error) error {
	if k := protocol.KindOf(err); k == protocol.Changed || k == protocol.NotFound {
		return protocol.Errorf(protocol.Changed, "%s was replaced or deleted while version %s was being read; read it again",
			protocol.Quote(r.name), r.object.Version)
	}
	return err
}

// maxKnownPages bounds how many batches of the block list a Reader caches besides the first. Each takes about 30 KB.
const maxKnownPages = 16

// knownPages caches pages of the block list for Seek and ReadAt.
type knownPages struct {
	mu sync.Mutex
	// first is the batch of the block list that Get looked up. recent holds later batches, newest first.
	first  []extent
	recent [][]extent
}

func (k *knownPages) find(offset int64) []extent {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, page := range k.recent {
		if found := extentsFrom(page, offset); found != nil {
			return found
		}
	}
	return extentsFrom(k.first, offset)
}

func (k *knownPages) add(page []extent) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.recent = slices.Insert(k.recent[:min(len(k.recent), maxKnownPages-1)], 0, page)
}

// forget invalidates the cached block list after copies have moved or read tokens have expired. Otherwise the first
// attempt to read each listed block would fail.
func (k *knownPages) forget() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.first, k.recent = nil, nil
}
