package client

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// writeTimeStripe is a stripe that a put has stored.
type writeTimeStripe struct {
	parity.Stripe
	// claims has one write acknowledgement for each shard.
	claims []protocol.Claim
}

// storeStripe computes the parity of a full group of data blocks, uploads each shard once, and records the stripe in
// pg, a batch of the block list.
func (p *put) storeStripe(ctx context.Context, pg *page, g *group) error {
	c := p.client
	at, found := c.fleet.PlaceStripe(ctx, g.code)
	if !found {
		return protocol.Errorf(protocol.Unavailable, "fewer than %d nodes accept shards", g.code.Pieces())
	}
	s := &writeTimeStripe{Stripe: parity.Stripe{ID: at.ID, Code: g.code}}
	var pieces []*blocks.EncodedBlock
	var frames [][]byte
	for _, m := range g.members {
		m.encodedBlock.Form = parity.NewForm(m.hash, m.encodedBlock.Body, at.AllowsRawForms())
		s.Data = append(s.Data, parity.Block{Hash: m.hash, Form: m.encodedBlock.Form, Size: len(m.encodedBlock.Body)})
		pieces, frames = append(pieces, m.encodedBlock), append(frames, m.encodedBlock.Body)
	}
	plains := make([][]byte, g.code.Parity())
	for i := range plains {
		plains[i] = c.buffers.Get(s.ParitySize())
	}
	err := s.WriteParity(plains, frames)
	if err != nil {
		return err
	}
	for _, plain := range plains {
		encodedBlock := c.frameParity(plain)
		encodedBlock.Hold()
		defer encodedBlock.Release()
		pieces = append(pieces, encodedBlock)
	}
	if s.claims, err = c.fleet.StoreStripe(ctx, at, pieces, c.meta.HighestSeen()); err != nil {
		pg.noteOrphans(s)
		return err
	}
	pg.addStripe(s, g.members)
	for _, m := range g.members {
		p.counters.addSent(len(m.encodedBlock.Body))
		p.addProgress(m.size)
	}
	return nil
}

// frameParity encodes a parity block without trying to compress it, and releases plain.
func (c *Client) frameParity(plain []byte) *blocks.EncodedBlock {
	defer c.buffers.Put(plain)
	body := blockzstd.AppendRaw(c.buffers.Get(blockzstd.RawSize(len(plain)))[:0], plain)
	encoded := &blocks.EncodedBlock{Hash: protocol.HashOf(plain), Plain: len(plain), Body: body}
	encoded.Free = func() {
		if !encoded.IsLent() {
			c.buffers.Put(body)
		}
	}
	return encoded
}

func (pg *page) addStripe(s *writeTimeStripe, members []member) {
	pg.mu.Lock()
	defer pg.mu.Unlock()
	pg.stripes = append(pg.stripes, s)
	for i, m := range members {
		m.stripe, m.pass = s, s.claims[i].Pass
	}
}

// noteOrphans records the data shards that were already stored for an abandoned stripe. They are reported after the
// commit, so that the cluster drops surplus copies without waiting for its periodic scan of the nodes' files.
func (pg *page) noteOrphans(s *writeTimeStripe) {
	pg.mu.Lock()
	defer pg.mu.Unlock()
	for i, claim := range s.claims {
		if i < s.Code.Data() && claim.Node != 0 {
			pg.strays = append(pg.strays, claim)
		}
	}
}

func (pg *page) stripesToWire() (list []*pb.BornStripe) {
	for _, s := range pg.stripes {
		writeTime := &pb.BornStripe{Recipe: s.Recipe(nil)}
		for i, claim := range s.claims {
			wire := blocks.ClaimToWire(uint32(i), claim)
			wire.Checksum = []byte(claim.Checksum)
			if writeTime.Claims = append(writeTime.Claims, wire); i >= s.Code.Data() {
				writeTime.Recipe.Pieces = append(writeTime.Recipe.Pieces, &pb.RecipePiece{
					Hash: claim.Hash[:], Size: claim.PlainSize, StoredSize: claim.StoredSize,
				})
			}
		}
		list = append(list, writeTime)
	}
	return list
}

func (s *writeTimeStripe) dataBytes() (n int) {
	for _, b := range s.Data {
		n += b.Size
	}
	return n
}

// dropRefusedStripes removes from pg every stripe with a block that the metaservers refused. It returns the blocks that
// now need their own write acknowledgements: the refused ones, and the other blocks of their stripes.
func (p *put) dropRefusedStripes(pg *page, refused []protocol.Hash) []protocol.Hash {
	all := slices.Clone(refused)
	pg.stripes = slices.DeleteFunc(pg.stripes, func(s *writeTimeStripe) bool {
		if !slices.ContainsFunc(s.Data, func(b parity.Block) bool { return slices.Contains(refused, b.Hash) }) {
			return false
		}
		for _, b := range s.Data {
			if !slices.Contains(refused, b.Hash) {
				all = append(all, b.Hash)
			}
		}
		pg.noteOrphans(s)
		p.counters.addCoding(uncodedRefused, s.dataBytes())
		p.client.fleet.DoubtLayout()
		return true
	})
	return all
}

// decodeBlock reconstructs the uncompressed bytes of b from the other shards of its refused stripe.
func (c *Client) decodeBlock(ctx context.Context, b *block, level blockzstd.Level) ([]byte, error) {
	s := b.stripe
	decoder, err := parity.NewDecoder(s.Stripe)
	if err != nil {
		return nil, err
	}
	position := slices.IndexFunc(s.Data, func(d parity.Block) bool { return d.Hash == b.hash })
	for i := 0; i < len(s.claims) && decoder.Lacks() > 0; i++ {
		if i == position {
			continue
		}
		if err := c.addPiece(ctx, decoder, s, i, level); err != nil {
			c.cfg.Logger.Debug("could not read a shard of a refused stripe", "err", err)
		}
	}
	frames, err := decoder.Piece(position)
	if err != nil {
		return nil, err
	}
	plain, err := c.codec.Decode(c.buffers.Get(b.size), frames)
	if err != nil {
		return nil, err
	}
	return plain, b.hash.Verify(plain)
}

func (c *Client) addPiece(ctx context.Context, to *parity.Decoder, s *writeTimeStripe, position int, level blockzstd.Level) error {
	claim := s.claims[position]
	plain, err := c.fleet.Fetch(ctx, blocks.Ref{
		Hash: claim.Hash, Size: int(claim.PlainSize), Pass: claim.Pass, Copies: []blocks.Copy{{Node: claim.Node, Trusted: true}},
	})
	if err != nil {
		return err
	}
	defer c.buffers.Put(plain)
	if position >= s.Code.Data() {
		return to.Add(position, plain)
	}
	return to.Add(position, c.codec.EncodeAt(nil, plain, level)) // The same program has made the frames.
}
