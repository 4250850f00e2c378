package client

import (
	"context"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/protocol"
)

// maxGroups is how many partly filled stripes one batch of the block list may have at once. Blocks of different
// compressed sizes need separate stripes.
const maxGroups = 4

// collector groups the not yet stored blocks in one batch of the block list into erasure-coded stripes
// (docs/internals/stripes.md, Stripes at write time).
type collector struct {
	put  *put
	page *page
	// fail ends the put.
	fail  context.CancelCauseFunc
	sends sync.WaitGroup

	mu sync.Mutex
	// groups are the stripes that still lack data blocks, oldest first.
	groups []*group
}

// group is the blocks of a future stripe, with the memory for all its shards.
type group struct {
	code    protocol.Code
	members []member
	// shardMemory is what each shard may use. least and most are the smallest and largest stored sizes of the members.
	shardMemory, least, most int
	giveBack                 func()
}

// member is a data block of a stripe that is being assembled. It holds a reference to the block's encoded bytes.
type member struct {
	*block
	encodedBlock *blocks.EncodedBlock
}

// newCodedPage returns an empty batch of the block list. Its blocks that need uploading are erasure coded if the bucket
// asks for that. The caller must call finish on the batch.
func (p *put) newCodedPage(fail context.CancelCauseFunc) *page {
	pg := newPage()
	pg.collector = &collector{put: p, page: pg, fail: fail}
	return pg
}

// finish returns when every block in this batch of the block list is stored, or the put has failed.
func (pg *page) finish(ctx context.Context) {
	pg.transfers.Wait()
	c := pg.collector
	for _, g := range c.groups {
		c.send(ctx, g)
	}
	c.groups = nil
	c.sends.Wait()
}

// offer adds block m to a pending stripe and releases pc's share of the memory budget, or returns why m must be
// replicated instead. c may be nil.
func (c *collector) offer(ctx context.Context, m member, pc *cut.Piece, need blocks.Need) (why uncoded) {
	switch size := len(m.encodedBlock.Body); {
	case size < protocol.MinCodedSize || size > protocol.MaxCodedSize:
		return uncodedSize
	case !need.Stripes:
		return uncodedHeld
	case m.known:
		return uncodedKnown
	case c == nil:
		return uncodedTail
	}
	if _, found := c.put.client.fleet.PlaceStripe(ctx, need.Code); !found {
		return uncodedNodes
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.findGroup(ctx, m.encodedBlock, need.Code)
	if g == nil {
		return uncodedMemory
	}
	c.put.client.putBudget.Release(pc.Cost)
	pc.Cost = 0
	if g.add(m); len(g.members) == g.code.Data() {
		c.groups = slices.DeleteFunc(c.groups, func(other *group) bool { return other == g })
		c.send(ctx, g)
	}
	return coded
}

// findGroup returns a group that the encoded block fits, which may be a new one, or nil if memory is short.
func (c *collector) findGroup(ctx context.Context, p *blocks.EncodedBlock, code protocol.Code) *group {
	for _, g := range c.groups {
		if g.code == code && g.fits(p) {
			return g
		}
	}
	if len(c.groups) == maxGroups {
		c.send(ctx, c.groups[0])
		c.groups = slices.Delete(c.groups, 0, 1)
	}
	g := &group{code: code, shardMemory: cap(p.Body), least: len(p.Body), most: len(p.Body)}
	if g.giveBack = c.put.client.stripeMemory.reserve(ctx, g.memory(), c.put.options.takeStripeMemory); g.giveBack == nil {
		return nil
	}
	c.groups = append(c.groups, g)
	return g
}

// fits reports whether block p can join the stripe: the stored sizes may differ by at most an eighth, because each
// parity block is as long as the longest data block.
func (g *group) fits(p *blocks.EncodedBlock) bool {
	least, most := min(g.least, len(p.Body)), max(g.most, len(p.Body))
	return most-least <= least/8 && cap(p.Body) <= g.shardMemory
}

func (g *group) add(m member) {
	m.encodedBlock.Hold()
	g.members, g.least, g.most = append(g.members, m), min(g.least, len(m.encodedBlock.Body)), max(g.most, len(m.encodedBlock.Body))
}

// memory returns the bytes to reserve for the stripe. It includes one extra shard, because each parity block is copied
// when it is wrapped in zstd frames.
func (g *group) memory() int64 { return int64(g.code.Pieces()+1) * int64(g.shardMemory) }

// send stores a group in the background: as a stripe if it is full and the nodes take it, or else as copies.
func (c *collector) send(ctx context.Context, g *group) {
	end := c.put.client.stripeMemory.beginSending(int64(g.code.Pieces()) * int64(g.most))
	c.sends.Go(func() {
		defer end()
		defer g.giveBack()
		defer func() {
			for _, m := range g.members {
				m.encodedBlock.Release()
			}
		}()
		why := uncodedTail
		if len(g.members) == g.code.Data() {
			err := c.put.storeStripe(ctx, c.page, g)
			if err == nil {
				return
			}
			why = uncodedNodes
			c.put.client.cfg.Logger.Debug("a stripe could not be stored, so its blocks get copies", "code", g.code, "err", err)
		}
		c.storeCopies(ctx, g, why)
	})
}

func (c *collector) storeCopies(ctx context.Context, g *group, why uncoded) {
	if ctx.Err() != nil {
		return
	}
	need := c.put.client.fleet.Need(ctx, c.put.targetBucket())
	var copies sync.WaitGroup
	defer copies.Wait()
	for _, m := range g.members {
		copies.Go(func() {
			if err := c.put.storeCopies(ctx, c.page, m, c.put.client.meta.HighestSeen(), need); err != nil {
				c.fail(err)
				return
			}
			c.put.counters.addCoding(why, len(m.encodedBlock.Body))
		})
	}
}
