package inventory

import (
	"context"
	"iter"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Block combines the metadata record of one block with its files on the nodes.
type Block struct {
	Hash protocol.Hash
	// Record is the block's metadata record, or nil if there is none.
	Record *pb.BlockInfoAnswer
	// Copies are the files that the sources have.
	Copies []Copy
}

// Copy is one file. Source is the index of its source in the list of sources.
type Copy struct {
	Source int
	*pb.InventoryItem
}

// IsGood reports whether the file's header is valid and no later check has found the file
// bad.
func (c Copy) IsGood() bool { return c.GetState() == "good" }

// Records returns the next page of the metadata's block records, with hashes greater than after.
type Records func(ctx context.Context, after protocol.Hash) (*pb.BlockListAnswer, error)

// Compare merges the metadata's block records with the nodes' file listings, in hash order. The listings are paginated
// and not a snapshot, so a block that changes meanwhile may look inconsistent. An error ends the iteration.
func Compare(ctx context.Context, records Records, sources []Source) iter.Seq2[Block, error] {
	return func(yield func(Block, error) bool) {
		log := &pages[*pb.BlockInfoAnswer]{read: func(after protocol.Hash) ([]*pb.BlockInfoAnswer, []byte, error) {
			page, err := records(ctx, after)
			return page.GetBlocks(), page.GetNext(), err
		}}
		nodes := make([]*pages[*pb.InventoryItem], len(sources))
		for i, s := range sources {
			nodes[i] = &pages[*pb.InventoryItem]{read: func(after protocol.Hash) ([]*pb.InventoryItem, []byte, error) {
				page, err := s.List(ctx, after)
				return page.GetItems(), page.GetNext(), err
			}}
		}
		for {
			b, any, err := nextBlock(log, nodes)
			if err != nil || !any {
				if err != nil {
					yield(Block{}, err)
				}
				return
			}
			if !yield(b, nil) {
				return
			}
		}
	}
}

// nextBlock collects the records and files of the lowest hash that is left.
func nextBlock(log *pages[*pb.BlockInfoAnswer], nodes []*pages[*pb.InventoryItem]) (b Block, any bool, err error) {
	lowest := func(h protocol.Hash, ok bool, bad error) {
		if err == nil {
			err = bad
		}
		if ok && (!any || h.Compare(b.Hash) < 0) {
			b.Hash, any = h, true
		}
	}
	lowest(log.peek())
	for _, n := range nodes {
		lowest(n.peek())
	}
	if err != nil || !any {
		return b, false, err
	}
	if h, ok, _ := log.peek(); ok && h == b.Hash {
		b.Record = log.take()
	}
	for i, n := range nodes {
		if h, ok, _ := n.peek(); ok && h == b.Hash {
			b.Copies = append(b.Copies, Copy{i, n.take()})
		}
	}
	return b, true, nil
}

// pages reads a list page by page, in the order of hashes.
type pages[T interface{ GetHash() []byte }] struct {
	read  func(after protocol.Hash) (items []T, next []byte, err error)
	items []T
	after []byte
	begun bool
}

// peek returns the hash of the next item, or false at the end.
func (p *pages[T]) peek() (protocol.Hash, bool, error) {
	for len(p.items) == 0 {
		if p.begun && len(p.after) == 0 {
			return protocol.Hash{}, false, nil
		}
		var after protocol.Hash
		copy(after[:], p.after)
		var err error
		if p.items, p.after, err = p.read(after); err != nil {
			return protocol.Hash{}, false, err
		}
		p.begun = true
	}
	h, err := protocol.HashFromBytes(p.items[0].GetHash())
	return h, err == nil, err
}

func (p *pages[T]) take() T {
	first := p.items[0]
	p.items = p.items[1:]
	return first
}

// BestCopy returns the good copy with the highest version, or nil if there is none.
func BestCopy(copies []Copy) *Copy {
	var best *Copy
	for i := range copies {
		if c := &copies[i]; c.IsGood() && (best == nil || pbversion.From(best.GetVersion()).Less(pbversion.From(c.GetVersion()))) {
			best = c
		}
	}
	return best
}
