package client

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/protocol"
)

// storeBlock hashes one block and asks whether it is live. If not, it compresses and
// uploads it. The caller must not use pc afterwards. If keep is set, the block stays
// in p.singlePiece or p.singleEncodedBlock, and can be stored again if the commit is refused.
func (p *put) storeBlock(ctx context.Context, pg *page, b *block, pc *cut.Piece, keep bool) {
	c := p.client
	var hash Hash
	hash, pc.PageHashes = blockindex.Sum(pc.Plain)
	isStored := !pg.setHash(b, hash) || p.isLive(ctx, b) && (keep || p.source.canReread() || pg.reused.add(ctx, p, b))
	if err := p.reservation.extend(ctx, b.offset+int64(b.size)); err != nil {
		b.err = err
		c.releasePiece(pc)
		return
	}
	if isStored {
		if keep {
			p.singlePiece = pc
		} else {
			c.releasePiece(pc)
		}
		p.counters.addDeduplicated(b.size)
		p.addProgress(b.size)
		return
	}
	p.reservation.addStored(b.size)
	p.sendBlock(ctx, pg, b, pc, keep)
}

// isLive asks the metaservers whether block b is already stored and needs no upload. It sets b.known if they have any
// record of the block.
func (p *put) isLive(ctx context.Context, b *block) bool {
	found := p.client.fleet.Prepare(ctx, p.targetBucket(), b.hash)
	b.known = found.Known
	return found.Live
}

// targetBucket returns the bucket that says how the blocks are stored.
func (p *put) targetBucket() string { return cmp.Or(p.options.codeOf.bucket, p.request.GetBucket()) }

// sendBlock compresses and uploads a hashed block that could not be deduplicated. A block that joins an erasure-coded
// stripe may not be stored until pg.finish returns.
func (p *put) sendBlock(ctx context.Context, pg *page, b *block, pc *cut.Piece, keep bool) {
	c := p.client
	encodedBlock := c.compressPiece(b.hash, pc, p.compressionLevel(ctx))
	encodedBlock.Hold()
	if keep {
		encodedBlock.Hold()
		p.singleEncodedBlock = encodedBlock
	}
	defer encodedBlock.Release()
	pg.mu.Lock()
	b.stored = len(encodedBlock.Body)
	pg.mu.Unlock()
	version := c.meta.HighestSeen()
	if keep {
		version = c.meta.UploadVersion()
	}
	need, m := c.fleet.Need(ctx, p.targetBucket()), member{b, encodedBlock}
	if need.Code != 0 {
		why := pg.collector.offer(ctx, m, pc, need)
		if why == coded {
			return
		}
		p.counters.addCoding(why, len(encodedBlock.Body))
	}
	c.compactBlock(encodedBlock, pc)
	need.Waited = pc.Waited
	b.err = p.storeCopies(ctx, pg, m, version, need)
}

func (p *put) storeCopies(ctx context.Context, pg *page, m member, version Version, need blocks.Need) error {
	claims, err := p.client.fleet.Store(ctx, m.encodedBlock, version, need, p.lateClaimHandler(pg, m.block))
	if err != nil {
		return err
	}
	pg.mu.Lock()
	m.claims = append(claims, m.claims...)
	for _, c := range claims {
		m.pass = cmp.Or(c.Pass, m.pass)
	}
	pg.mu.Unlock()
	p.counters.addSent(len(m.encodedBlock.Body))
	p.addProgress(m.size)
	return nil
}

// lateClaimHandler returns a function that receives write acknowledgements of b after the quorum: they join the commit,
// or are reported separately once it is done.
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

// compressPiece compresses pc into an encoded block. Releasing that block frees its buffer and its share of the memory
// budget.
func (c *Client) compressPiece(h protocol.Hash, pc *cut.Piece, level blockzstd.Level) *blocks.EncodedBlock {
	size := len(pc.Plain)
	body := c.codec.EncodeAt(c.buffers.Get(blocks.MaxEncoded(size))[:0], pc.Plain, level)
	c.buffers.Put(pc.Plain)
	pc.Plain = nil
	encodedBlock := &blocks.EncodedBlock{Hash: h, Plain: size, Body: body, PageHashes: pc.PageHashes}
	encodedBlock.Free = func() {
		if !encodedBlock.IsLent() {
			c.buffers.Put(encodedBlock.Body)
		}
		c.putBudget.Release(pc.Cost)
	}
	return encodedBlock
}

// compactBlock moves a block that has shrunk by half into a smaller buffer, and returns the difference to the memory
// budget. Nothing else may use the block yet.
func (c *Client) compactBlock(b *blocks.EncodedBlock, pc *cut.Piece) {
	if 2*c.putBudget.CostOf(len(b.Body)) > pc.Cost {
		return
	}
	body := c.buffers.Get(len(b.Body))
	copy(body, b.Body)
	c.buffers.Put(b.Body)
	b.Body = body
	c.putBudget.Shrink(pc, cap(body))
}

// releasePiece returns pc's buffer to the pool and releases its share of the memory budget.
func (c *Client) releasePiece(pc *cut.Piece) {
	c.buffers.Put(pc.Plain)
	c.putBudget.Release(pc.Cost)
}
