package client

import (
	"context"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// BlockRef is one block of an object, with the nodes that should have it.
type BlockRef struct {
	Hash   Hash
	Offset int64
	Size   int
	ref    blocks.Ref
}

// BlockRefsFromWire returns the blocks that a lookup has listed.
func BlockRefsFromWire(ans *pb.LookupAnswer) ([]BlockRef, error) {
	extents, err := parseExtents(ans)
	refs := make([]BlockRef, len(extents))
	for i, e := range extents {
		refs[i] = BlockRef{Hash: e.ref.Hash, Offset: e.offset, Size: e.ref.Size, ref: e.ref}
	}
	return refs, err
}

// ReadBlock reads and verifies a block as Get does, but never from the client's cache. It passes the bytes to use, which
// may be nil and must not keep them. It needs no more rights than the lookup that has listed the block.
func (c *Client) ReadBlock(ctx context.Context, b BlockRef, use func(plain []byte)) error {
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return err
	}
	defer end()
	plain, err := c.fleet.Fetch(ctx, b.ref)
	if err != nil {
		return err
	}
	defer c.buffers.Put(plain)
	if c.stats.addFetched(len(plain)); use != nil {
		use(plain)
	}
	return nil
}

// ReadFrames returns the zstd frames of one node's copy of a block, even if the metadata does not list that copy as
// valid. The caller must verify them.
func (c *Client) ReadFrames(ctx context.Context, h Hash, node NodeID) ([]byte, error) {
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	return c.fleet.FetchFrames(ctx, h, node)
}

// CompressBlock returns the zstd frames that Put would store for a block.
func (c *Client) CompressBlock(plain []byte) []byte {
	return c.codec.Encode(make([]byte, 0, blocks.MaxEncoded(len(plain))), plain)
}

// maxMendRounds bounds how many times MendBlock uploads a block while the metaservers accept none of the new copies.
const maxMendRounds = 5

// MendBlock repairs a lost block by storing it again. Unlike RepairBlock, it takes zstd frames and stores them
// unchanged, because a stripe's parity matches only that encoding. It writes the given number of copies, and returns
// once the metaservers have accepted the first, which no earlier delete order can then remove. The other copies follow
// in the background.
//
// It fails with ErrNotFound if the cluster does not keep the block any more. It needs an operator's rights.
func (c *Client) MendBlock(ctx context.Context, h Hash, frames []byte, copies int) error {
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return err
	}
	defer end()
	need := blocks.Need{Redundancy: min(copies, protocol.MaxRedundancy), Quorum: 1}
	for range maxMendRounds {
		// This linearizable read also yields a metadata version recent enough that earlier garbage collection decisions
		// cannot delete copies stamped with it.
		info, err := c.blockInfo(ctx, h, Linearizable)
		if err != nil {
			return err
		}
		if info.GetPhase() != "live" && info.GetPhase() != "unreferenced" {
			return protocol.Errorf(protocol.NotFound, "no object uses block %s", h)
		}
		size := int(min(info.GetPlainSize(), protocol.MaxBlockSize))
		if err := c.verifyFrames(h, frames, size); err != nil {
			return err
		}
		encodedBlock := &blocks.EncodedBlock{Hash: h, Plain: size, Body: frames}
		encodedBlock.Hold()
		claims, err := c.fleet.Store(ctx, encodedBlock, pbversion.From(info.GetVersion()), need, func(late protocol.Claim) { c.fleet.QueueClaims(late) })
		if encodedBlock.Release(); err != nil {
			return err
		}
		c.stats.addSent(len(frames))
		if counted, err := c.fleet.SendClaims(ctx, claims); err != nil || counted > 0 {
			return err
		}
	}
	return protocol.Errorf(protocol.ClaimsRefused, "block %s was stored %d times, but the metaservers have recorded no copy; try again", h, maxMendRounds)
}

func (c *Client) verifyFrames(h Hash, frames []byte, size int) error {
	buf := c.buffers.Get(size)
	defer c.buffers.Put(buf)
	plain, err := c.codec.Decode(buf[:0:size], frames)
	if err != nil {
		return err
	}
	return h.Verify(plain)
}
