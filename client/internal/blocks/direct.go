package blocks

import (
	"context"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/direct"
	"github.com/ashlar/ashlar/internal/trace"
	"github.com/ashlar/ashlar/protocol"
)

// shortcut tries a request on a node in this process. If it returns true, the response is as over HTTP. If it returns
// neither true nor an error, the request has to go over HTTP.
type shortcut func(context.Context, direct.Node) (done bool, err error)

// tryShortcut takes the shortcut, if there is one and the node at this address is in this process.
func (f *Fleet) tryShortcut(ctx context.Context, address string, take shortcut) (done bool, err error) {
	node := f.cfg.Direct.Find(address)
	if node == nil || take == nil || ctx.Err() != nil {
		return false, nil
	}
	return take(ctx, node)
}

func (f *Fleet) directCaller(ctx context.Context) direct.Caller {
	from := direct.Caller{Cluster: f.cfg.Cluster, Trust: f.cfg.Trust}
	if t := trace.Of(ctx); t != nil {
		from.Request = t.ID()
	}
	return from
}

// putDirectly is the shortcut of a PUT.
func (f *Fleet) putDirectly(l *layout, p *Parcel, q putRequest, resp *fasthttp.Response) shortcut {
	return func(ctx context.Context, node direct.Node) (bool, error) {
		if !f.isSound(p) {
			return false, nil
		}
		b := direct.Block{Hash: p.Hash, Version: q.version, PlainSize: p.Plain, Frames: p.Body, Warm: q.warm, Pass: string(l.response.GetPass())}
		if b.IsPiece = q.isPiece; q.isPiece {
			b.Form = p.Form
		}
		from := f.directCaller(ctx)
		ack, done, err := direct.Await(ctx, func() ([]byte, error) {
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

// getDirectly is the shortcut of a GET. It reads into the buffer that resp has.
func (f *Fleet) getDirectly(h protocol.Hash, resp *fasthttp.Response) shortcut {
	return func(ctx context.Context, node direct.Node) (bool, error) {
		from, buf := f.directCaller(ctx), resp.SwapBody(nil)
		frames, done, err := direct.Await(ctx, func() ([]byte, error) { return node.Get(from, h, buf[:0]) })
		if done {
			resp.SwapBody(frames)
			resp.Header.SetContentEncoding("zstd")
		} else if err == nil {
			resp.SwapBody(buf)
		}
		return done, err
	}
}

// isSound reports whether p's body has the bytes that p.Hash names. A node does not check that in a direct call. Raw
// frames only copy what was hashed, and the node checks their length. Others are decoded, once for all nodes, so that a fault
// of the compressor cannot spoil every copy.
func (f *Fleet) isSound(p *Parcel) bool {
	p.check.Do(func() {
		if _, p.sound = scanRaw(p.Body); p.sound {
			return
		}
		buf := f.cfg.Buffers.Get(p.Plain)
		defer f.cfg.Buffers.Put(buf)
		plain, err := f.cfg.Codec.Decode(buf[:0:p.Plain], p.Body)
		p.sound = err == nil && len(plain) == p.Plain && p.Hash.Verify(plain) == nil
	})
	return p.sound
}
