package orders

import (
	"context"
	"fmt"
	"net/http"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// segment is how many bytes of a large block one request fetches. If a source fails, the
// next source continues after the last complete segment.
const segment = 4 << 20

// maxWhole is the size of the largest block that is fetched in one request with its stored compression unchanged. It
// covers the largest block size that a bucket can have, plus the header of a parity block.
const maxWhole = protocol.MaxBucketBlockSize + 64<<10

// maxSmall is the size of the largest block whose order does not keep a worker while the disk syncs (maxSyncing).
const maxSmall = 64 << 10

// copy executes the leader's order to replicate block h (Copy in reclamation.md). Afterwards the node has a file of h
// stamped with metadata version v or later, which older delete orders cannot remove. If the node has an intact file,
// copy only raises its version. Otherwise it fetches the block from one of the sources, verifies it and stores it. It
// also fetches the block if only a missing disk may have it.
func (w *Worker) copy(ctx context.Context, h protocol.Hash, v protocol.Version, t task) (*pb.OrderAnswer, error) {
	claim, err := w.cfg.Store.Touch(ctx, h, v)
	if isAbsent(err) || store.MayBeOnMissingDisk(err) {
		claim, err = w.fetch(ctx, h, v, t)
	}
	if err != nil {
		return nil, err
	}
	return resultWithClaim(pb.Outcome_OUTCOME_HELD, claim), nil
}

// fetch fetches the block from one of the sources and stores it. If all of them fail, the
// error is that of the last one.
func (w *Worker) fetch(ctx context.Context, h protocol.Hash, v protocol.Version, t task) (protocol.Claim, error) {
	o, sources := t.order, t.order.GetSources()
	if len(sources) == 0 || len(sources) > protocol.MaxSources {
		return protocol.Claim{}, protocol.Errorf(protocol.InvalidArgument, "a copy order must name 1 to %d sources, not %d", protocol.MaxSources, len(sources))
	}
	put := store.PutRequest{Hash: h, Version: v, Ordered: true, CanWait: o.GetCanWait()}
	if err := w.checkRoom(put, o); err != nil {
		return protocol.Claim{}, err
	}
	f := &fetched{worker: w, path: protocol.PathBlocks + "/" + h.String(), size: -1}
	defer f.release()
	if size := o.GetPlainSize(); size > 0 && size <= protocol.MaxBlockSize { // This saves the source a read.
		if err := f.reserve(int(size)); err != nil {
			return protocol.Claim{}, err
		}
	}
	var failed error
	for _, source := range sources {
		for isFirstTry := true; ; isFirstTry = false {
			size, resumed := f.size, len(f.body) > 0
			if failed = f.fetchFrom(ctx, source); failed == nil {
				if f.size <= maxSmall {
					t.letNextStart()
				}
				var claim protocol.Claim
				put.Body, put.Zstd, put.PlainSize = f.body, f.zstd, f.size
				claim, failed = w.cfg.Store.Put(ctx, put)
				if !isAboutBytes(failed) {
					return claim, failed
				}
			}
			if !isAboutBytes(failed) {
				break // the next source continues after these bytes
			}
			f.release()
			// If the size was wrong, or the bytes of an earlier source may be, fetch the whole block from this one.
			mayBeIntact := isFirstTry && (resumed || size >= 0 && f.fetchSize(ctx, source) == nil && f.size != size)
			if !mayBeIntact {
				break
			}
		}
	}
	return protocol.Claim{}, fmt.Errorf("fetch from %d sources: %w", len(sources), failed)
}

// checkRoom returns Full if the block of an order would be refused, so that it is not fetched in vain.
func (w *Worker) checkRoom(put store.PutRequest, o *pb.Order) error {
	put.PlainSize = int(min(o.GetPlainSize(), protocol.MaxBlockSize))
	return w.cfg.Store.CheckRoomFor(&put, int(min(o.GetSize(), protocol.MaxStoredSize)))
}

// isAboutBytes reports whether err means that a source has sent wrong bytes or a wrong
// size, so that another source may have the right ones.
func isAboutBytes(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.HashMismatch, protocol.Corrupt, protocol.ShortBody, protocol.SizeExceeded, protocol.TooLarge,
		protocol.RangeInvalid, protocol.InvalidArgument, protocol.Unsupported:
		return true
	}
	return false
}

// fetched is the part of a block that was fetched so far.
type fetched struct {
	worker    *Worker
	path      string
	size      int
	body      []byte
	zstd      bool
	discharge func()
}

// fetchFrom fetches the rest of the block from one source.
func (f *fetched) fetchFrom(ctx context.Context, source string) error {
	if f.size < 0 {
		if err := f.fetchSize(ctx, source); err != nil {
			return err
		}
	}
	if f.size <= maxWhole {
		return f.fetchWhole(ctx, source)
	}
	for len(f.body) < f.size {
		if err := f.fetchPart(ctx, source); err != nil {
			return err
		}
	}
	return nil
}

// fetchSize asks a source for the block's uncompressed size and reserves memory for the block.
func (f *fetched) fetchSize(ctx context.Context, source string) error {
	return f.sendRequest(ctx, source, func(req *fasthttp.Request) { req.Header.SetMethod(fasthttp.MethodHead) }, func(resp *fasthttp.Response) error {
		size := resp.Header.ContentLength()
		if size < 0 || size > protocol.MaxBlockSize {
			return protocol.Errorf(protocol.TooLarge, "%s says that the block has %d bytes; the limit is %d", source, size, protocol.MaxBlockSize)
		}
		return f.reserve(size)
	})
}

// reserve records the block's uncompressed size, and reserves memory for it.
func (f *fetched) reserve(size int) error {
	discharge, err := f.worker.cfg.Charge(size)
	if err == nil {
		f.size, f.discharge = size, discharge
	}
	return err
}

// fetchWhole fetches a block in its stored form, with one request.
func (f *fetched) fetchWhole(ctx context.Context, source string) error {
	return f.sendRequest(ctx, source, func(req *fasthttp.Request) { req.Header.Set("Accept-Encoding", "zstd") }, func(resp *fasthttp.Response) error {
		f.zstd = string(resp.Header.ContentEncoding()) == "zstd"
		f.body = append(f.body[:0], resp.Body()...)
		return nil
	})
}

// fetchPart fetches the next segment of a large block, uncompressed.
func (f *fetched) fetchPart(ctx context.Context, source string) error {
	first := len(f.body)
	last := min(first+segment, f.size) - 1
	return f.sendRequest(ctx, source, func(req *fasthttp.Request) { req.Header.SetByteRange(first, last) }, func(resp *fasthttp.Response) error {
		if resp.StatusCode() != http.StatusPartialContent || len(resp.Body()) != last-first+1 {
			return protocol.Errorf(protocol.ShortBody, "%s responded with status %d and %d bytes for bytes %d to %d",
				source, resp.StatusCode(), len(resp.Body()), first, last)
		}
		f.body = append(f.body, resp.Body()...)
		return nil
	})
}

func (f *fetched) sendRequest(ctx context.Context, source string, ask func(*fasthttp.Request), take func(*fasthttp.Response) error) error {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.Set(protocol.HeaderOwnFile, "1")
	ask(req)
	bounded, end := rpc.BoundByProgress(ctx, rpc.DefaultTimeout, max(f.size, 0))
	defer end()
	switch err := f.worker.cfg.Client.Do(bounded, source, f.path, req, resp); {
	case err != nil && ctx.Err() == nil && bounded.Err() != nil:
		return protocol.Errorf(protocol.Unavailable, "%s has stopped sending, or sends less than %d KiB per second; check the link and its disks",
			source, rpc.MinBodyRate>>10)
	case err != nil:
		return err
	}
	return take(resp)
}

// release drops the fetched bytes and their size, and gives their memory back.
func (f *fetched) release() {
	if f.discharge != nil {
		f.discharge()
	}
	f.size, f.body, f.zstd, f.discharge = -1, nil, false, nil
}
