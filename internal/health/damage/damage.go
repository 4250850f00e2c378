// Package damage lists the blocks and objects that a cluster cannot read, or could not without some nodes, and
// counts them by bucket.
//
// A block is lost if the cluster's nodes have neither a copy of it nor enough shards of its stripe. It is unreachable
// if reading it needs nodes or disks that do not respond. An object with a lost block is damaged.
package damage

import (
	"context"
	"iter"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// Asker sends a request to the metaservers, as an operator. The SDK's client is one.
type Asker interface {
	Ask(ctx context.Context, path string, q, response rpc.Message) error
}

// Query selects blocks. The zero value selects the lost ones.
type Query struct {
	// Unreachable adds the blocks that are unreachable.
	Unreachable bool
	// Without asks for the blocks that would be lost without these nodes, and are not lost yet.
	Without []uint32
}

// Pages fetches one page of a listing of damaged data, starting after the given cursor, or at the beginning for nil.
type Pages func(after []byte) (*pb.DamagedAnswer, error)

// Blocks lists the referenced blocks that q selects, in the order of their hashes. An error is the last item.
func Blocks(ctx context.Context, c Asker, q Query) iter.Seq2[*pb.DamagedBlock, error] {
	return list(q.pages(ctx, c, true), (*pb.DamagedAnswer).GetBlocks)
}

// Objects lists everything that references a selected block: objects, noncurrent versions, and objects in the trash and
// in snapshots. An error is the last item.
func Objects(ctx context.Context, c Asker, q Query) iter.Seq2[*pb.Holder, error] {
	return q.pages(ctx, c, false).Objects()
}

// Objects lists the objects of all pages.
func (p Pages) Objects() iter.Seq2[*pb.Holder, error] { return list(p, (*pb.DamagedAnswer).GetObjects) }

func (q Query) pages(ctx context.Context, c Asker, blocks bool) Pages {
	return func(after []byte) (*pb.DamagedAnswer, error) {
		response := &pb.DamagedAnswer{}
		request := &pb.DamagedRequest{After: after, Blocks: blocks, Unreachable: q.Unreachable, Without: q.Without}
		return response, c.Ask(ctx, protocol.PathDamaged, request, response)
	}
}

func list[T any](pages Pages, itemsOf func(*pb.DamagedAnswer) []*T) iter.Seq2[*T, error] {
	return func(yield func(*T, error) bool) {
		for after, more := []byte(nil), true; more; more = len(after) > 0 {
			page, err := pages(after)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, item := range itemsOf(page) {
				if !yield(item, nil) {
					return
				}
			}
			after = page.GetNext()
		}
	}
}
