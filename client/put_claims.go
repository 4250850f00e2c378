package client

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/protocol"
)

// sendUntilAccepted sends a commit, or one batch of a staged upload's block list. The request carries claims: the write
// acknowledgements of the nodes that stored the blocks. If the metaservers reject claims, it gets new ones and resends
// the request (docs/internals/reclamation.md, Commit), until one block has been rejected MaxRefusedRounds times.
// Rejections are counted per block, because the leader's scan of a node may drop new copies of already stored blocks as
// surplus, a few blocks at a time. Each attempt needs a new sequence number, because the client session records a
// rejection as that request's response. pg may be nil.
func (p *put) sendUntilAccepted(ctx context.Context, pg *page, send func() error) error {
	refusals := map[protocol.Hash]int{}
	for round := 0; ; round++ {
		err := send()
		if err == nil && pg != nil {
			p.client.fleet.QueueClaims(pg.markCommitted()...)
			for _, s := range pg.stripes {
				p.counters.addCoding(coded, s.dataBytes())
			}
		}
		if err == nil || pg == nil || protocol.KindOf(err) != protocol.ClaimsRefused {
			return err
		}
		refused := protocol.AsError(err).Refused
		if len(refused) == 0 {
			return err
		}
		for _, h := range distinctHashes(refused) {
			if refusals[h]++; refusals[h] == MaxRefusedRounds {
				return err
			}
		}
		if mending := p.renewClaims(ctx, pg, p.dropRefusedStripes(pg, refused), round > 0); mending != nil {
			return mending
		}
	}
}

func distinctHashes(hashes []protocol.Hash) []protocol.Hash {
	return slices.Compact(slices.SortedFunc(slices.Values(hashes), protocol.Hash.Compare))
}

// renewClaims gets new write acknowledgements for the blocks whose earlier ones the metaservers rejected. It first asks
// the nodes to verify their copies (Touch). It uploads a block again only if too few copies exist for a write quorum,
// or if the client has to prove that it has the bytes.
func (p *put) renewClaims(ctx context.Context, pg *page, refused []protocol.Hash, again bool) error {
	c := p.client
	if again {
		c.fleet.RenewPass(ctx)
	}
	refused, need := p.selectUnclaimed(ctx, refused, again)
	var refs []blocks.Ref
	for _, h := range refused {
		b := pg.firstOf[h]
		if b == nil {
			return protocol.Errorf(protocol.Internal, "the metaservers refused block %s, which this request did not name", h)
		}
		refs = append(refs, blocks.Ref{Hash: h, Pass: b.pass})
	}
	claims, err := c.fleet.Touch(ctx, refs, c.meta.HighestSeen(), need)
	if err != nil {
		return err
	}
	isQuorum, err := c.fleet.QuorumTest(ctx, need)
	if err != nil {
		return err
	}
	uploads, ctx := errgroup.WithContext(ctx)
	uploads.SetLimit(c.blocksAtOnce())
	for _, h := range refused {
		b, touched := pg.firstOf[h], claims[h]
		lacksPass := b.pass == "" && c.fleet.NeedsPasses() // only a node that receives the bytes issues a read token
		if isQuorum(touched) && len(touched) >= need.Awaited && !lacksPass {
			pg.replaceClaims(b, touched)
			continue
		}
		uploads.Go(func() error {
			stored, err := p.storeAgain(ctx, pg, b, touched, need)
			if err == nil {
				pg.replaceClaims(b, stored)
			}
			return err
		})
	}
	return uploads.Wait()
}

// selectUnclaimed returns the rejected blocks that need new write acknowledgements, and how many copies each needs.
// After a first rejection, these are the blocks that still cannot be deduplicated, with the bucket's current
// replication factor. A repeated rejection may mean that the factor has been raised, or that the responding metaserver
// lags behind. Then selectUnclaimed returns every rejected block, with the cluster's write quorum, which is always
// enough.
func (p *put) selectUnclaimed(ctx context.Context, refused []protocol.Hash, again bool) ([]protocol.Hash, blocks.Need) {
	fleet, bucket := p.client.fleet, p.targetBucket()
	fleet.ForgetNeed(bucket)
	ctx = readproof.With(ctx, nil) // The nearest metaserver may have caused the rejection, by lagging.
	// Query the metaservers even after a repeated rejection, because their responses also carry the newest metadata
	// version, which the new write acknowledgements need.
	dead := p.findNotLive(ctx, refused)
	need := fleet.Need(ctx, bucket)
	if again {
		need.Quorum = 0
		return distinctHashes(refused), need
	}
	return dead, need
}

// findNotLive returns the hashes of the blocks that the metaservers do not report as stored and referenced (live), and
// that therefore cannot be deduplicated.
func (p *put) findNotLive(ctx context.Context, hashes []protocol.Hash) []protocol.Hash {
	dead := make([]bool, len(hashes))
	var wg sync.WaitGroup
	for i, h := range hashes {
		wg.Go(func() { dead[i] = !p.client.fleet.IsLive(ctx, p.targetBucket(), h) })
	}
	wg.Wait()
	var out []protocol.Hash
	for i, h := range hashes {
		if dead[i] && !slices.Contains(out, h) {
			out = append(out, h)
		}
	}
	return out
}

// storeAgain uploads b again. It takes the compressed bytes from the encoded block if that is still in memory.
// Otherwise it reads the block from a node that has just verified its copy, or else from the caller's reader.
func (p *put) storeAgain(ctx context.Context, pg *page, b *block, touched []protocol.Claim, need blocks.Need) ([]protocol.Claim, error) {
	c := p.client
	if p.singlePiece != nil {
		p.singleEncodedBlock, p.singlePiece = c.compressPiece(b.hash, p.singlePiece, p.compressionLevel(ctx)), nil
		p.singleEncodedBlock.Hold()
	}
	if p.singleEncodedBlock != nil {
		return c.fleet.Store(ctx, p.singleEncodedBlock, c.meta.HighestSeen(), need, p.lateClaimHandler(pg, b))
	}
	cost, err := c.putBudget.Acquire(ctx, b.size)
	if err != nil {
		return nil, err
	}
	pc := &cut.Piece{Offset: b.offset, Cost: cost}
	if pc.Plain, err = p.reloadBlock(ctx, b, touched, need); err != nil {
		c.putBudget.Release(pc.Cost)
		return nil, err
	}
	encodedBlock := c.compressPiece(b.hash, pc, p.compressionLevel(ctx))
	encodedBlock.Hold()
	defer encodedBlock.Release()
	pg.mu.Lock()
	b.stored = len(encodedBlock.Body)
	pg.mu.Unlock()
	claims, err := c.fleet.Store(ctx, encodedBlock, c.meta.HighestSeen(), need, p.lateClaimHandler(pg, b))
	if err == nil {
		p.counters.addSent(len(encodedBlock.Body))
	}
	return claims, err
}

// reloadBlock reads the uncompressed bytes of b from a node that has just acknowledged it (touched), from the caller's
// reader, or from its stripe. If all of these fail, it waits for the nodes, which may only be busy or restarting.
func (p *put) reloadBlock(ctx context.Context, b *block, touched []protocol.Claim, need blocks.Need) ([]byte, error) {
	c := p.client
	if len(touched) > 0 {
		if plain, err := p.fetchFrom(ctx, b, touched); err == nil {
			return plain, nil
		}
	}
	buf := c.buffers.Get(b.size)
	if p.source.rereadAt(buf, b.offset) && b.hash.Verify(buf) == nil {
		return buf, nil
	}
	c.buffers.Put(buf)
	if b.stripe != nil {
		p.decoding.Lock()
		plain, err := c.decodeBlock(ctx, b, p.compressionLevel(ctx))
		p.decoding.Unlock()
		if err == nil {
			return plain, nil
		}
		c.cfg.Logger.Debug("could not compute a block from its refused stripe", "block", b.hash.Short(), "err", err)
	}
	for round := 1; ; round++ {
		found, err := c.fleet.TouchWithRetries(ctx, blocks.Ref{Hash: b.hash, Pass: b.pass}, c.meta.HighestSeen(), need)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, protocol.Errorf(protocol.ClaimsRefused,
				"no reachable blockserver has block %s of this put any more, and the source cannot be read again; put the object again", b.hash.Short())
		}
		plain, err := p.fetchFrom(ctx, b, found)
		if err == nil {
			return plain, nil
		}
		if round == maxReadRounds || ctx.Err() != nil {
			return nil, protocol.Errorf(protocol.ClaimsRefused,
				"no blockserver returns block %s of this put, and the source cannot be read again; put the object again: %w", b.hash.Short(), err)
		}
		pauseReading(ctx, round-1)
	}
}

// fetchFrom reads the uncompressed bytes of b from one of the nodes whose acknowledgements are in touched.
func (p *put) fetchFrom(ctx context.Context, b *block, touched []protocol.Claim) ([]byte, error) {
	ref := blocks.Ref{Hash: b.hash, Size: b.size, Pass: b.pass}
	for _, t := range touched {
		ref.Copies = append(ref.Copies, blocks.Copy{Node: t.Node, Trusted: true})
	}
	return p.client.fleet.Fetch(ctx, ref)
}
