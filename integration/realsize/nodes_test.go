//go:build scenarios

package realsize

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// What a hard disk takes for a block of 1 MiB: 75 MB/s to read, and 39 MB/s to write and sync.
const (
	readTime   = 14 * time.Millisecond
	writeTime  = 27 * time.Millisecond
	deleteTime = 3 * time.Millisecond
)

// freeSlots is what blockserver/orders offers while one batch runs.
const freeSlots = 192

// node models a blockserver: it runs some orders at once, and hands back those that its time slice has no room for.
type node struct {
	id    uint32
	disks []disk
	dead  bool
	acks  atomic.Uint64
}

type disk struct {
	queue
	// received counts the blocks of which this disk has got the first new copy.
	received atomic.Int64
}

// nodes is the dispatcher's way to the blockservers.
type nodes struct {
	byAddress map[string]*node
	// copied has the hashes of all blocks that were copied or computed.
	copied sync.Map
	// orders counts those that were carried out, and yielding those of them that would have given way to users.
	orders, yielding atomic.Int64
}

func (n *node) diskOf(hash []byte) *disk {
	h := protocol.HashOf(hash)
	return &n.disks[(int(h[0])<<8|int(h[1]))%len(n.disks)]
}

var errDead = protocol.Errorf(protocol.Unavailable, "the node is dead")

func (all *nodes) ping(_ context.Context, address string) (*pb.BlockserverStatus, error) {
	n := all.byAddress[address]
	if n.dead {
		return nil, errDead
	}
	return &pb.BlockserverStatus{Node: n.id, Registered: true, Incarnation: 1, MakesPieces: true}, nil
}

func (*nodes) QueryInventory(context.Context, string, *pb.InventoryRequest) (*pb.InventoryPage, error) {
	return nil, errLeftOut
}

func (all *nodes) SendOrders(ctx context.Context, address string, q *pb.OrdersRequest) (*pb.OrdersAnswer, error) {
	n := all.byAddress[address]
	if n.dead {
		return nil, errDead
	}
	end := time.Now().Add(time.Duration(q.SliceMs) * time.Millisecond)
	answers := make([]*pb.OrderAnswer, len(q.Orders))
	var next atomic.Int64
	var workers sync.WaitGroup
	for range workersFor(len(n.disks)) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(answers); i = int(next.Add(1)) - 1 {
				answers[i] = &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_HANDED_BACK}
				if ctx.Err() == nil && time.Now().Before(end) {
					answers[i] = all.carryOut(n, q.Orders[i])
					if all.orders.Add(1); q.MayYield {
						all.yielding.Add(1)
					}
				}
				answers[i].Id = q.Orders[i].Id
			}
		})
	}
	workers.Wait()
	return &pb.OrdersAnswer{Node: n.id, Answers: answers, FreeSlots: freeSlots}, ctx.Err()
}

// workersFor returns how many orders blockserver/orders runs at once.
func workersFor(disks int) int { return max(disks, 4) }

func (all *nodes) carryOut(n *node, o *pb.Order) *pb.OrderAnswer {
	own := n.diskOf(o.Hash)
	switch {
	case o.Kind == pb.OrderKind_ORDER_KIND_DELETE:
		pass(time.Until(own.add(deleteTime)))
		return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_NONE_BELOW}
	case len(o.Sources) > 0:
		all.read(1, &pb.RecipePiece{Hash: o.Hash, Sources: o.Sources})
	case o.Recipe != nil:
		all.read(protocol.Code(o.Recipe.Code).Data(), o.Recipe.Pieces...)
	}
	if o.Kind == pb.OrderKind_ORDER_KIND_SURVEY {
		return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_SURVEYED, Surveyed: survey(o.Recipe)}
	}
	pass(time.Until(own.add(writeTime)))
	if _, again := all.copied.LoadOrStore(protocol.Hash(o.Hash), true); !again {
		own.received.Add(1)
	}
	return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_HELD, Ack: &pb.Ack{
		Hash: o.Hash, Node: n.id, Incarnation: 1, Ack: n.acks.Add(1), Version: o.Version, Form: o.Form, PlainSize: blockSize, StoredSize: blockSize,
	}}
}

// read fetches the first blocks that have a source, all at once.
func (all *nodes) read(count int, blocks ...*pb.RecipePiece) {
	var longest time.Duration
	for _, b := range blocks {
		if count > 0 && len(b.Sources) > 0 {
			longest = max(longest, time.Until(all.byAddress[b.Sources[0]].diskOf(b.Hash).add(readTime)))
			count--
		}
	}
	pass(longest)
}

func survey(asked *pb.Recipe) *pb.Recipe {
	r := &pb.Recipe{Stripe: asked.Stripe, Code: asked.Code}
	for _, piece := range asked.Pieces {
		r.Pieces = append(r.Pieces, &pb.RecipePiece{Hash: piece.Hash, Form: form[:], Size: blockSize})
	}
	for i := range protocol.Code(r.Code).Parity() {
		h := protocol.HashOf(fmt.Append(nil, r.Stripe, i))
		r.Pieces = append(r.Pieces, &pb.RecipePiece{Hash: h[:], Size: blockSize, StoredSize: blockSize})
	}
	return r
}
