package blocks

import (
	"context"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/internal/logging/trace"
)

// shortcut tries a request on a node in this process. If it returns true, the response is as over HTTP. If it returns
// neither true nor an error, the request has to go over HTTP.
type shortcut func(context.Context, inprocess.Node) (done bool, err error)

// tryShortcut runs the in-process version of a request (take), if there is one and the node at this address is in this
// process.
func (f *Fleet) tryShortcut(ctx context.Context, address string, take shortcut) (done bool, err error) {
	node := f.cfg.Direct.Find(address)
	if node == nil || take == nil || ctx.Err() != nil {
		return false, nil
	}
	trace.Touch(ctx, address, f.cfg.Doer)
	return take(ctx, node)
}

func (f *Fleet) directCaller(ctx context.Context) inprocess.Caller {
	from := inprocess.Caller{Cluster: f.cfg.Cluster, Trust: f.cfg.Trust}
	if t := trace.Of(ctx); t != nil {
		from.Request = t.ID()
	}
	return from
}

// putDirectly is the in-process path of a PUT.
func (f *Fleet) putDirectly(l *layout, p *EncodedBlock, q putRequest, resp *fasthttp.Response) shortcut {
	return func(ctx context.Context, node inprocess.Node) (bool, error) {
		if !f.isSound(p, q.isPiece) {
			return false, nil
		}
		b := inprocess.Block{Hash: p.Hash, Version: q.version, PlainSize: p.Plain, Frames: p.Body, Warm: q.warm, Pass: string(l.response.GetPass())}
		b.PageHashes, b.Index = p.PageHashes, &p.index
		if b.IsPiece = q.isPiece; q.isPiece {
			b.Form, b.Shard = p.Form, string(q.shard)
		}
		from := f.directCaller(ctx)
		ack, done, err := inprocess.Await(ctx, func() ([]byte, error) {
			ack, err := node.Put(from, b)
			if err != nil {
				return nil, err
			}
			return ack.MarshalVT()
		})
		if done {
			resp.SetBody(ack)
		} else if err != nil {
			p.lent.Store(true)
		}
		return done, err
	}
}

// getDirectly is the in-process path of a GET. It reads into the buffer that resp has.
func (f *Fleet) getDirectly(r Ref, resp *fasthttp.Response) shortcut {
	return func(ctx context.Context, node inprocess.Node) (bool, error) {
		from, buf := f.directCaller(ctx), resp.SwapBody(nil)
		isRange := false
		body, done, err := inprocess.Await(ctx, func() (body []byte, err error) {
			if !r.IsRange() {
				return node.Get(from, r.Hash, buf[:0])
			}
			body, isRange, err = node.GetRange(from, r.Hash, r.Range, buf[:0])
			return body, err
		})
		if done {
			if resp.SwapBody(body); isRange {
				resp.Header.Set(blockindex.HeaderRange, r.Range.String())
			} else {
				resp.Header.SetContentEncoding("zstd")
			}
		} else if err == nil {
			resp.SwapBody(buf)
		}
		return done, err
	}
}

// isSound reports whether p's body decodes to content with the hash p.Hash. A node does not check that for an
// in-process call. Uncompressed zstd frames only wrap the bytes that were hashed, and the node checks their length.
// Compressed frames are decoded, once for all nodes, so that a compressor bug cannot corrupt every copy.
//
// The check also computes the per-page hashes for the block's range index, if the writer has not kept them. Parity
// blocks need none.
func (f *Fleet) isSound(p *EncodedBlock, isShard bool) bool {
	p.check.Do(func() {
		needsHashes := p.PageHashes == nil && p.Plain >= blockindex.MinBlockSize && !isShard
		if _, p.sound = scanRaw(p.Body); p.sound && !needsHashes {
			return
		}
		buf := f.cfg.Buffers.Get(p.Plain)
		defer f.cfg.Buffers.Put(buf)
		plain, err := f.cfg.Codec.Decode(buf[:0:p.Plain], p.Body)
		hash, pageHashes := blockindex.Sum(plain)
		p.sound, p.PageHashes = err == nil && len(plain) == p.Plain && hash == p.Hash, pageHashes
	})
	return p.sound
}
