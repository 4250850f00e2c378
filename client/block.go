package client

import (
	"context"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// BlockStat describes one block as the metaservers know it. docs/internals/reclamation.md
// defines the terms.
type BlockStat struct {
	Hash Hash `json:"hash"`
	// Phase is "none", "live", "unreferenced" or "condemned".
	Phase      string `json:"phase"`
	References uint64 `json:"references"`
	// Floor is the metadata version below which the block's files may be deleted. Copies with a lower version do not
	// count as replicas.
	Floor Version `json:"floor"`
	// PlainSize and StoredSize are bytes, without the file's header.
	PlainSize  int64 `json:"plain_size"`
	StoredSize int64 `json:"stored_size"`
	// Copies are the copies that the metadata records. Drops are surplus copies that their nodes still have to delete.
	// Pending are the nodes that still have to delete a garbage-collected block. Wanted are the nodes that the
	// placement layout chose for the block.
	Copies  []BlockCopy `json:"copies,omitempty"`
	Drops   []BlockCopy `json:"drops,omitempty"`
	Pending []NodeID    `json:"pending,omitempty"`
	Wanted  []NodeID    `json:"wanted,omitempty"`
	// Redundancy is how many copies the block should have: the highest number that any
	// reference asks for. ReferencesByRedundancy[r] counts the references that ask for r
	// copies, and [0] those that ask for the cluster's default. It is empty if all ask
	// for the default.
	Redundancy             int      `json:"redundancy"`
	ReferencesByRedundancy []uint64 `json:"references_by_redundancy,omitempty"`
	// Code is the erasure code that the block should have. It has none unless all its references ask for one.
	Code Code `json:"code,omitempty"`
	// Stripes are the erasure-coded stripes that contain the block. There are two while one stripe replaces another.
	Stripes []Stripe `json:"stripes,omitempty"`
	// Strength is the number of nodes that must be lost for the block to be lost.
	Strength int `json:"strength,omitempty"`
}

// BlockCopy is one node's copy of a block.
type BlockCopy struct {
	Node NodeID `json:"node"`
	// Version is the metadata version at which the copy was recorded as a replica, or marked as surplus.
	Version Version `json:"version"`
	// Trusted is false while the copy has to be verified again, for example after a disk
	// came back with older data.
	Trusted bool `json:"trusted"`
}

// PutBlock stores one block of 1 to protocol.MaxBlockSize bytes, with the cluster's
// default replication factor, and returns its hash. No object refers to the block, so the
// cluster deletes it after a while.
func (c *Client) PutBlock(ctx context.Context, plain []byte) (Hash, error) {
	return c.storeBlock(ctx, plain, nil)
}

// RepairBlock is PutBlock for a block that objects use, and whose copies are lost. It also reports the new copies to
// the metaservers, in the background; Close waits for that. If the report fails, the leader finds the copies when it
// next lists the nodes' blocks.
func (c *Client) RepairBlock(ctx context.Context, plain []byte) (Hash, error) {
	return c.storeBlock(ctx, plain, func(claim protocol.Claim) { c.fleet.QueueClaims(claim) })
}

// storeBlock passes each write acknowledgement to claimed, unless that is nil.
func (c *Client) storeBlock(ctx context.Context, plain []byte, claimed func(protocol.Claim)) (Hash, error) {
	if len(plain) == 0 || len(plain) > protocol.MaxBlockSize {
		return Hash{}, protocol.Errorf(protocol.TooLarge, "a block must be 1 to %d bytes long, not %d", protocol.MaxBlockSize, len(plain))
	}
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return Hash{}, err
	}
	defer end()
	cost, err := c.putBudget.Acquire(ctx, len(plain))
	if err != nil {
		return Hash{}, err
	}
	pc := &cut.Piece{Plain: c.buffers.Get(len(plain)), Cost: cost}
	copy(pc.Plain, plain)
	encodedBlock := c.compressPiece(protocol.HashOf(pc.Plain), pc, blockzstd.Fast)
	encodedBlock.Hold()
	defer encodedBlock.Release()
	claims, err := c.fleet.Store(ctx, encodedBlock, c.meta.HighestSeen(), blocks.Need{}, claimed)
	if err != nil {
		return Hash{}, err
	}
	if claimed != nil {
		for _, claim := range claims {
			claimed(claim)
		}
	}
	c.stats.addSent(len(encodedBlock.Body))
	return encodedBlock.Hash, nil
}

// GetBlock reads one block from its recorded copies, or from nodes that reconstruct it from its stripe. If there are
// none, it asks the nodes that are likely to have the block.
func (c *Client) GetBlock(ctx context.Context, h Hash) ([]byte, error) {
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	info, err := c.blockInfo(ctx, h, Linearizable)
	if err != nil {
		return nil, err
	}
	ref := blocks.Ref{Hash: h, Size: -1}
	if n := info.GetPlainSize(); n > 0 && n <= protocol.MaxBlockSize {
		ref.Size = int(n)
	}
	for _, copied := range info.GetCopies() {
		ref.Copies = append(ref.Copies, blocks.Copy{Node: NodeID(copied.GetNode()), Trusted: copied.GetTrusted()})
	}
	for _, node := range nodesFromWire(info.GetStandIns()) {
		ref.Copies = append(ref.Copies, blocks.Copy{Node: node, StandIn: true})
	}
	counted := len(ref.Copies) > 0
	if !counted {
		if ref.Copies, err = c.fleet.LikelyCopies(ctx, h); err != nil {
			return nil, err
		}
	}
	plain, err := c.fleet.Fetch(ctx, ref)
	if !counted && protocol.KindOf(err) == protocol.DataLost {
		return nil, protocol.Errorf(protocol.NotFound, "block %s: no object refers to it and no node has it", h)
	}
	if err != nil {
		return nil, err
	}
	c.stats.addFetched(len(plain))
	return plain, nil
}

// StatBlock describes one block. An unknown hash has phase "none" or fails with
// ErrNotFound.
func (c *Client) StatBlock(ctx context.Context, h Hash, opts ...Option) (BlockStat, error) {
	o, err := applyOptions(verbBlock, opts)
	if err != nil {
		return BlockStat{}, err
	}
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return BlockStat{}, err
	}
	defer end()
	info, err := c.blockInfo(ctx, h, o.level)
	if err != nil {
		return BlockStat{}, err
	}
	return BlockStat{
		Hash: h, Phase: info.GetPhase(), References: info.GetReferences(), Floor: pbversion.From(info.GetFloor()),
		PlainSize: int64(info.GetPlainSize()), StoredSize: int64(info.GetStoredSize()),
		Copies: blockCopies(info.GetCopies()), Drops: blockCopies(info.GetDrops()),
		Redundancy: int(info.GetRedundancy()), ReferencesByRedundancy: info.GetReferencesByRedundancy(),
		Pending: nodesFromWire(info.GetPending()), Wanted: nodesFromWire(info.GetWanted()),
		Code: Code(info.GetCode()), Stripes: StripesFromWire(info.GetStripes()), Strength: int(info.GetStrength()),
	}, nil
}

func nodesFromWire(list []uint32) (nodes []NodeID) {
	for _, n := range list {
		nodes = append(nodes, NodeID(n))
	}
	return nodes
}

func blockCopyFromWire(b *pb.BlockCopy) BlockCopy {
	return BlockCopy{NodeID(b.GetNode()), pbversion.From(b.GetVersion()), b.GetTrusted()}
}

func blockCopies(list []*pb.BlockCopy) []BlockCopy {
	var out []BlockCopy
	for _, b := range list {
		out = append(out, blockCopyFromWire(b))
	}
	return out
}

func (c *Client) blockInfo(ctx context.Context, h Hash, l Level) (*pb.BlockInfoAnswer, error) {
	var ans pb.BlockInfoAnswer
	return &ans, c.meta.Read(ctx, protocol.PathBlockInfo, &pb.BlockInfoRequest{Hash: h[:], Level: l.toWire()}, &ans)
}
