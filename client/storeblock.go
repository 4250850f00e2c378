package client

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/protocol"
)

// storeBlock hashes one block and asks whether it is live. If not, it compresses and
// uploads it. The caller must not use pc afterwards. If keep is set, the block stays
// in p.singlePiece or p.singleParcel, and can be stored again if the commit is refused.
func (p *put) storeBlock(ctx context.Context, pg *page, b *block, pc *cut.Piece, keep bool) {
	c := p.client
	if !pg.setHash(b, protocol.HashOf(pc.Plain)) || c.fleet.IsLive(ctx, p.request.GetBucket(), b.hash) && (keep || p.source.canReread() || pg.reused.add(ctx, p, b)) {
		if keep {
			p.singlePiece = pc
		} else {
			c.releasePiece(pc)
		}
		p.counters.addDeduplicated(b.size)
		p.addProgress(b.size)
		return
	}
	p.sendBlock(ctx, pg, b, pc, keep)
}

// sendBlock is storeBlock for a block that has its hash, and is not live.
func (p *put) sendBlock(ctx context.Context, pg *page, b *block, pc *cut.Piece, keep bool) {
	c := p.client
	parcel := c.compressPiece(b.hash, pc)
	parcel.Hold()
	if keep {
		parcel.Hold()
		p.singleParcel = parcel
	}
	defer parcel.Release()
	pg.mu.Lock()
	b.stored = len(parcel.Body)
	pg.mu.Unlock()
	version := c.meta.HighestSeen()
	if keep {
		version = c.meta.UploadVersion()
	}
	need := c.fleet.Need(ctx, p.request.GetBucket())
	claims, err := c.fleet.Store(ctx, parcel, version, need, p.lateClaimHandler(pg, b))
	if err != nil {
		b.err = err
		return
	}
	pg.mu.Lock()
	b.claims = append(claims, b.claims...)
	for _, c := range claims {
		b.pass = cmp.Or(c.Pass, b.pass)
	}
	pg.mu.Unlock()
	p.counters.addSent(len(parcel.Body))
	p.addProgress(b.size)
}

// lateClaimHandler returns a function that receives claims of b after the quorum: they
// join the commit, or are reported separately once it is done.
func (p *put) lateClaimHandler(pg *page, b *block) func(protocol.Claim) {
	return func(c protocol.Claim) {
		pg.mu.Lock()
		settled := pg.committed
		if !settled {
			b.claims = append(b.claims, c)
		}
		pg.mu.Unlock()
		if settled {
			p.client.fleet.QueueClaims(c)
		}
	}
}

// compressPiece compresses pc into a parcel. Releasing the parcel returns its buffer and
// budget.
func (c *Client) compressPiece(h protocol.Hash, pc *cut.Piece) *blocks.Parcel {
	size := len(pc.Plain)
	body := c.codec.Encode(c.buffers.Get(blocks.MaxEncoded(size))[:0], pc.Plain)
	c.buffers.Put(pc.Plain)
	pc.Plain = nil
	c.putBudget.Shrink(pc, len(body))
	parcel := &blocks.Parcel{Hash: h, Plain: size, Body: body}
	parcel.Free = func() {
		if !parcel.IsLent() {
			c.buffers.Put(body)
		}
		c.putBudget.Release(pc.Cost)
	}
	return parcel
}

// releasePiece returns pc's buffer and budget.
func (c *Client) releasePiece(pc *cut.Piece) {
	c.buffers.Put(pc.Plain)
	c.putBudget.Release(pc.Cost)
}
