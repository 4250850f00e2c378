package client

import (
	"slices"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// extent is one block of an object and its offset in it.
type extent struct {
	offset int64
	ref    blocks.Ref
}

func (e extent) end() int64 { return e.offset + int64(e.ref.Size) }

func (e extent) contains(offset int64) bool { return e.offset <= offset && offset < e.end() }

// narrow restricts e to the object's byte range [from, to), for a reader that needs only that range.
func (e extent) narrow(from, to int64) extent {
	e.ref = e.ref.Narrow(from-e.offset, to-e.offset)
	return e
}

// extentsFrom returns the extents in page starting with the block that contains offset, or nil if no block contains it.
func extentsFrom(page []extent, offset int64) []extent {
	if i := slices.IndexFunc(page, func(e extent) bool { return e.contains(offset) }); i >= 0 {
		return page[i:]
	}
	return nil
}

// parseExtents reads the blocks of a lookup response and checks their sizes and copies,
// because the sizes decide how much memory is allocated.
func parseExtents(ans *pb.LookupAnswer) ([]extent, error) {
	b := ans.GetBlocks()
	n := len(b.GetPlainSizes())
	if len(b.GetHashes()) != n*protocol.HashSize || n > protocol.MaxBlocksPerPage {
		return nil, protocol.Errorf(protocol.Internal, "a metaserver sent an inconsistent block list: %d bytes of hashes and %d sizes", len(b.GetHashes()), n)
	}
	list := make([]extent, n)
	offset := int64(ans.GetFirstOffset())
	for i := range list {
		size := b.GetPlainSizes()[i]
		if size == 0 || size > protocol.MaxBlockSize {
			return nil, protocol.Errorf(protocol.Internal, "block %d in a metaserver's block list has the invalid size %d", i, size)
		}
		list[i] = extent{offset: offset, ref: blocks.Ref{Hash: protocol.Hash(b.GetHashes()[i*protocol.HashSize:]), Size: int(size)}}
		if i < len(ans.GetPasses()) {
			list[i].ref.Pass = string(ans.GetPasses()[i])
		}
		offset += int64(size)
	}
	for _, c := range ans.GetCopies() {
		if int(c.GetBlock()) >= n {
			return nil, protocol.Errorf(protocol.Internal, "a metaserver listed a copy of block %d, but there are only %d blocks", c.GetBlock(), n)
		}
		ref := &list[c.GetBlock()].ref
		ref.Copies = append(ref.Copies, blocks.Copy{Node: protocol.NodeID(c.GetNode()), Trusted: c.GetTrusted(), StandIn: c.GetStandIn()})
	}
	return list, nil
}
